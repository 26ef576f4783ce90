#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Comments cite the promises of proto/PROTOCOL.md, as "promise 3". Each cited number exists there, and
# each promise is cited by code that keeps it and by a test. Reads the sources in $srcdir.
set -euo pipefail
export LC_ALL=C

cd "${srcdir:-.}"

# The numbers of the promises, one a line.
promises=$(sed -n '/^## .*Promises$/,/^## .*Versions$/s/^\([0-9]*\)\. \*\*.*/\1/p' proto/PROTOCOL.md)
[ -n "$promises" ] || {
	echo "proto/PROTOCOL.md: there are no promises"
	exit 1
}

# cited DIRECTORY...: a line for each number that is cited there: the number, the file
cited()
{
	find "$@" -type f \( -name '*.[ch]' -o -name '*.sh' -o -name '*.py' -o -name '*.md' \) \
		! -name check_promises.sh -exec awk '
		function tell(text, found, number) {
			while (match(text, /promises? [0-9]+((, | and | to )[0-9]+)*/)) {
				found = substr(text, RSTART, RLENGTH)
				text = substr(text, RSTART + RLENGTH)
				while (match(found, /[0-9]+/)) {
					number = substr(found, RSTART, RLENGTH)
					found = substr(found, RSTART + RLENGTH)
					print number, name
				}
			}
		}
		FNR == 1 { tell(text); text = ""; name = FILENAME }
		/[Pp]romise/ || more {
			# A sentence goes on in the next line, behind what a comment has in front.
			line = tolower($0)
			sub(/^[ \t]*(\*|\/\/|#)?[ \t]*/, "", line)
			text = text " " line
			more = !more || line ~ /promise/
		}
		END { tell(text) }' {} + | sort -u
}

code=$(cited daemon doc)
tests=$(cited tests)
bad=0
while read -r number file; do
	[ -n "$number" ] || continue
	grep -qx "$number" <<<"$promises" && continue
	echo "$file: proto/PROTOCOL.md has no promise $number"
	bad=1
done <<<"$code"$'\n'"$tests"
for number in $promises; do
	grep -q "^$number daemon/" <<<"$code" || {
		echo "promise $number: nothing in daemon/ says that it keeps it"
		bad=1
	}
	grep -q "^$number " <<<"$tests" || {
		echo "promise $number: no test says that it tests it"
		bad=1
	}
done
echo "$(wc -w <<<"$promises") promises, named in $(cut -d' ' -f2 <<<"$code"$'\n'"$tests" | sort -u | wc -l) files"
exit "$bad"
