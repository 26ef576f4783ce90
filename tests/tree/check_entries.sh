#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The manual pages describe all commands and options of redmutex(1), all options of redmutexd(8), all keys
# of the configuration and all functions of the library.
set -euo pipefail
export LC_ALL=C

srcdir=${srcdir:-.}
redmutex=client/redmutex
failed=0
count=0

lacks()
{
	echo "$1 lacks $2"
	failed=1
}

# has_entry PAGE PATTERN WHAT: the heading of an entry or a subsection
has_entry()
{
	count=$((count + 1))
	grep -qE -- "^####? (.* )?\**$2(\*| |\$)" "$srcdir/$1" || lacks "$1" "$3"
}

# options_in TEXT: the options, with their dashes
options_in()
{
	grep -oE -- '(^|[ ,[|(])--?[A-Za-z][A-Za-z-]*' <<<"$1" | grep -oE -- '-[A-Za-z-]+' | sort -u
}

# section_of COMMAND: its part of redmutex(1). The section of acquire refers to the options of run.
section_of()
{
	awk -v name="${1/#acquire/(acquire|run)}" '/^###? / { inside = $0 ~ "^### redmutex " name "( |$)" } inside' \
		"$srcdir/doc/man/redmutex.1.md"
}

json=$(sed -n '/^## JSON OUTPUT/,/^## /p' "$srcdir/doc/man/redmutex.1.md")
commands=$($redmutex --help | sed -n 's/^  \([a-z][a-z]*\)  .*/\1/p')
[ -n "$commands" ]
for command in $commands; do
	has_entry doc/man/redmutex.1.md "redmutex $command" "the command $command"
	for option in $(options_in "$($redmutex "$command" --help | sed '/^Examples:/,$d')"); do
		has_entry doc/man/redmutex.1.md "$option" "the option $option of $command"
	done
	section=$(section_of "$command")
	while read -r letter name; do
		if [ "$name" = json ]; then
			grep -qE "^(####|\|) \*\*$command\*\*" <<<"$json" || lacks doc/man/redmutex.1.md "the JSON of $command"
		elif ! grep -qE -- "-$name\\b|\*-$letter\*" <<<"$section"; then
			lacks "the section of $command in doc/man/redmutex.1.md" "the option --$name"
		fi
	done < <($redmutex "$command" --help | sed -nE 's/^  -(.), --([a-z-]+).*/\1 \2/p; s/^      --([a-z-]+).*/-\1 \1/p')
done
# All options that are parsed: --help leaves some of them out.
known=$(grep -rhoE --include='*.c' 'OPT_[A-Z]+\([^,]+, "[a-z-]+"' "$srcdir/client/cli" | cut -d'"' -f2 | sort -u)
[ "$(wc -w <<<"$known")" -ge 33 ]
for option in $known; do
	[ "$option" != u ] || continue # only an abbreviation of --user
	has_entry doc/man/redmutex.1.md "--$option" "the option --$option"
done

for option in $(options_in "$(daemon/redmutexd --help)"); do
	has_entry doc/man/redmutexd.8.md "$option" "the option $option"
done

keys=$(grep -oE '\), "[a-z_]+"' "$srcdir/daemon/conf/conf_table.c" | cut -d'"' -f2 | sort -u)
[ "$(wc -w <<<"$keys")" -gt 30 ]
for key in $keys; do
	has_entry doc/man/redmutexd.ini.5.md "$key" "the key $key"
done

while read -r function; do
	count=$((count + 1))
	grep -qE "^[a-z].*[ *]$function\(" "$srcdir/doc/man/libredmutex.3.md" || lacks doc/man/libredmutex.3.md "$function"
done < <(sed -n 's/^\t\(redmutex_[a-z_]*\);$/\1/p' "$srcdir/client/lib/libredmutex.sym")

# The fields of the structs of options.
fields=$(sed -n '/^struct redmutex_[a-z]*_options {/,/^}/s/^\t[a-z].*[ *]\([a-z_]*\);$/\1/p' "$srcdir/client/lib/redmutex.h")
[ "$(wc -w <<<"$fields")" -ge 12 ]
for field in $fields; do
	[ "$field" = size ] || has_entry doc/man/libredmutex.3.md "$field" "the field $field"
done

echo "$count entries were looked for"
[ "$count" -gt 150 ]
exit $failed
