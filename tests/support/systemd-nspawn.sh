#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Usage: systemd-nspawn.sh [PART...]
#        systemd-nspawn.sh install
#
# Boots a Debian container and runs the scripts of tests/systemd/ in it. They test the service, the units of
# examples/systemd and the packages. Run it as root in a build directory after make. Where that is impossible,
# it is skipped with the reason.
#
# The part `install` runs alone: it tests scripts/install, and so needs a container without redmutexd.
#
# mmdebstrap makes the container once, which needs the network, and it is kept in the build directory or in
# $NSPAWN_CACHE. That takes two minutes, and the test about ten more, so `make check` leaves it out.
# `make check-systemd` and .ci/run run it.
#
# $CODENAME: the container's Debian release, which is the host's by default. A build of Debian 12 also runs on trixie.
# $DEBS: a directory with Debian packages for that release, which are tested instead of the build: see scripts/package.
# $DEBS_BEFORE: a directory with packages of an older release, for an upgrade and a downgrade.
set -euo pipefail
export LC_ALL=C

# The whole test has 20 minutes.
[ -n "${NSPAWN_LIMITED:-}" ] || NSPAWN_LIMITED=yes exec timeout --kill-after=5 1200 "$0" "$@"

build=$PWD
cache=${NSPAWN_CACHE:-$build/nspawn}
tests=$(cd "$(dirname "$0")/.." && pwd)
# The container that the functions below act on. A test can add a second one: see tests/systemd/hosts.sh.
host_name=one
root=
leader=
nspawn=
other_host=(two '' '' '')
# /srv/shared in each container. It has Unix sockets, whose paths must be short.
shared=
shared_redis=
cgroup=redmutexd-nspawn-$$

skip()
{
	echo "SKIP: $*"
	exit 77
}

switch_host()
{
	local this_host=("$host_name" "$root" "$leader" "$nspawn")

	host_name=${other_host[0]} root=${other_host[1]} leader=${other_host[2]} nspawn=${other_host[3]}
	other_host=("${this_host[@]}")
}

remove_host()
{
	# With the container's first process all others of it end, and then systemd-nspawn.
	[ -z "$leader" ] || kill -KILL "$leader" 2>/dev/null || true
	if [ -n "$nspawn" ]; then
		[ -n "$leader" ] || kill -KILL "$nspawn" 2>/dev/null || true
		wait "$nspawn" 2>/dev/null || true
	fi
	[ -z "$root" ] || rm -rf "$root"
	root='' leader='' nspawn=''
}

clean_up()
{
	remove_host
	switch_host
	remove_host
	[ -z "$shared_redis" ] || kill "$shared_redis" 2>/dev/null || true
	[ -z "$shared" ] || rm -rf "$shared"
	find /sys/fs/cgroup{,/systemd,/unified}/"$cgroup" -depth -type d -exec rmdir {} + 2>/dev/null || true
}

[ "$(id -u)" = 0 ] || skip "this needs root"
for program in systemd-nspawn mmdebstrap nsenter unshare dpkg; do
	command -v "$program" >/dev/null || skip "$program is not installed"
done
[ -n "${DEBS:-}" ] || grep -q HAVE_LIBSYSTEMD\ 1 config.h 2>/dev/null ||
	skip "built without libsystemd"
# shellcheck disable=SC1091
host_codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
codename=${CODENAME:-$host_codename}
case $codename in
bookworm | trixie) ;;
*) skip "this is no Debian 12 or 13" ;;
esac
unshare --mount --pid --fork true 2>/dev/null || skip "namespaces are not allowed here"

trap clean_up EXIT
trap 'exit 1' TERM INT HUP

# ---------------------------------------------------------------------- the root
# Prints the packages that the daemon's package depends on.
runtime_packages()
{
	local package

	for package in "$DEBS"/redmutexd_*.deb ${DEBS_BEFORE:+"$DEBS_BEFORE"/redmutexd_*.deb}; do
		dpkg-deb --field "$package" Depends | tr ',' '\n' | sed 's/^ *//; s/ .*//'
	done | sort -u | paste -sd,
}

# Prints the packages that scripts/install would download.
build_packages()
{
	bash -c '. "$1" && echo "$packages_build"' bash "$tests/../scripts/common.sh" | awk 'NF { print $1 }' | paste -sd,
}

# Debian 13 lacks the hiredis of Debian 12.
copy_missing_libraries()
{
	local name path

	while read -r name _ path _; do
		[ -e "$root$path" ] || install -D -m 644 "$path" "$root/usr/local/lib/$name"
	done < <(ldd "$root$daemon" | grep ' => /')
}

mkdir -p "$cache"
packages=systemd,systemd-sysv,cron,procps,redis-server
if [ -n "${DEBS:-}" ]; then
	packages+=,socat,$(runtime_packages),needrestart
elif [ "$*" = install ]; then
	packages+=,sudo,socat,python3,$(build_packages)
else
	# The packages of the daemon's libraries have other names in each release, but those of their headers don't.
	packages+=,sudo,socat,python3,gcc,libc6-dev,libevent-dev,libhiredis-dev,libinih-dev,libpam-systemd
fi
# Another list of packages is another root.
image=$cache/$codename-$(echo "$packages" | cksum | cut -d' ' -f1).tar
if [ ! -e "$image" ]; then
	echo "making a root of $codename with $packages"
	timeout 400 mmdebstrap --quiet --variant=minbase --include="$packages" "$codename" \
		"${image%.tar}.new.tar" >"$cache/mmdebstrap.log" 2>&1 || {
		rm -f "${image%.tar}.new.tar"
		tail -n 3 "$cache/mmdebstrap.log"
		skip "mmdebstrap can't make a root; see nspawn/mmdebstrap.log"
	}
	mv "${image%.tar}.new.tar" "$image"
fi
shared=$(mktemp -d)
chmod 777 "$shared"
root=$(mktemp -d "$cache/root.XXXXXX")
tar -x -f "$image" -C "$root" --exclude='./dev/*'
write_conf()
{
	cat >"$root$conf" <<-END
		[defaults]
		url = local:
		[mutex backup]
		key = backup
		[mutex leader]
		key = leader
		[mutex deploy]
		key = deploy
		[mutex nightly]
		key = nightly
		[mutex far]
		url = unix:///nowhere/redis.sock
		[mutex secret]
		key = secret
		allow_groups = adm
		[mutex later]
		key = later
		allow_groups = directory
		[mutex tmp]
		url = unix:///tmp/redis.sock
		[mutex locks]
		url = unix:///run/locks/redis.sock
		[mutex redis]
		url = redis://127.0.0.1:6379
	END
}

if [ -n "${DEBS:-}" ]; then
	mkdir "$root/debs"
	cp "$DEBS"/redmutexd_*.deb "$root/debs/this.deb"
	[ -z "${DEBS_BEFORE:-}" ] || cp "$DEBS_BEFORE"/redmutexd_*.deb "$root/debs/before.deb"
	# The next version differs in nothing but its number.
	dpkg-deb -R "$root/debs/this.deb" "$root/debs/next"
	sed -i 's/^Version: .*/&+next/' "$root/debs/next/DEBIAN/control"
	dpkg-deb -b "$root/debs/next" "$root/debs/next.deb" >/dev/null
	conf=/etc/redmutexd.ini
	daemon=/usr/sbin/redmutexd
	redmutex=/usr/bin/redmutex
elif [ "$*" = install ]; then
	conf=/usr/local/etc/redmutexd.ini
	daemon=/usr/local/sbin/redmutexd
	redmutex=/usr/local/bin/redmutex
else
	# make would ask the host's Python for its directory.
	[ "$codename" = "$host_codename" ] || any_python=pythondir=/usr/lib/python3/dist-packages
	make -s install DESTDIR="$root" ${any_python:+"$any_python"} >"$cache/install.log" 2>&1
	prefix=$(sed -n 's/^prefix = //p' Makefile)
	unit=$(find "$root" -path "*/system/redmutexd.service" -print -quit)
	conf=$(sed -n 's/^ExecStart=.* -c //p' "$unit")
	daemon=$(sed -n 's/^ExecStart=\([^ ]*\) .*/\1/p' "$unit")
	redmutex=$prefix/bin/redmutex
	copy_missing_libraries
	write_conf
	systemd-sysusers --root="$root" "$root$prefix/lib/sysusers.d/redmutexd.conf" >/dev/null 2>&1
fi
ldconfig -r "$root"
rm -f "$root/etc/machine-id"
# Only the part `job_needs` has login sessions.
login_units=(dbus.socket dbus.service systemd-logind.service)
systemctl --quiet --root="$root" mask "${login_units[@]}"
mkdir -p "$root/etc/systemd/journald.conf.d"
printf '[Journal]\nStorage=volatile\n' >"$root/etc/systemd/journald.conf.d/test.conf"

# ---------------------------------------------------------------------- inside
inside()
{
	nsenter --target "$leader" --mount --uts --ipc --net --pid --cgroup --root --wd -- \
		/usr/bin/env -i LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin SYSTEMD_PAGER= "$@"
}

fail()
{
	echo "FAILED: $*"
	inside systemctl list-jobs --no-pager || true
	inside systemctl status --no-pager --lines=0 redmutexd.service redmutexd.socket || true
	inside journalctl --no-pager -b -n 50 -u redmutexd.service -u redmutexd.socket || true
	exit 1
}

# await WHAT COMMAND...: until it is so, for $await_seconds
await_seconds=20
await()
{
	local what=$1 i
	shift
	for ((i = 0; i < await_seconds * 10; i++)); do
		if "$@"; then
			return 0
		fi
		sleep 0.1
	done
	fail "$what: it does not come to that"
}

property()
{
	inside systemctl show --value --property="$1" redmutexd.service
}

is_state()
{
	[ "$(inside systemctl is-active "$1" || true)" = "$2" ]
}

# has_journal TEXT: of what the daemon itself said. grep reads all: with -q it would end journalctl by
# SIGPIPE, and so fail.
has_journal()
{
	inside journalctl --no-pager -b -o cat -u redmutexd.service | grep -F -- "$1" >/dev/null
}

is_held()
{
	inside "$redmutex" exists "$1" >/dev/null
}

# begin_job MUTEX: a job under its lock, as $job. systemd may keep the name of a service that has ended for a
# moment, so each job has its own.
jobs=0
begin_job()
{
	jobs=$((jobs + 1))
	job=job-$jobs.service
	inside systemd-run --quiet --unit="$job" "$redmutex" run "$1" -- /bin/sleep 300
	await "the job has its lock" is_held "$1"
}

# end_job WHEN: it must have lived until now
end_job()
{
	is_state "$job" active || {
		inside journalctl --no-pager -b -n 5 -u "$job"
		fail "$1: the job was ended"
	}
	inside systemctl stop "$job"
}

passed=0
ok()
{
	passed=$((passed + 1))
	echo "ok: $*"
}

is_booted()
{
	kill -0 "$nspawn" 2>/dev/null || {
		nspawn=
		tail -n 5 "$cache/boot.log"
		skip "systemd-nspawn can't boot here; see nspawn/boot.log"
	}
	leader=$(pgrep -o -P "$nspawn")
	[ -n "$leader" ] && [ "$(cat "/proc/$leader/comm" 2>/dev/null)" = systemd ] &&
		[[ $(inside systemctl is-system-running 2>/dev/null || true) == @(running|degraded) ]]
}

# Containers that are started from the same cgroup would share those of their services.
enter_own_cgroup()
{
	local hierarchy

	for hierarchy in /sys/fs/cgroup{,/systemd,/unified}; do
		if [ -w "$hierarchy/cgroup.procs" ]; then
			mkdir -p "$hierarchy/$cgroup/$host_name"
			echo "$BASHPID" >"$hierarchy/$cgroup/$host_name/cgroup.procs"
		fi
	done
}

# With a network of its own: it needs none. Its console is read, or systemd would block during a long shutdown.
power_on()
{
	echo "$host_name" >"$root/etc/hostname"
	(
		enter_own_cgroup
		exec systemd-nspawn --quiet --directory="$root" --boot --register=no --keep-unit \
			--console=read-only --private-network --link-journal=no --settings=no \
			--bind="$shared:/srv/shared"
	) </dev/null >"$cache/boot.log" 2>&1 &
	nspawn=$!
}

boot()
{
	power_on
	await "booting" is_booted
}

is_off()
{
	! kill -0 "$nspawn" 2>/dev/null
}

# await_power_off STATUS: systemd-nspawn exits with 133 if the container has asked for a reboot.
await_power_off()
{
	local status=0

	await "the shutdown ends" is_off
	wait "$nspawn" || status=$?
	leader='' nspawn=''
	[ "$status" = "$1" ] || fail "the container has ended with status $status"
}

reboot()
{
	inside systemctl poweroff
	await_power_off 0
	boot
}

boot
ok "booted"
# shellcheck source=tests/systemd/packages.sh
[ -z "${DEBS:-}" ] || . "$tests/systemd/packages.sh"
if [ $# = 0 ]; then
	set -- service restart user url samples schedule boot
	# The root for the packages has neither Python nor a compiler.
	[ -n "${DEBS:-}" ] || set -- "$@" shutdown drain_unit job_needs patch_night rebooting
fi
for part; do
	# shellcheck source=/dev/null
	. "$tests/systemd/$part.sh"
done
[ -z "${DEBS:-}" ] || remove_packages
echo "$passed passed in $SECONDS s"
