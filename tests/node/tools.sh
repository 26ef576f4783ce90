#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Runs the documentation's examples with Jest, Vitest, prom-client and node-redlock, which it downloads once.
# Run it in a build directory.
set -euo pipefail
# shellcheck source=scripts/common.sh
. "$(dirname "$0")/../../scripts/common.sh"
"$top/tests/node/need_node.sh"

# These releases still run on Node.js 18.
packages=(jest@29.7.0 vitest@3.2.4 vite@6.3.5 prom-client@15.1.3 redlock@5.0.0-beta.2 ioredis@5.4.1)
tools=$cache_dir/node-tools
if [ "$(cat "$tools/installed" 2>/dev/null)" != "${packages[*]}" ]; then
	rm -rf "$tools"
	npm install --prefix "$tools" --ignore-scripts --no-audit --no-fund --loglevel=error "${packages[@]}"
	echo "${packages[*]}" >"$tools/installed"
fi
NODE_TOOLS=$tools/node_modules exec node --test-reporter=tap "$top/client/node/test/tools.test.mjs"
