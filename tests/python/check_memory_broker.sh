#!/bin/sh
# SPDX-License-Identifier: MIT
# The broker of memory:// follows the daemon's transcripts, and answers random requests as the daemon does.
set -eu
tests=${srcdir:-.}/tests

"$tests/conformance/run" memory "$tests/python/memory_server.py"
"$tests/conformance/compare" "$tests/python/memory_server.py"
