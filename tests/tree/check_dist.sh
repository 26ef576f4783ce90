#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The tarball does not depend on how the tree was configured. automake distributes all sources, but
# leaves out an EXTRA_DIST that is set inside a false conditional.
set -euo pipefail

cd "${srcdir:-.}"
definition=$(sed -n '/^EXTRA_DIST = /,/[^\\]$/p' Makefile.in)
grep -q tests/support/driver <<<"$definition" || { echo "cannot find EXTRA_DIST in Makefile.in"; exit 1; }
if grep 'am__append' <<<"$definition"; then
	echo "EXTRA_DIST is extended inside a conditional"
	exit 1
fi
