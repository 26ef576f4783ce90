#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The man pages have every word of the manuals, are well-formed, and fit into 80 columns.
set -euo pipefail
export LC_ALL=C

for tool in go-md2man mandoc; do
	command -v $tool >/dev/null || {
		echo "$tool is not installed"
		exit 77
	}
done
cd "${srcdir:-.}"
pages=$(mktemp -d)
trap 'rm -rf "$pages"' EXIT

plain_text()
{
	sed 's/.\x08//g; s/\x1b\[[0-9;]*m//g'
}

# Sorted, because the cells of a table are wrapped. A bullet is rendered as "o".
words()
{
	tr -d '*`' | grep -oE '[A-Za-z0-9_]+' | grep -vx o | sort
}

# check_layout: reads a rendered page
check_layout()
{
	plain_text | awk '
		length > 80 { print "wider than 80 columns: " $0 }
		/\*\*[-a-z_]+\*\*|`|\]\(/ { print "Markdown is shown: " $0 }'
}

# check_page MANUAL PAGE: prints what is wrong
check_page()
{
	# The pages have the version instead of a date.
	mandoc -Tlint -Wwarning "$2" | grep -v 'missing date' || true
	diff <(sed -E '1d; /^```/d; s/\]\([^) ]+\)//g; s/\\?\[/ /g' "$1" | words) \
		<(mandoc -Tascii "$2" | plain_text | sed '1d; $d' | words) || true
	mandoc -Tascii -Owidth=78 "$2" | check_layout
	# man(1) of Debian renders with groff. Its warnings count, too.
	! command -v groff >/dev/null || groff -t -mandoc -Tascii -rLL=78n -ww "$2" | check_layout
}

failed=0
for manual in doc/man/*.md; do
	page=$pages/$(basename "$manual" .md)
	scripts/md2man "$manual" >"$page"
	if check_page "$manual" "$page" 2>&1 | sed "s|^|$manual: |" | grep .; then
		failed=1
	fi
done
exit $failed
