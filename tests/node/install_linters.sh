#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Installs ESLint and TypeScript for check_lint.sh into ./node-linters, in the versions of package-lock.json. Debian's
# are too old for this code. Run it in a build directory; .ci/run does.
set -euo pipefail
package=$(dirname "$0")/../../client/node

! cmp -s "$package/package-lock.json" node-linters/installed.json || exit 0
command -v npm >/dev/null || { echo "npm is not installed" >&2; exit 1; }
echo "installing ESLint and TypeScript with npm"
rm -rf node-linters
install -D -m 644 -t node-linters "$package"/package{,-lock}.json
cd node-linters
timeout 120 npm ci --ignore-scripts --no-audit --no-fund --fetch-retries=1 --cache=cache --loglevel=error </dev/null
rm -rf cache
cp package-lock.json installed.json
