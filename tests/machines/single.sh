#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Tests the files of scripts/static on other machines than this one. Run it as root, in a build directory
# with the programs of `make check`. A machine that can't be had here is left out, with the reason.
#
#	tests/machines/single.sh prepare DIRECTORY aarch64	(needs mmdebstrap and a network)
#	tests/machines/single.sh test DIRECTORY [empty|aarch64]...	(default: all)
#
# empty		a root with the file alone; the tests of the command line get their tools from a read-only /usr
# aarch64	this machine's root, with the file for aarch64 under qemu
#
# DIRECTORY has the files, and gets qemu, whose download is kept in the cache directory.
set -euo pipefail
# shellcheck source=scripts/common.sh
. "$(dirname "$0")/../../scripts/common.sh"

tests=(tests/client/check_{command,kill,run,run_signals})
[[ $# -ge 2 && $1 == @(prepare|test) ]] || die "usage: prepare|test DIRECTORY [MACHINE]..."
action=$1
files=$(cd "$2" && pwd)
cache=$cache_dir/machines
shift 2
[ $# -gt 0 ] || set -- empty aarch64

skip()
{
	echo "SKIP: $machine: $*"
	exit 0
}

needs()
{
	local program

	for program; do
		command -v "$program" >/dev/null || skip "$program is not installed"
	done
}

# keep FILE PATH: moves a file into the cache, which may be on another file system, so that it appears whole
keep()
{
	mkdir -p "$cache"
	mv "$1" "$2.new"
	mv "$2.new" "$2"
}

# isolated FUNCTION ARGUMENT...: with mounts, a network and processes of its own, which end with it
isolated()
{
	unshare --mount --net --pid --fork --kill-child --mount-proc bash -e -c "$(declare -f); \"\$@\" || exit" - "$@"
}

# in_root ROOT COMMAND...: only when isolated
in_root()
{
	mkdir -p "$1"/{proc,dev}
	mount -t proc proc "$1/proc" && mount --bind -o ro "$1/proc/sys" "$1/proc/sys" &&
		mount --rbind /dev "$1/dev" &&
		env --default-signal PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/ SHELL=/bin/sh chroot "$@"
}

# with_file FILE BUILD COMMAND...: only when isolated. The file hides both programs of a build directory.
with_file()
{
	mount --bind "$1" "$2/client/redmutex" && mount --bind "$1" "$2/daemon/redmutexd" && "${@:3}"
}

# with_lent ROOT DIRECTORY... -- COMMAND...: only when isolated. The root has directories of this machine.
with_lent()
{
	local root=$1

	while shift && [ "$1" != -- ]; do
		mkdir -p "$root$1" && mount --bind -o ro "$1" "$root$1" || return
	done
	"${@:2}"
}

# Runs its arguments after the first, side by side, in the directory that the first one names.
# shellcheck disable=SC2016 # it is the inner shell's
run_tests='
cd "$1"
shift
logs=$(mktemp -d)
for test; do
	"$test" >"$logs/${test##*/}" 2>&1 && touch "$logs/${test##*/}.passed" &
done
wait
status=0
for test; do
	if [ -e "$logs/${test##*/}.passed" ]; then
		echo "$test: $(grep "^tests: " "$logs/${test##*/}")"
	else
		cat "$logs/${test##*/}"
		status=1
	fi
done
rm -r "$logs"
exit $status'

test_empty()
{
	local root=$work/root file=("$files"/redmutex-*-linux-"$(uname -m)")

	needs ip openssl redis-server
	isolated with_file "${file[0]}" "$PWD" "$top/tests/run" "$top/tests/machines/check_single.py"
	# shellcheck disable=SC2016 # it is the inner shell's
	isolated with_file "${file[0]}" "$PWD" sh -c 'ip link set lo up && exec "$@"' - \
		"$top/tests/run" "$top/tests/serve/check_tls.py"
	isolated with_file "${file[0]}" "$PWD" "$top/tests/run" "$top/tests/url/check_names.py"

	mkdir -p "$root/etc"
	install -d -m 1777 "$root"/{tmp,var/tmp}
	echo root:x:0:0::/:/bin/sh >"$root/etc/passwd"
	cp -P /bin /sbin /lib* "$root"
	isolated with_lent "$root" /usr /etc/alternatives "$PWD" -- with_file "${file[0]}" "$root$PWD" \
		in_root "$root" sh -c "$run_tests" - "$PWD" "${tests[@]}"
}

# The qemu of Debian 12 has no PR_SET_CHILD_SUBREAPER. That of Debian 13 needs no library.
prepare_aarch64()
{
	if [ ! -e "$cache/qemu-aarch64" ]; then
		timeout 900 mmdebstrap --quiet --variant=extract --include=qemu-user trixie "$work/qemu" \
			"$(debian_mirror)" || skip "mmdebstrap can't get qemu of Debian 13"
		keep "$work/qemu/usr/bin/qemu-aarch64" "$cache/qemu-aarch64"
	fi
	cp "$cache/qemu-aarch64" "$files"
}

# Failures under qemu that say nothing about the file.
not_emulated=(
	# The vfork(2) of qemu shares no memory, so `run` does not learn why a command can't be executed.
	'cannot execute'
	# Each command line begins with qemu.
	:killing_by_the_name_of_run_spares_the_guard:
	# qemu takes SIGABRT and SIGSEGV for itself.
	:a_signal_to_run_reaches_the_command:{3,5}:
	# This test needs answers within milliseconds.
	:late_grant_is_released_without_a_cooldown:
	# This one's signal may come before the witness, which starts just after the command under qemu.
	:signal_to_the_whole_group_is_not_forwarded_again:
)

test_aarch64()
{
	local file=("$files"/redmutex-*-linux-aarch64) qemu=$files/qemu-aarch64
	local emulate=("$top/tests/machines/emulate.py" "$qemu")

	[ -e "$qemu" ] || skip "its qemu was not prepared"
	"${emulate[@]}" true || skip "a user namespace has no binfmt_misc of its own before Linux 6.7"
	isolated with_file "${file[0]}" "$PWD" "${emulate[@]}" \
		sh -c "$run_tests" - "$PWD" "${tests[@]}" |
		tee "$work/log" || true
	[ "$(grep -acE '(^|: )tests: [0-9]+ passed' "$work/log")" = ${#tests[@]} ]
	! grep -aE '^[^ ]+:[0-9]+:[FE]:' "$work/log" | grep -avF -f <(printf '%s\n' "${not_emulated[@]}")
}

for machine; do
	echo "== $machine"
	(
		[ "$(id -u)" = 0 ] || skip "this needs root"
		isolated true || skip "namespaces are not allowed here"
		work=$(mktemp -d "$files/test.XXXXXX")
		trap 'rm -rf --one-file-system "$work"' EXIT
		"${action}_$machine"
	)
done
