#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Builds the program when npm installs the package from source. Run it at the top of the tree.
set -eu

# On other systems the package installs without a program, and reports that it needs Linux when it is used.
[ "$(uname -s)" = Linux ] || exit 0

# npm runs this twice for a git URL, so a program that is newer than all its sources is kept.
program=client/node/bin/redmutex-linux-$(uname -m)
if [ ! -e "$program" ] || [ -n "$(find proto common daemon client -type f -newer "$program")" ]; then
	bash scripts/program "$program"
fi
