#!/bin/bash
# SPDX-License-Identifier: MIT
#
# No two types have the same name. Reads the sources in $srcdir.
set -euo pipefail
export LC_ALL=C

cd "${srcdir:-.}"

types=$(grep -rnoE --include='*.[ch]' '^(struct|union|enum) [a-z0-9_]+ \{' proto common daemon client |
	sed -E 's/^([^:]*:[0-9]*):[a-z]* ([a-z0-9_]*) \{/\2 \1/' | sort)
[ -n "$types" ] || {
	echo "no types are found"
	exit 1
}
shared=$(cut -d' ' -f1 <<<"$types" | uniq -d)
for name in $shared; do
	echo "$name is the name of more than one type: $(sed -n "s/^$name //p" <<<"$types" | paste -sd' ')"
done
echo "$(wc -l <<<"$types") types looked at"
[ -z "$shared" ]
