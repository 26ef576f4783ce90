#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Runs flake8 on all Python code in the tree, with the settings in .flake8.
set -euo pipefail
cd "${srcdir:-.}"

command -v flake8 >/dev/null || { echo "flake8 is not installed"; exit 77; }
mapfile -t programs < <(grep -rlE '^#!.*python' bench debian examples scripts tests)
flake8 client/python examples tests "${programs[@]}"
if grep -rn --include='*.py' 'os\.pidfd_open(' tests; then
	echo "conda's Python lacks this function; use pidfd_open() from redmutex._transport.sockets"
	exit 1
fi
