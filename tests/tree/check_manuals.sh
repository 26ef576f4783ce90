#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The manual pages are well-formed mdoc(7), and fit into 80 columns. Skipped where there is no mandoc.
set -euo pipefail
export LC_ALL=C

srcdir=${srcdir:-.}
command -v mandoc >/dev/null || {
	echo "mandoc is not installed"
	exit 77
}
mapfile -t pages < <(cd "$srcdir" && find proto daemon client -name '*.[1-9]' | sort)
[ ${#pages[@]} -gt 0 ] || {
	echo "there are no manual pages in $srcdir"
	exit 1
}
cd "$srcdir"
# Manuals of other packages may be missing here, or not be in the index of those that are there.
lines=$(mandoc -Tlint -Wstyle "${pages[@]}" 2>&1 |
	grep -vE 'referenced manual not found|outdated mandoc.db') || true
if [ -n "$lines" ]; then
	echo "$lines"
	exit 1
fi

# Prints the faults of a page that is rendered on standard input.
faults_of()
{
	sed 's/.\x08//g; s/\x1b\[[0-9;]*m//g' | awk -v page="$1" '
		length > 80 { print page ": wider than 80 columns: " $0 }
		/^ +(Ta|Ns|Ar|Fl|Ql|Pq|Li|Cm|Ic) / || / (Ta|Ns) / { print page ": a macro is shown: " $0 }'
}

lines=$(for page in "${pages[@]}"; do
	# These hide a text that is too wide: a cell runs into the next one, a command is wrapped.
	grep -HE '^\.(Bl -column|Dl )' "$page" || true
	mandoc -Tascii -Owidth=78 "$page" | faults_of "$page"
	# man(1) of Debian renders with groff. Its warnings are faults, too.
	! command -v groff >/dev/null ||
		{ groff -mandoc -Tascii -rLL=78n -ww "$page" | faults_of "$page"; } 2>&1
done)
if [ -n "$lines" ]; then
	echo "$lines"
	exit 1
fi
echo "${#pages[@]} pages are in order: ${pages[*]}"
