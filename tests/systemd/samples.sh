# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# The units of examples/systemd, and other services under a lock. Two units play the same service on two
# hosts. Sourced by tests/support/systemd-nspawn.sh.

# A service that notifies systemd, and records whether another copy is active at the same time. With the file
# /var/tmp/leader.slow, it takes some time to end.
cat >"$root/usr/local/bin/service" <<'END'
#!/bin/bash
exec 9>/run/leader.active
flock -n 9 || touch /run/leader.overlap
date +%s%N >/run/leader.since
systemd-notify "--status=active, fence $REDMUTEX_FENCE" 9>&-
end()
{
	if [ -e /var/tmp/leader.slow ]; then
		sleep 1.5 9>&-
		mv /var/tmp/leader.slow /var/tmp/leader.ended
	fi
	exit 0
}
trap end TERM
while :; do
	sleep 0.2 9>&-
done
END
chmod 755 "$root/usr/local/bin/service"
[[ $redmutex == /usr?(/local)/bin/redmutex ]] || ln -s "$redmutex" "$root/usr/local/bin"
for host in a b; do
	cp "$tests/../examples/systemd/leader.service" "$root/etc/systemd/system/leader-$host.service"
done
inside systemctl daemon-reload
status_of()
{
	inside systemctl show --value --property="$2" "leader-$1.service"
}
stands_by()
{
	[ "$(status_of "$1" ActiveState)" = active ] && [ -z "$(status_of "$1" StatusText)" ]
}
is_active()
{
	[ "$(status_of "$1" ActiveState)" = active ] && [[ $(status_of "$1" StatusText) == "active, fence "* ]]
}
fail_sample()
{
	inside journalctl --no-pager -b -n 30 -u "leader-*" -u cleanup.service || true
	fail "$@"
}
inside systemctl start leader-a.service || fail_sample "the first sample does not start"
await "the first sample works" is_active a
inside systemctl start leader-b.service || fail_sample "a host that stands by does not finish its start"
stands_by b || fail_sample "the second does not stand by"
since=$(inside cat /run/leader.since)
killed=$(date +%s%N)
inside kill -KILL "$(status_of a MainPID)"
is_taken_over()
{
	[ "$(inside cat /run/leader.since)" != "$since" ]
}
await "the second takes over" is_taken_over
ms=$((($(inside cat /run/leader.since) - killed) / 1000000))
[ "$ms" -lt 1000 ] || fail_sample "the second took over after $ms ms"
await "the second is active" is_active b
await "the first stands by again" stands_by a
inside systemctl stop leader-b.service
await "the first is active again" is_active a
inside test ! -e /run/leader.overlap || fail_sample "two were active at a time"
ok "a service bound to a lock: taken over $ms ms after SIGKILL, stood by for"

# More failures than systemd allows a unit by default.
mv "$root"/usr/local/bin/service{,.away}
inside kill -KILL "$(status_of a MainPID)"
has_failed()
{
	[ "$(status_of a NRestarts)" -ge 8 ]
}
await "it fails again and again" has_failed
mv "$root"/usr/local/bin/service{.away,}
await "it is active when its program is back" is_active a
ok "a service whose program is away stands by again, for ever"

inside systemctl mask --quiet --runtime --now redmutexd.socket redmutexd.service
failures=$(status_of a NRestarts)
fails_on()
{
	[ "$(status_of a NRestarts)" -ge $((failures + 6)) ]
}
await "it tries again and again" fails_on
inside systemctl unmask --quiet --runtime redmutexd.socket redmutexd.service
await "it is active when the daemon is back" is_active a
ok "a service whose daemon is away stands by again, for ever"

# Its lock is the one of the example: 10 s.
touch "$root/var/tmp/leader.slow"
inside systemctl stop leader-a.service redmutexd.service 2>/dev/null
[ -e "$root/var/tmp/leader.ended" ] || fail_sample "it was killed before it had ended"
ok "a service that is stopped together with the daemon has the time that it needs"

sed -e "s|remove-old-files$|/bin/touch /run/cleanup.done|" \
	"$tests/../examples/systemd/cleanup.service" >"$root/etc/systemd/system/cleanup.service"
inside systemctl daemon-reload
inside systemctl start cleanup.service || fail_sample "the job beside a free lock"
inside rm /run/cleanup.done || fail_sample "the job was skipped beside a free lock"
begin_job deploy
inside systemctl start cleanup.service 2>/dev/null || fail_sample "a job that is skipped is a failure"
inside test ! -e /run/cleanup.done || fail_sample "the job ran beside a lock that is held"
end_job "a question"
inside "$redmutex" run --hold 1h deploy -- /bin/true
inside systemctl start cleanup.service 2>/dev/null || fail_sample "a job that is skipped beside a rest is a failure"
inside test ! -e /run/cleanup.done || fail_sample "the job ran beside a lock that rests"
inside "$redmutex" break deploy || fail_sample "the rest can't be ended"
inside systemctl set-environment REDMUTEX_SOCKET=/nowhere
inside systemctl start cleanup.service 2>/dev/null && fail_sample "an outage counts as skipped"
inside systemctl unset-environment REDMUTEX_SOCKET
ok "a job that is skipped beside a lock: fails when nobody can tell"

inside systemd-run --quiet --wait --property="ExecCondition=$redmutex wait -w soon --condition deploy" \
	/bin/true 2>/dev/null && fail_sample "a fault before --condition counts as skipped"
ok "wait --condition: a fault in its options fails the unit"

# ---------------------------------------------------------------------- a reboot
touch "$root/var/tmp/leader.slow"
rm "$root/var/tmp/leader.ended"
inside systemctl enable --quiet leader-a.service leader-b.service redmutexd.socket redmutexd.service
inside systemctl start leader-a.service || fail_sample "it does not start again"
begin_job redis
reboot
[ -e "$root/var/tmp/leader.ended" ] || fail_sample "it was killed before it had ended"
one_is_active()
{
	{ is_active a && stands_by b; } || { is_active b && stands_by a; }
}
await "one service is active again, and the other stands by" one_is_active
await "Redis is back" is_state redis-server.service active
inside "$redmutex" run -w 5 redis -- /bin/true || fail "the lock outlived the reboot"
inside systemctl disable --quiet --now leader-a.service leader-b.service
ok "reboot: services end under their locks, the locks are free afterwards, and standing by delays no boot"
