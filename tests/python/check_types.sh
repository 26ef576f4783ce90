#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Runs mypy on the Python package and the example application, with the settings in mypy.ini.
set -euo pipefail

command -v mypy >/dev/null || { echo "mypy is not installed"; exit 77; }
cache=$(mktemp -d)
trap 'rm -rf "$cache"' EXIT
cd "${srcdir:-.}"
mypy --cache-dir "$cache"
for platform in darwin win32; do
	mypy --cache-dir "$cache" --platform "$platform" client/python/redmutex
done
if /usr/bin/python3 -c 'import flask, psycopg' 2>/dev/null; then
	MYPYPATH=client/python mypy --cache-dir "$cache" examples/shop/{orders,shop}.py
fi
