#!/bin/sh
# SPDX-License-Identifier: MIT
# Exits with 77 and the reason unless a Node.js that can run the tests is installed. Then runs its arguments, if any.
command -v node >/dev/null || { echo "Node.js is not installed"; exit 77; }
node --test-reporter=tap -e '' 2>/dev/null || { echo "the tests need Node.js 18.15 or later"; exit 77; }
exec "$@"
