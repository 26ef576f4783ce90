#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Each member of a struct that is written as a record has a row, or a reason: see util/record_row.h.
# Reads the sources in $srcdir.
set -euo pipefail
export LC_ALL=C

cd "${srcdir:-.}"
members=$(mktemp)
trap 'rm -f "$members"' EXIT

# members_of STRUCT FILE...: the names of its members, one a line
members_of()
{
	local struct=$1

	shift
	sed -n "/^struct $struct {/,/^};/p" "$@" | sed '1d;$d' | tr '\n' ' ' |
		sed -E 's:/\*([^*]|\*[^/])*\*/::g; s/\[[^]]*\]//g; s/\{[^}]*\}//g' | tr ';' '\n' |
		sed -E 's/^[ \t]*TAILQ_[A-Z]+\([^)]*\)//; s/,/\n/g' | sed -E 's/[ \t]*:[ \t]*[0-9]+[ \t]*$//' |
		sed -nE 's/(.*[^A-Za-z0-9_])?([A-Za-z_][A-Za-z0-9_]*)[ \t]*$/\2/p'
}

files=$(find daemon proto -name '*.[ch]' ! -name 'record_row.h' | sort)
# shellcheck disable=SC2086 # it is a list
rows=$(grep -l RECORD_ROWS_END $files | xargs cat | tr -d '\n' | grep -oE '\b[A-Z_]+\(struct [a-z_]+,[ \t]*[a-z_]+' |
	sed -E 's/.*\(struct ([a-z_]+),[ \t]*/\1 /' | sort -u || true)
# Members that a comment of the table lists behind "No row:".
rows+=$'\n'$(awk '
	/record_row [a-z_]+\[\] = \{/ { inside = 1; text = struct = "" }
	!inside { next }
	{
		line = $0
		sub(/^\t \* /, "", line)
		text = text " " line
	}
	!struct && match($0, /\(struct [a-z_]+,/) { struct = substr($0, RSTART + 8, RLENGTH - 9) }
	/RECORD_ROWS_END/ {
		inside = 0
		while (match(text, /No row: [a-z_, ]+\./)) {
			n = split(substr(text, RSTART + 8, RLENGTH - 9), names, /, +/)
			text = substr(text, RSTART + RLENGTH)
			for (i = 1; i <= n; i++)
				print struct, names[i]
		}
	}' daemon/{,core/}upgrade/saved_fields.c)
n=0
while read -r struct; do
	n=$((n + 1))
	# shellcheck disable=SC2086
	members_of "$struct" $files >"$members"
	if [ ! -s "$members" ]; then
		echo "struct $struct has rows, but its definition is not found"
		exit 1
	fi
	while read -r member; do
		grep -qx "$struct $member" <<<"$rows" && continue
		echo "struct $struct: $member has no row, so it would be forgotten by an upgrade"
		exit 1
	done <"$members"
done < <(cut -d' ' -f1 <<<"$rows" | sort -u)
echo "$n structs have a row for each of their members"

# The state file has to keep each member of a lock that an upgrade keeps: both functions of journal_cell.c
# name it. Only the number of its entry there is not in the entry.
n=0
while read -r member; do
	n=$((n + 1))
	[ "$member" = journal_cell ] && continue
	grep -q "lock->$member\b" daemon/journal/journal_cell.c &&
		grep -qE "^\s+\.$member = |entry->lock\.$member\b|entry->$member\b" daemon/journal/journal_cell.c && continue
	echo "struct lock: $member survives an upgrade, but not a crash: see daemon/journal/journal_cell.c"
	exit 1
done < <(grep -oE '[A-Z_]+\(struct lock, [a-z_]+' daemon/core/upgrade/saved_fields.c | sed 's/.* //')
echo "$n members of a lock are in the state file"
[ "$n" -ge 10 ]

# What a waiting ACQUIRE asks for has to be there after an upgrade: by a row,
# or by an assignment where the records are read.
options=$(awk '
	/Set by the core/ { exit }
	/^struct lock_request \{/ { inside = 1; next }
	!inside { next }
	/^\t\/\* .*\*\/$/ { above = /^\t\/\* ACQUIRE/; next }
	{
		if (above || /\/\* ACQUIRE/) {
			sub(/;.*/, "")
			sub(/.*[ *]/, "")
			print
		}
		above = 0
	}' daemon/core/data/lock_request.h)
n=0
for option in $options; do
	n=$((n + 1))
	grep -qE "[A-Z_]+\(struct lock_request, $option," daemon/{,core/}upgrade/saved_fields.c ||
		grep -qE "request(->|\.)$option = " daemon/core/upgrade/mutex_load.c daemon/upgrade/upgrade_load.c && continue
	echo "struct lock_request: an ACQUIRE that waits would lose $option by an upgrade"
	exit 1
done
echo "$n members of an ACQUIRE survive an upgrade"
[ "$n" -ge 7 ]
