# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Two hosts with the last release are upgraded beside a job, waiters, a leader and a drain. Then Redis restarts, and a
# host reboots. Sourced by tests/support/systemd-nspawn.sh.

if [ -z "${REDMUTEX_1_2:-}" ]; then
	echo "SKIP: REDMUTEX_1_2 is not set"
	return
fi

# shellcheck source=tests/systemd/reboots.sh
. "$tests/systemd/reboots.sh"

# install_programs DAEMON COMMAND
install_programs()
{
	install "$1" "$root$daemon"
	install "$2" "$root$redmutex"
}

# queue_up NAME: work under the lock `queue`
queue_up()
{
	inside systemd-run --quiet --unit="$1" --property="$job_ordering" "$redmutex" run queue -- work "$1"
}

reaches_redis()
{
	inside "$redmutex" run -n "probe-$host_name" -- true 2>/dev/null
}

has_two_leaders_in_turn()
{
	[ "$(xargs <"$shared/leader.runs")" = "began on one began on two" ]
}

# assert_nothing_has_changed WHEN
assert_nothing_has_changed()
{
	assert_runs "began on one" leader patched ahead
	is_waiting queue || fail "$1: the waiter is gone"
	on_other_host is_waiting patched || fail "$1: the other host's call is gone"
	on_other_host is_waiting leader || fail "$1: the standby is gone"
	is_state by-hand.service active || fail "$1: the drain command has ended"
	[[ $(inside "$redmutex" status --json) == *'"drain_phase":"waiting"'* ]] || fail "$1: the drain is gone"
}

cp "$root$daemon" "$root$redmutex" "$shared"
rm -f "$shared/leader.runs"
for _ in one two; do
	install_programs "$REDMUTEX_1_2/sbin/redmutexd" "$REDMUTEX_1_2/bin/redmutex"
	inside systemctl restart redmutexd.service
	enable_drain_unit
	add_services
	inside systemctl start leader.service
	add_timer patched
	await "the leader and the job begin" has_files runs leader patched
	switch_host
done
queue_up ahead
await "the holder begins" has_files runs ahead
queue_up behind
await "the waiter" is_waiting queue
await "the other host's call" on_other_host is_waiting patched
await "the standby" on_other_host is_waiting leader
: >"$(console)"
inside systemd-run --quiet --unit=by-hand --property=StandardOutput=file:/srv/shared/console-one "$redmutex" drain -t 1h
await "the drain waits" console_has '^Waiting for the jobs'

for _ in one two; do
	install_programs "$shared/redmutexd" "$shared/redmutex"
	inside systemctl kill --kill-who=main --signal=SIGUSR2 redmutexd.service
	await "the upgrade" has_journal 'took over from redmutexd 1.2.0'
	switch_host
done
assert_nothing_has_changed "after the upgrade"
ok "patch night: an upgrade from 1.2.0 keeps the locks, the waiters and the drain"

shared_cli shutdown save
wait "$shared_redis"
start_shared_redis
await "the host reaches Redis again" reaches_redis
await "the other host reaches Redis again" on_other_host reaches_redis
assert_nothing_has_changed "after the restart of Redis"
ok "patch night: a restart of Redis keeps them too"

: >"$(console)"
inside systemctl reboot
await "the standby takes over" has_two_leaders_in_turn
finish patched ahead behind
await_power_off 133
boot
assert_runs "began on one finished" patched ahead behind
for _ in one two; do
	inside "$redmutex" check patched >"$shared/check" || fail "on $host_name: $(cat "$shared/check")"
	[[ $(inside "$redmutex" jobs --json patched) == *'"state":"ok"'* ]] || fail "$host_name does not know the success"
	inside systemctl disable --quiet --now redmutex-drain.service patched.timer leader.service
	switch_host
done
assert_runs "began on one finished" patched
ok "patch night: the reboot waits for the jobs of 1.2.0, and both hosts report their success"
