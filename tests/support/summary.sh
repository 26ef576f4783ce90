# SPDX-License-Identifier: MIT
# shellcheck shell=bash
#
# Condenses the lines of tests/support/driver, for scripts/test.

# show_progress N_PROGRAMS: prints failures and make's messages at once. The count is updated in place on a terminal.
show_progress()
{
	local line result name n_done erase=''
	local -A finished=()

	[ ! -t 1 ] || erase=$'\r\e[K'
	while IFS= read -r line; do
		if [[ ! $line =~ ^(PASS|FAIL|SKIP):\ ([^:]+) ]]; then
			echo "$erase$line"
			continue
		fi
		result=${BASH_REMATCH[1]}
		name=${BASH_REMATCH[2]}
		[ "$result" != FAIL ] || echo "$erase$line"
		[ -z "${finished[$name]:-}" ] || continue
		finished[$name]=yes
		n_done=${#finished[@]}
		if [ -t 1 ]; then
			printf '%s  %d of %d programs' "$erase" "$n_done" "$1"
		elif ((n_done % 25 == 0)); then
			echo "  $n_done of $1 programs"
		fi
	done
	printf %s "$erase"
}

# remedy_for REASON: prints the command that lets these tests run, if there is one
remedy_for()
{
	case $1 in
	*'earlier release'*) echo ".ci/run test" ;;
	*TEST_ALL* | *TypeScript*) echo "TEST_ALL=1 scripts/test" ;;
	*'linked statically'*) echo "sudo CONFIGURE_ARGS=--enable-static-command scripts/test" ;;
	*'not installed'* | *mkfs.btrfs* | *fakeroot*) echo "scripts/deps ci" ;;
	*root* | *namespace* | *'does not work here'*) [ "$(id -u)" = 0 ] || echo "sudo scripts/test" ;;
	esac
}

# Reads lines such as "SKIP: PROGRAM: TEST: REASON", and lists the reasons below their remedies.
show_skips()
{
	local count reason remedy heading
	local -A reasons_for=()

	while read -r count reason; do
		remedy=$(remedy_for "$reason")
		heading="Skipped, because this machine cannot run them:"
		[ -z "$remedy" ] || heading="Skipped; to enable them, run '$remedy':"
		reasons_for[$heading]+=$(printf '\n%5d  %s' "$count" "$reason")
	done < <(sed -nE 's/^SKIP: [^:]*: ([^:(]*: )?//p' | sort | uniq -c | sort -rn)
	for heading in "${!reasons_for[@]}"; do
		printf '\n%s%s\n' "$heading" "${reasons_for[$heading]}"
	done
}
