#!/bin/sh
# SPDX-License-Identifier: MIT
# Tests the Node.js client with real and scripted daemons.
"${srcdir:=.}/tests/node/need_node.sh" || exit
status=0
for name in broker locks leases memory once reports runtimes url; do
	node --test-reporter=tap "$srcdir/client/node/test/$name.test.mjs" || status=1
done
exit "$status"
