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

# has_entry PAGE PATTERN WHAT: an .It or .Ss line of the page
has_entry()
{
	count=$((count + 1))
	grep -qE -- "^\.(It|Ss) (.* )?$2( |\$)" "$srcdir/$1" || lacks "$1" "$3"
}

# options_in TEXT: the options, with their dashes
options_in()
{
	grep -oE -- '(^|[ ,[|(])--?[A-Za-z][A-Za-z-]*' <<<"$1" | grep -oE -- '-[A-Za-z-]+' | sort -u
}

# section_of COMMAND: its part of redmutex(1). The section of acquire refers to the options of run.
section_of()
{
	awk -v name="${1/#acquire/(acquire|run)}" '/^\.S[hs] / { inside = $0 ~ "^.Ss redmutex " name "( |$)" } inside' \
		"$srcdir/client/cli/redmutex.1"
}

commands=$($redmutex --help | sed -n 's/^  \([a-z][a-z]*\)  .*/\1/p')
[ -n "$commands" ]
for command in $commands; do
	has_entry client/cli/redmutex.1 "redmutex $command" "the command $command"
	for option in $(options_in "$($redmutex "$command" --help | sed '/^Examples:/,$d')"); do
		has_entry client/cli/redmutex.1 "(Fl|,) ${option#-}" "the option $option of $command"
	done
	section=$(section_of "$command")
	while read -r letter name; do
		if [ "$name" = json ]; then
			has_entry client/cli/redmutex.1 "Cm $command" "the JSON of $command"
		elif ! grep -qE -- "-$name\\b|(Fl|,) $letter\\b" <<<"$section"; then
			lacks "the section of $command in client/cli/redmutex.1" "the option --$name"
		fi
	done < <($redmutex "$command" --help | sed -nE 's/^  -(.), --([a-z-]+).*/\1 \2/p; s/^      --([a-z-]+).*/-\1 \1/p')
done
# All options that are parsed: --help leaves some of them out.
known=$(grep -rhoE --include='*.c' 'OPT_[A-Z]+\([^,]+, "[a-z-]+"' "$srcdir/client/cli" | cut -d'"' -f2 | sort -u)
[ "$(wc -w <<<"$known")" -ge 33 ]
for option in $known; do
	has_entry client/cli/redmutex.1 "(Fl|,) -$option" "the option --$option"
done

for option in $(options_in "$(daemon/redmutexd --help)"); do
	has_entry daemon/redmutexd.8 "(Fl|,) ${option#-}" "the option $option"
done

keys=$(grep -oE '\), "[a-z_]+"' "$srcdir/daemon/conf/conf_table.c" | cut -d'"' -f2 | sort -u)
[ "$(wc -w <<<"$keys")" -gt 30 ]
for key in $keys; do
	has_entry daemon/conf/redmutexd.ini.5 "Ic $key" "the key $key"
done

while read -r function; do
	count=$((count + 1))
	grep -qE "^\.F[no] $function\\b" "$srcdir/client/lib/libredmutex.3" || lacks client/lib/libredmutex.3 "$function"
	grep -qE "^\.Nm $function\\b" "$srcdir/client/lib/libredmutex.3" || lacks "the NAME of client/lib/libredmutex.3" "$function"
done < <(sed -n 's/^\t\(redmutex_[a-z_]*\);$/\1/p' "$srcdir/client/lib/libredmutex.sym")

# The fields of the structs of options.
fields=$(sed -n '/^struct redmutex_[a-z]*_options {/,/^}/s/^\t[a-z].*[ *]\([a-z_]*\);$/\1/p' "$srcdir/client/lib/redmutex.h")
[ "$(wc -w <<<"$fields")" -ge 12 ]
for field in $fields; do
	[ "$field" = size ] || has_entry client/lib/libredmutex.3 "(Va|,) $field" "the field $field"
done

echo "$count entries were looked for"
[ "$count" -gt 150 ]
exit $failed
