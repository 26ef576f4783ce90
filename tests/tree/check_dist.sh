#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The tarball does not depend on how the tree was configured. automake distributes all sources, but
# leaves out an EXTRA_DIST that is set inside a false conditional. The patterns in EXTRA_DIST follow the
# files when those move to another directory.
set -euo pipefail

cd "${srcdir:-.}"
definition=$(sed -n '/^EXTRA_DIST = /,/[^\\]$/p' Makefile.in)
grep -q tests/support/driver <<<"$definition" || { echo "cannot find EXTRA_DIST in Makefile.in"; exit 1; }
if grep 'am__append' <<<"$definition"; then
	echo "EXTRA_DIST is extended inside a conditional"
	exit 1
fi

# ls fails for a pattern that matches nothing, as `make dist` would.
# shellcheck disable=SC2046 # the patterns are to be expanded
matches=$(ls -d $(grep -o '(srcdir)/[^ ]*\*[^ ]*' <<<"$definition" | cut -d/ -f2-))
if find daemon -name '*.h' -o -name '*.def' | grep -vxF "$matches"; then
	echo "EXTRA_DIST has no pattern for these files"
	exit 1
fi
