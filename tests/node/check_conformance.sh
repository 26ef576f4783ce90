#!/bin/sh
# SPDX-License-Identifier: MIT
# Runs the transcripts of tests/conformance with the Node.js client.
"${srcdir:=.}/tests/node/need_node.sh" || exit
exec "$srcdir/tests/conformance/run" client "$srcdir/client/node/test/adapter.mjs"
