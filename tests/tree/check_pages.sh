#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Everything that the pages of the tree name exists: links, headings, files, tests and commands.
#
# shellcheck disable=SC2016 # the backticks are those of the pages
set -euo pipefail
export LC_ALL=C.UTF-8

cd "${srcdir:-.}"
failed=0
count=0

fault()
{
	echo "$*"
	failed=1
}

# The anchors that a page's headings get: small letters, dashes for spaces, nothing else.
anchors()
{
	sed -nE 's/^#+ +//p' "$1" | tr '[:upper:]' '[:lower:]' | sed -E 's/[^a-z0-9 _-]//g; s/ /-/g'
}

mapfile -t pages < <(find . -name '*.md' -not -path './build/*' -not -path '*/redmutexd-*/*' \
	-not -path '*/node_modules/*' | sed 's|^\./||' | sort)
[ ${#pages[@]} -gt 5 ] || fault "there are no pages"
for page in "${pages[@]}"; do
	while read -r link; do
		[ -n "$link" ] || continue
		count=$((count + 1))
		case $link in
		*://* | mailto:*) continue ;;
		'#'*) file=$page ;;
		*) file=$(dirname "$page")/${link%%#*} ;;
		esac
		if [ ! -e "$file" ]; then
			fault "$page: there is no $link"
		elif [[ $link == *'#'* ]]; then
			grep -qxF -- "${link#*#}" < <(anchors "$file") || fault "$page: nothing in $file is called #${link#*#}"
		fi
	done < <(grep -oE '\]\([^) ]+\)' "$page" | sed -E 's/^\]\(//; s/\)$//')
done

# A test's name is three words or more with underscores; those of pages that name tests by the dozen.
tests=$(cat tests/*/*.c tests/*/*.h | grep -oE 'START_TEST\([a-z0-9_]+\)|VERB_TEST\([a-z0-9_]+\)' | sed 's/.*(//; s/)//' | sort -u)
keys=$(grep -oE '\), "[a-z_]+"' daemon/conf/conf_table.c | cut -d'"' -f2)
for page in CONTRIBUTING.md doc/internals/testing.md; do
	for name in $(grep -oE '`[a-z0-9]+(_[a-z0-9]+){3,}`' "$page" | tr -d '`' | sort -u); do
		count=$((count + 1))
		grep -qx "$name" <<<"$tests"$'\n'"$keys" || fault "$page: there is no test $name"
	done
done

# Files and directories of the tree, as `scripts/test` or tests/sim/.
for page in SECURITY.md NEWS.md CONTRIBUTING.md README.md doc/*.md doc/internals/*.md; do
	for file in $(grep -oE '`(scripts|tests|proto|common|daemon|client|bench|doc|examples|etc|systemd|\.ci)/[A-Za-z0-9_./-]+`' "$page" |
		tr -d '`' | sed 's/\.$//' | sort -u); do
		count=$((count + 1))
		# What is built stands beside its source, not in it.
		[ -e "$file" ] || [ -e "$file.c" ] || [[ $file =~ ^(daemon/redmutexd|client/redmutex|tests/sim/sim)$ ]] ||
			fault "$page: there is no $file"
	done
done

version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' client/python/redmutex/_version.py)
[[ $(grep -m 1 '^## ' NEWS.md) == "## $version "* ]] || fault "NEWS.md does not begin with $version"

echo "$count links and names"
exit "$failed"
