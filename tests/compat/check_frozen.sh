#!/bin/bash
# SPDX-License-Identifier: MIT
#
# The files of earlier releases in tests/data are unchanged. frozen.txt has a checksum for each
# directory, which covers the names and contents of its files.
set -euo pipefail
export LC_ALL=C

cd "${srcdir:-.}/tests/data"

checksums()
{
	local directory

	for directory in *-[0-9]*.*.* state-v1; do
		echo "$directory $(find "$directory" -type f | sort | xargs sha256sum | sha256sum | cut -c 1-64)"
	done
}

diff -U 0 --label frozen --label now <(grep -v '^#' ../compat/frozen.txt | sort) <(checksums | sort) || {
	echo "Restore the directories that have changed. For a new one, append its line to tests/compat/frozen.txt."
	exit 1
}
