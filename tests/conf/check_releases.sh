#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Configuration files of earlier releases are still accepted, with the same meaning.
# tests/data/conf-RELEASE/ has such files, each with the output of `redmutexd --dump-config` of that
# release. (max_output_bytes is raised to 16384 since 0.2.0.)
set -euo pipefail
export LC_ALL=C

srcdir=${srcdir:-.}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=0
count=0

# settings FILE: each key with its section before it, in order
settings()
{
	awk '/^\[/ { section = $0; next } /^[^;]/ { print section, $0 }' "$1" | sort
}

for file in "$srcdir"/tests/data/conf-*/*.ini; do
	[[ $file != */tls.ini ]] || grep -q '#define HAVE_TLS' config.h || continue
	count=$((count + 1))
	if ! daemon/redmutexd --dump-config -c "$file" >"$work/dump" 2>"$work/said"; then
		echo "$file is not accepted any more:"
		cat "$work/said"
		failed=1
		continue
	fi
	settings "$work/dump" >"$work/now"
	settings "${file%.ini}.dump" >"$work/then"
	# Up to 1.0.8, the default of wait_replicas was 0. A file that says 0 keeps that value.
	grep -q '^wait_replicas *= *0' "$file" ||
		sed -i 's/ wait_replicas = 0$/ wait_replicas = auto/' "$work/then"
	comm -23 "$work/then" "$work/now" >"$work/lost"
	[ ! -s "$work/lost" ] || {
		echo "$file means something else than in its release, which had:"
		cat "$work/lost"
		failed=1
	}
done
echo "$count files"
[ "$count" -ge 18 ] || failed=1
exit "$failed"
