#!/bin/sh
# SPDX-License-Identifier: MIT
# Checks that the Node.js client's broker for memory:// answers as the daemon does.
"${srcdir:=.}/tests/node/need_node.sh" || exit
server=$srcdir/client/node/test/memory-server.mjs
"$srcdir/tests/conformance/run" memory "$server" && "$srcdir/tests/conformance/compare" "$server"
