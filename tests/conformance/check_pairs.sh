#!/bin/sh
# SPDX-License-Identifier: MIT
# Runs the C library, the Python package and the Node.js client against each other.
"${srcdir:=.}/tests/node/need_node.sh" || exit
exec "$srcdir/tests/conformance/run" pairs tests/conformance/adapter \
	"$srcdir/tests/conformance/adapter.py" "$srcdir/client/node/test/adapter.mjs"
