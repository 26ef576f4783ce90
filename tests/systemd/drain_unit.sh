# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# What a shutdown does with redmutex-drain.service. Sourced by tests/support/systemd-nspawn.sh.

# shellcheck source=tests/systemd/reboots.sh
. "$tests/systemd/reboots.sh"

# start_job NAME: a job in a unit, as the guide describes it. Many units also wait for the end of the boot.
start_job()
{
	inside systemd-run --quiet --no-block --collect --unit="$1" --property=Type=oneshot --property="$job_ordering" \
		--property=After=multi-user.target "$redmutex" run "$1" -- work "$1"
}

# start_from_cron NAME
start_from_cron()
{
	printf 'PATH=/usr/local/bin:/usr/bin:/bin\n@reboot crontab -r; redmutex run %s -- work %s\n' "$1" "$1" |
		inside crontab -
	inside rm -f /run/crond.reboot
	inside systemctl restart cron.service
}

# start_in_session NAME: in a scope that is named like those of systemd-logind
start_in_session()
{
	inside setsid -f systemd-run --quiet --scope --unit=session-99 "$redmutex" run "$1" -- work "$1" >/dev/null 2>&1
}

# are_stopped UNIT...
are_stopped()
{
	local unit

	for unit; do
		[[ $(inside systemctl is-active "$unit" || true) == @(inactive|failed) ]] || return
	done
}

# begin_reboot [COMMAND...]: returns when the drain waits
begin_reboot()
{
	[ $# != 0 ] || set -- systemctl reboot
	: >"$(console)"
	inside "$@"
	await "the drain waits" console_has '^Waiting for the jobs'
}

# end_reboot [SECONDS]
end_reboot()
{
	await_seconds=${1:-$await_seconds} await_power_off 133
	boot
	assert_not_drained "after the reboot"
}

# assert_not_drained WHEN
assert_not_drained()
{
	inside "$redmutex" check any >/dev/null || fail "$1: $(inside "$redmutex" check any)"
}

for _ in one two; do
	inside systemctl --quiet is-enabled redmutex-drain.service && fail "the unit is enabled by the installation"
	enable_drain_unit
	switch_host
done
ok "drain unit: it is installed, but even a first boot does not enable it"

# ---------------------------------------------------------------------- an ordinary reboot
# reboot_with_jobs SUFFIX COMMAND...
reboot_with_jobs()
{
	local suffix=$1 name
	shift

	start_job "timer-$suffix"
	start_from_cron "cron-$suffix"
	start_in_session "session-$suffix"
	inside systemd-run --quiet --unit=unordered "$redmutex" run "unordered-$suffix" -- work "unordered-$suffix"
	inside systemctl start leader.service worker.service
	await "the jobs begin" has_files runs {timer,cron,session,unordered}-"$suffix"
	await "the leader has its lock" is_held leader
	begin_reboot "$@"
	await "the services stop at once" are_stopped leader.service worker.service unordered.service
	for name in {timer,cron}-"$suffix"; do
		is_held "$name" || fail "$* has stopped $name"
	done
}

add_services
reboot_with_jobs a systemctl reboot
await "the session stops" are_stopped session-99.scope
finish {timer,cron}-a
end_reboot
assert_runs "began on one finished" {timer,cron}-a
assert_runs "began on one" {session,unordered}-a
ok "drain unit: a reboot waits for jobs of cron and of units, and stops services, sessions and other units"

inside install -D -m 644 /dev/stdin /etc/systemd/system/session-.scope.d/redmutex.conf <"$examples/session.conf"
inside systemctl daemon-reload
reboot_with_jobs b shutdown -r now
finish {timer,cron,session}-b
await_power_off 133
rm -r "$root/etc/systemd/system/session-.scope.d"
assert_runs "began on one finished" {timer,cron,session}-b
ok "drain unit: with session.conf, shutdown -r waits for a session too"

# ---------------------------------------------------------------------- a job during the boot
mkdir -p "$root"/etc/systemd/system/timers.target.wants
cat >"$root/etc/systemd/system/early.service" <<END
[Unit]
After=redmutexd.service
$job_ordering
[Service]
Type=oneshot
ExecStart=$redmutex run early -- work early
END
printf '[Timer]\nOnStartupSec=1ms\nAccuracySec=1ms\n' >"$root/etc/systemd/system/early.timer"
ln -s ../early.timer "$root/etc/systemd/system/timers.target.wants"
printf '[Service]\nExecStartPre=sh -c "until [ -e /srv/shared/early.runs ]; do sleep 0.1; done"\n' \
	>"$root/etc/systemd/system/redmutex-drain.service.d/late.conf"

# The system counts as starting for as long as the job runs.
has_started_all_but_the_job()
{
	is_booted || { [ -n "$leader" ] && is_state multi-user.target active 2>/dev/null; }
}
power_on
await "the boot passes the job" has_started_all_but_the_job
await "the drain unit starts" is_state redmutex-drain.service active
rm "$root"/etc/systemd/system/{timers.target.wants/early.timer,redmutex-drain.service.d/late.conf}
begin_reboot
finish early
end_reboot
assert_runs "began on one finished" early
ok "drain unit: a job that starts during the boot delays no other unit, and is protected"

# ---------------------------------------------------------------------- no shutdown
job=steady
start_job "$job"
await "the job begins" has_files runs "$job"
while read -r -a command; do
	inside timeout 20 systemctl --quiet "${command[@]}" </dev/null || fail "systemctl ${command[*]}"
	assert_not_drained "after systemctl ${command[*]}"
done <<'END'
stop redmutex-drain.service
start redmutex-drain.service
restart redmutex-drain.service
disable --now redmutex-drain.service
enable --now redmutex-drain.service
restart redmutexd.service
kill --kill-who=main --signal=SIGUSR2 redmutexd.service
END
ok "drain unit: only a shutdown drains the host"

# ---------------------------------------------------------------------- a wait that does not end
on_other_host start_from_cron "$job"
await "the other host stands by" on_other_host is_waiting "$job"
switch_host
begin_reboot
await "the console names the standby" console_has "in cron.service waits for '$job'"
inside "$redmutex" drain --undo >/dev/null
end_reboot
ok "drain unit: the console names a standby of cron, and --undo ends the wait"

start_job "$job"
await "the other host waits" is_waiting "$job"
printf '[Service]\nTimeoutStopSec=2\n' >"$root/etc/systemd/system/redmutex-drain.service.d/limit.conf"
inside systemctl daemon-reload
begin_reboot
rm "$root/etc/systemd/system/redmutex-drain.service.d/limit.conf"
end_reboot
console_has 'stopped waiting' || fail "the console does not say that the time is up: $(cat "$(console)")"
ok "drain unit: a waiter behind a long job delays the shutdown up to the unit's limit"

# ---------------------------------------------------------------------- failures
# The server of the lock `tunnel` does not exist. This takes a minute, in which the first host has its own failures.
start_job tunnel
await "a job waits for Redis" is_waiting tunnel
begin_reboot
switch_host

begin_reboot
inside systemctl kill --kill-who=main --signal=SIGKILL redmutexd.service
end_reboot 60
console_has '^redmutex: .*daemon' || fail "the console has no reason for a crash: $(cat "$(console)")"

start_job frozen
await "the job begins" has_files runs frozen
begin_reboot
inside systemctl kill --kill-who=main --signal=SIGSTOP redmutexd.service
end_reboot 90
console_has '^redmutex: .*daemon' || fail "the console has no reason: $(cat "$(console)")"

inside systemctl stop redmutexd.service 2>/dev/null
inside systemctl reboot
end_reboot
console_has '^redmutexd is not running' || fail "the console does not say that the daemon is stopped"
ok "drain unit: the shutdown continues if the daemon crashes, freezes or is stopped, and the console says why"

switch_host
end_reboot 60
console_has 'gave up waiting for Redis' || fail "the console does not blame Redis: $(cat "$(console)")"
switch_host
ok "drain unit: the shutdown continues if Redis is down, and the console says why"

for _ in one two; do
	inside systemctl disable --quiet --now redmutex-drain.service
	switch_host
done
