#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Usage: ../tests/python/coverage.sh
#
# Measure the Python package's coverage, print what no test reaches, and fail below 95% of lines or branches.
# Run it in the build directory, after `make check TESTS=`. The logs and an HTML report go to python-coverage/.
set -euo pipefail
# shellcheck source=scripts/common.sh
. "$(dirname "$0")/../../scripts/common.sh"

# Copies the tests and the package. See measure.py.
copy_tree()
{
	mkdir "$srcdir"
	ln -s "$top"/* "$srcdir"
	rm "$srcdir"/{client,tests}
	cp -r "$top"/{client,tests} "$srcdir"
	mkdir -m 1777 "$work/data"
	cp "$top/tests/python/measure.py" "$top/$package/__init__.py" "$work/data"
	cat >"$srcdir/$package/__init__.py" <<-EOF
		__path__.append("$work/data")
		from .measure import import_measured
		import_measured(globals())
	EOF
}

# Prints a line for each test, with its arguments.
list_tests()
{
	cd "$srcdir/tests"
	printf '%s\n' python/check_*.py | sort -r # the slow transcripts start early
	echo packages/check_program.py Python
	printf 'table/check_%s.py -k _python_ -k _aio_\n' goodbye start
}

# Measuring slows programs down and imports more modules, which some tests notice. So a failure is not fatal.
run_test()
{
	local log=python-coverage/${1//\//-}.log

	"$srcdir/tests/run" "$srcdir/tests/$1" "${@:2}" >"$log" 2>&1 </dev/null || echo "warning: $1 did not pass; see $log"
}

report()
{
	local html=$PWD/python-coverage/html

	cp "$work/data/__init__.py" "$srcdir/$package"
	cd "$srcdir/client/python"
	printf '[paths]\npackage = %s\n\t*/redmutex\n' "$srcdir/$package" >.coveragerc
	printf '[report]\nexclude_lines = if (_typing.)?TYPE_CHECKING:\n\t^ *[.]{3}$\n' >>.coveragerc
	python3 -m coverage combine -q "$work"/data/data.*
	python3 -m coverage html -q -d "$html"
	python3 -m coverage report --show-missing --skip-covered
	python3 -m coverage json -q -o - | python3 -c 'import json, sys
totals = json.load(sys.stdin)["totals"]
lines = totals["covered_lines"] / totals["num_statements"]
branches = totals["covered_branches"] / totals["num_branches"]
print(f"lines: {lines:.1%}\nbranches: {branches:.1%}")
sys.exit(min(lines, branches) < 0.95)'
}

[ -e config.status ] || die "run this in the build directory"
deps_install 'python3-coverage py coverage'
# Many tests hide /tmp, or change to another user.
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
package=client/python/redmutex
export srcdir=$work/src PATH=/usr/bin:$PATH
export -f run_test
copy_tree
rm -rf python-coverage
mkdir python-coverage
list_tests | xargs -L 1 -P $((2 * $(jobs_here))) bash -c 'run_test "$@"' bash
report
