#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Usage: link.sh ARCHIVE COMMAND...
#
# Runs libtool's command that links the library, and then hides the internal names of its static
# archive, which would clash with a program's own. For that, the archive becomes a single object.
# The environment has the tools: AR, and CC with the flags for a partial link.
set -eu

archive=$1
object=${archive%.a}.o
shift

"$@"
[ -e "$archive" ] || exit 0 # configured with --disable-static

$CC -r -nostdlib -o "$object" -Wl,--whole-archive "$archive" -Wl,--no-whole-archive
# Names with two underscores are the compiler's. The linker merges them with the program's copies.
"$($CC -print-prog-name=objcopy)" --wildcard --keep-global-symbol='redmutex_*' --keep-global-symbol='__*' "$object"
rm "$archive"
$AR crs "$archive" "$object"
rm "$object"
