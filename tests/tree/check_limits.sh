#!/bin/bash
# SPDX-License-Identifier: MIT
#
# doc/limits.md names each file of the daemon that allocates memory, and only limits that exist.
set -euo pipefail
export LC_ALL=C

cd "${srcdir:-.}"
page=doc/limits.md
failed=0

fault()
{
	echo "$*"
	failed=1
}

calls='x?[cm]alloc|x?realloc|x?strn?dup|x?asprintf|large_alloc|spares_get|open_memstream|getdelim|getline|mmap|memfd_create'
mapfile -t files < <(grep -rlE "\b($calls)\(" daemon --include='*.c' | grep -v '^daemon/util/alloc\.c$' | sort)
# shellcheck disable=SC2016 # the backticks are those of the page
mapfile -t words < <(grep '^|' $page | grep -oE '`[^`]+`' | tr -d '`' | sort -u)

for file in "${files[@]}"; do
	known=
	for word in "${words[@]}"; do
		# shellcheck disable=SC2053 # it is a pattern
		[[ ${file#daemon/} == $word ]] && known=1
	done
	[ -n "$known" ] || fault "$file allocates: say in $page what bounds it"
done
for word in "${words[@]}"; do
	case $word in
	*.c | */\*)
		grep -q "^${word//\*/.*}\$" < <(printf '%s\n' "${files[@]#daemon/}") || fault "$page: nothing in $word allocates"
		;;
	*[A-Z]*_*)
		grep -rqE "\b$word\b *(=|,)|define $word\b" daemon || fault "$page: there is no $word"
		;;
	*_*)
		grep -rq "\"$word\"" daemon/conf || fault "$page: there is no key $word"
		;;
	esac
done
echo "${#files[@]} files that allocate, ${#words[@]} files and limits"
exit $failed
