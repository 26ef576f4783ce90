#!/bin/bash
# SPDX-License-Identifier: MIT
#
# systemd-analyze accepts the units with the daemon of this build, and rates their sandbox as good.
# Skipped without systemd-analyze.
set -euo pipefail
export LC_ALL=C

srcdir=${srcdir:-.}
command -v systemd-analyze >/dev/null || {
	echo "systemd-analyze is not installed"
	exit 77
}
# systemd-analyze creates directories there even to read units, which needs permission.
[ -d /run/systemd ] || [ -w /run ] || {
	echo "there is no /run/systemd, and it can't be made"
	exit 77
}
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

cp "$srcdir/systemd/redmutex-jobs.target" "$tmp"
for unit in redmutexd.service redmutexd.socket redmutex-drain.service; do
	sed -e "s|@bindir@|$PWD/client|g" -e "s|@sbindir@|$PWD/daemon|g" -e "s|@sysconfdir@|/etc|g" \
		-e "s|@pkglibexecdir@|$(realpath "$srcdir/systemd")|g" "$srcdir/systemd/$unit.in" >"$tmp/$unit"
done
mkdir "$tmp/user"
for unit in redmutexd.service redmutexd.socket; do
	sed -e "s|@sbindir@|$PWD/daemon|g" "$srcdir/systemd/user/$unit.in" >"$tmp/user/$unit"
done
if grep -rn '@[a-z]*@' "$tmp"; then
	echo "a placeholder was left"
	exit 1
fi
# Complaints about other units of this machine do not count.
systemd-analyze verify --man=no "$tmp"/redmutex* \
	>"$tmp/verify" 2>&1 || {
	cat "$tmp/verify"
	exit 1
}
if grep redmutex "$tmp/verify"; then
	exit 1
fi
# A job that starts after the boot must not make a cycle with the enabled drain unit.
mkdir "$tmp/multi-user.target.wants"
ln -s ../redmutex-drain.service "$tmp/multi-user.target.wants"
cat >"$tmp/late-job.service" <<'END'
[Unit]
Wants=multi-user.target redmutex-jobs.target
After=multi-user.target
Before=redmutex-jobs.target
[Service]
ExecStart=true
END
systemd-analyze verify --man=no "$tmp/late-job.service" >"$tmp/verify" 2>&1 || true
if grep 'ordering cycle' "$tmp/verify"; then
	exit 1
fi
XDG_RUNTIME_DIR=$tmp systemd-analyze --user verify --man=no "$tmp"/user/redmutexd.* \
	>"$tmp/verify" 2>&1 || {
	cat "$tmp/verify"
	exit 1
}
if grep redmutexd "$tmp/verify"; then
	exit 1
fi
# The threshold is in tenths. Print the whole list only after a failure.
if systemd-analyze security --offline=yes --threshold=18 --no-pager "$tmp/redmutexd.service" \
	>"$tmp/security"; then
	tail -n 1 "$tmp/security"
else
	cat "$tmp/security"
	exit 1
fi
