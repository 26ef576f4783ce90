#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Runs ESLint on all of the Node.js client's code, and tsc --strict on its source and declarations.
set -euo pipefail
"${srcdir:=.}/tests/node/need_node.sh"
[ -e node-linters/installed.json ] || { echo "ESLint and TypeScript are not installed; '.ci/run node' does that"; exit 77; }

# Both tools look for node_modules beside the code, and the source tree may be read-only.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tar -c -C "$srcdir/client/node" --exclude=node_modules --mode=u+w . | tar -x -C "$work"
ln -s "$PWD/node-linters/node_modules" "$work"
cd "$work"
node_modules/.bin/eslint --max-warnings 0 .
node_modules/.bin/tsc --strict
