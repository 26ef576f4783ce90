#!/bin/bash
# SPDX-License-Identifier: MIT
# A project keeps the command and the daemon in a directory of its own.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

mkdir tools
cp "$(command -v redmutex)" "$(command -v redmutexd)" tools
PATH=/usr/bin:/bin tools/redmutex --user run build echo ran
echo "status: $?"
pgrep -x redmutexd | while read -r pid; do readlink "/proc/$pid/exe"; done | grep tools
