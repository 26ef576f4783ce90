#!/bin/bash
# SPDX-License-Identifier: MIT
#
# `scripts/release check` accepts a tree that can be released, and names each reason against it.
set -euo pipefail
export LC_ALL=C GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_SYSTEM=/dev/null
export GIT_AUTHOR_NAME=nobody GIT_AUTHOR_EMAIL=nobody@localhost
export GIT_COMMITTER_NAME=nobody GIT_COMMITTER_EMAIL=nobody@localhost

srcdir=$(cd "${srcdir:-.}" && pwd)
command -v git >/dev/null || { echo "git is not installed"; exit 77; }
[ -e "$srcdir/debian/changelog" ] || { echo "a tarball has no debian/"; exit 77; }

directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
for file in client/python/redmutex/_version.py NEWS.md debian/changelog package.json \
	proto/PROTOCOL.md proto/verbs.def proto/options.def proto/members.def proto/errors.def client/local.mk client/lib/libredmutex.sym client/lib/redmutex.h client/lib/calls.c \
	scripts/release scripts/common.sh; do
	mkdir -p "$(dirname "$file")"
	cp "$srcdir/$file" "$file"
done
version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' client/python/redmutex/_version.py)
printf '## %s (2026-12-01)\n\n## 0.0.1 (2026-11-01)\n\n### Upgrading\n' "$version" >NEWS.md
sed -i '1s/UNRELEASED/unstable/' debian/changelog
git init -q .
git add -A
git commit -q -m "The previous release"
mkdir -p tests/compat tests/data/{conf,interface,programs,redmutex,state,upgrade}-0.0.1
echo "0.0.1 $(git rev-parse --short HEAD)" >tests/compat/releases.txt
echo true >tests/data/programs-0.0.1/program.sh
echo old >tests/data/state-0.0.1/state
echo "# None." >tests/compat/exceptions.txt
git add -A
git commit -q -m "A release"
failed=0

# refuses WHAT TEXT: what the release says of the tree as it stands now, which is then laid anew
refuses()
{
	git diff --quiet || git commit -q -a -m "$1"
	if scripts/release check >said 2>&1; then
		echo "$1: it is not refused"
		failed=1
	elif ! grep -qF -- "$2" said; then
		echo "$1: \"$2\" is not in: $(cat said)"
		failed=1
	fi
	rm -f said
	git reset -q --hard "$good"
}

good=$(git rev-parse HEAD)
echo said >.git/info/exclude
scripts/release check >said || { cat said; echo "what may be released is refused"; failed=1; }

sed -i "s/^## $version (2026-12-01)/## $version (not released yet)/" NEWS.md
refuses "news without a date" "NEWS.md: the release has no date"
sed -i "s/^## $version .*/## 9.9.9 (2026-12-01)/" NEWS.md
refuses "news of something else" "NEWS.md: the first entry is"
sed -i '1s/(.*)/(9.9.9)/' debian/changelog
refuses "a changelog of something else" "debian/changelog: the first entry is"
sed -i "s/$version/9.9.9/" package.json
refuses "an npm package of another version" "package.json: expected"
sed -i 's/^REDMUTEX_VERSION_INFO = .*/REDMUTEX_VERSION_INFO = 9:9:9/' client/local.mk
refuses "a library's version that is in no table" "client/local.mk: the version table ends with"
sed -i "s/version=$version /version=9.9.9 /" proto/PROTOCOL.md
refuses "an example of another version" "proto/PROTOCOL.md"
echo >>NEWS.md
cp NEWS.md kept
scripts/release check >said 2>&1 && { echo "what is not committed is released"; failed=1; }
grep -q "uncommitted changes" said || { echo "not committed: $(cat said)"; failed=1; }
rm -f kept said
git reset -q --hard "$good"
git tag "v$version"
refuses "a release that is there already" "tag v$version already exists"
git tag -d "v$version" >/dev/null
echo "$version $good" >>tests/compat/releases.txt
refuses "a release that is listed already" "lists $version as released"
echo "0.0.2 1234567" >>tests/compat/releases.txt
refuses "a shallow clone" "is not in this clone"

# Compared with the previous release.
echo false >tests/data/programs-0.0.1/program.sh
refuses "a released program that was edited" "programs above were edited"
echo new >tests/data/state-0.0.1/state
refuses "a stored file that was edited" "stored files above were edited"
echo "program.sh all it is broken" >>tests/compat/exceptions.txt
refuses "a break without a step" "no step under 'Upgrading'"
echo "/* more */" >>client/lib/calls.c
refuses "a library that changed under the same version" "its version-info has not"
sed -i '/redmutex_break;/d' client/lib/libredmutex.sym
refuses "a function that is gone" "client/lib/libredmutex.sym: the symbols above were removed"
sed -i '/^VERB(BREAK/d' proto/verbs.def
refuses "a verb that is gone" "requires a new protocol version"

exit "$failed"
