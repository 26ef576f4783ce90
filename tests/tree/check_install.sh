#!/bin/bash
# SPDX-License-Identifier: MIT
#
# In a staged installation, every link of the pages leads to an installed file, and so does every path
# into the documentation that a manual gives. `make uninstall` then leaves nothing behind.
set -euo pipefail
export LC_ALL=C
unset MAKEFLAGS MFLAGS MAKELEVEL

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
failed=0
count=0

# expect FILE LINK TARGET
expect()
{
	count=$((count + 1))
	[ -e "$3" ] && return
	echo "${1#"$stage"}: $2 is not installed; see nobase_dist_doc_DATA in Makefile.am"
	failed=1
}

make -s install DESTDIR="$stage" >/dev/null
docdir=$(dirname "$(find "$stage" -name NEWS.md)")

while read -r page; do
	while read -r link; do
		expect "$page" "$link" "${page%/*}/${link%%#*}"
	done < <(grep -oE '\]\([^) ]+\)' "$page" | sed -E 's/^\]\(//; s/\)$//' | grep -vE '^(#|[a-z]+:)')
done < <(find "$docdir" -name '*.md')
while IFS=: read -r manual path; do
	expect "$manual" "$path" "$docdir/${path#share/doc/redmutexd/}"
done < <(grep -roE --include='*.[1-8]' --include='*.md' 'share/doc/redmutexd/[A-Za-z0-9_./-]*[A-Za-z/]' "$stage")
if find "$docdir" -type f ! -name '*.md' -printf '%P\n' | grep -E '^(client|tests)/'; then
	echo "these programs of the tests are installed"
	failed=1
fi
if find "$docdir" -type f -exec md5sum {} + | sort | uniq -w 32 -D | grep .; then
	echo "these files are installed twice"
	failed=1
fi
[ "$count" -gt 30 ] || { echo "found only $count links"; failed=1; }

if command -v go-md2man >/dev/null; then
	for page in redmutex.1 redmutex_acquire.3; do
		grep -qs "${page%.*}" "$(find "$stage" -name $page)" || { echo "$page is not installed"; failed=1; }
	done
else
	echo "SKIP: go-md2man is not installed"
fi

# An upgrade leaves the library of the earlier release.
touch "$(dirname "$(find "$stage" -name libredmutex.so.0)")/libredmutex.so.0.10.0"
make -s uninstall DESTDIR="$stage" >/dev/null
prefix=$stage$(sed -n 's/^prefix = //p' Makefile) # its own path may contain the project's name
if find "$stage" -mindepth 1 \( ! -type d -o -name '*redmutex*' \) | awk -v prefix="$prefix/" \
	'index(prefix, $0 "/") != 1' | grep .; then
	echo "make uninstall left these behind"
	failed=1
fi

echo "$count links"
exit "$failed"
