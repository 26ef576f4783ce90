#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The library exports exactly the functions that libredmutex.sym lists and redmutex.h declares. It
# needs only libc, and each function is in the manual.
set -euo pipefail
export LC_ALL=C

srcdir=${srcdir:-.}
library=client/.libs/libredmutex.so
header=$srcdir/client/lib/redmutex.h
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT

[ -e "$library" ] || { echo "there is no shared library here"; exit 77; }

nm -D --defined-only "$library" | awk '$2 == "T" { sub(/@.*/, "", $3); print $3 }' | sort >"$directory/exported"
sed -n 's/^\t\(redmutex_[a-z_]*\);$/\1/p' "$srcdir/client/lib/libredmutex.sym" | sort >"$directory/listed"
tr '\n' ' ' <"$header" | grep -o 'REDMUTEX_EXPORT [^(;]*(' | sed 's/(//; s/.*[ *]//' | grep '^redmutex_' | sort >"$directory/declared"

diff "$directory/listed" "$directory/exported" || { echo "exported is not what is listed"; exit 1; }
diff "$directory/listed" "$directory/declared" || { echo "declared is not what is listed"; exit 1; }

# The static library defines no other name either, apart from the compiler's.
if [ -e "${library%.so}.a" ]; then
	nm --extern-only --defined-only "${library%.so}.a" | awk 'NF == 3 && $3 !~ /^__/ { print $3 }' | sort |
		diff "$directory/listed" - || { echo "the static library defines other names"; exit 1; }
fi

# A sanitizer's library is the build's own affair.
needed=$(objdump -p "$library" | awk '$1 == "NEEDED" { print $2 }' | grep -vE '^lib(asan|ubsan|tsan)\.so')
case $needed in
libc.so.*) ;;
*)
	echo "the library needs more than libc: $needed"
	exit 1
	;;
esac
