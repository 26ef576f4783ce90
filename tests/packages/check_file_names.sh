#!/bin/bash
# SPDX-License-Identifier: MIT
#
# pip and npm check out the whole tree to install from git, so every file name must be valid on Windows and macOS.
set -euo pipefail
cd "${srcdir:-.}"

names=$(find bench client common daemon doc etc examples proto scripts systemd tests -name node_modules -prune -o -print)
if grep -iE '/(aux|con|nul|prn|com[0-9]|lpt[0-9])(\.|$)|[<>:"|?*\\]|[. ]$' <<<"$names"; then
	echo "Windows does not allow these names"
	exit 1
fi
if sort -f <<<"$names" | uniq -di | grep .; then
	echo "these names differ from others only in case"
	exit 1
fi
