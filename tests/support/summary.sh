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

# remedy_for REASON: prints what these tests need, and how to get it. Prints nothing if there is no remedy.
remedy_for()
{
	case $1 in
	*'earlier release'*) echo "an earlier release: run '.ci/run test'" ;;
	*TEST_ALL* | *TypeScript*) echo "--all: run 'scripts/test --all'" ;;
	*'linked statically'*) echo "a static command: set CONFIGURE_ARGS=--enable-static-command, as root" ;;
	*'not installed'*) echo "optional tools: run 'scripts/deps ci'" ;;
	*root* | *namespace* | *'does not work here'* | *'cannot mount'* | *'cannot run unshare'*)
		if [ "$(id -u)" != 0 ]; then
			echo "root or namespaces: run 'sudo scripts/test'"
		elif ! unshare --mount true 2>/dev/null; then
			echo "namespaces: start the container with --privileged"
		elif [[ $1 == *mkfs.btrfs* || $1 == *fakeroot* ]]; then
			remedy_for "not installed"
		fi
		;;
	esac
}

# Reads lines such as "SKIP: PROGRAM: TEST: REASON", and prints one line for each remedy.
show_skips()
{
	local count reason remedy line
	local -A count_of=()

	while read -r count reason; do
		remedy=$(remedy_for "$reason")
		line="on this machine: $reason"
		[ -z "$remedy" ] || line="without $remedy"
		count_of[$line]=$((${count_of[$line]:-0} + count))
	done < <(sed -nE 's/^SKIP: [^:]*: ([^:(]*: )?//p' | sort | uniq -c)
	[ ${#count_of[@]} -gt 0 ] || return 0
	echo
	for line in "${!count_of[@]}"; do
		echo "${count_of[$line]} skipped $line"
	done | sort -rn
}

# failed_tests LOG: prints their names, from the formats of unittest, Check and TAP
failed_tests()
{
	LC_ALL=C sed -nE \
		-e 's/^(FAIL|ERROR): (test[^ ]*) \([^.)]*\.([^.)]*).*/\3.\2/p' \
		-e 's/^ERROR: (setUp|tearDown)Class \([^.)]*\.([^.)]*).*/\2/p' \
		-e 's/^[^ :]+:[0-9]+:[FE]:[^:]*:([A-Za-z0-9_]+):[0-9]+:.*/\1/p' \
		-e 's/^not ok [0-9]+ - //p' "$1" | awk '!/^unchecked_setup$/ && !seen[$0]++'
}

# show_failures COMMAND LOG...: prints the logs of the failed programs, and then a command for each failed test
show_failures()
{
	local log result program tests test commands=()

	for log in "${@:2}"; do
		read -r result program _ < <(tail -n 1 "$log")
		[ "$result" = FAIL ] || continue
		printf '\n---- %s: FAIL\n' "$program"
		cat "$log"
		mapfile -t tests < <(failed_tests "$log")
		[ ${#tests[@]} -gt 0 ] || commands+=("$1 $program")
		for test in "${tests[@]}"; do
			[[ $test =~ ^[A-Za-z0-9_.]+$ ]] || test=${test@Q}
			commands+=("$1 $program $test")
		done
	done
	[ ${#commands[@]} -gt 0 ] || return 0
	printf '\nFailed tests, each with the command that repeats it:\n'
	printf '  %s\n' "${commands[@]}"
}
