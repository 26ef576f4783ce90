# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Jobs under a restart, a crash and a stop of the service. Sourced by tests/support/systemd-nspawn.sh.

# has_waiters MUTEX N
has_waiters()
{
	inside "$redmutex" info --json "$1" 2>/dev/null | grep -E "\"waiters\": ?$2[,}]" >/dev/null
}

# is_held_by_socat MUTEX
is_held_by_socat()
{
	inside "$redmutex" info "$1" 2>/dev/null | grep socat >/dev/null
}

has_other_pid()
{
	[ "$(property MainPID)" != "$1" ] && is_state redmutexd.service active
}

crash()
{
	local pid

	pid=$(property MainPID)
	inside systemctl kill --kill-who=main --signal=KILL redmutexd.service
	await "the restart after a crash" has_other_pid "$pid"
}

has_order()
{
	[ "$(inside cat /run/order 2>/dev/null | paste -sd' ')" = "$1" ]
}

redis_keys()
{
	inside redis-cli keys '*' | grep -cx -- "$1" || true
}

for mutex in backup redis; do
	begin_job "$mutex"
	inside rm -f /run/order
	for waiter in 1 2 3; do
		inside systemd-run --quiet "$redmutex" run "$mutex" -- /bin/sh -c "echo $waiter >>/run/order"
		await "waiter $waiter" has_waiters "$mutex" "$waiter"
	done
	for event in "inside systemctl restart redmutexd.service" crash \
		"inside systemctl restart redmutexd.socket"; do
		$event || fail "$event"
		inside "$redmutex" run -n "$mutex" -- /bin/true 2>/dev/null && fail "$event: a second holder of $mutex"
		await "$event: the waiters return" has_waiters "$mutex" 3
		[ "$event" = crash ] || [ "$(property Result)" = success ] || fail "$event: $(property Result)"
	done
	end_job "restarts"
	await "the waiters in their order" has_order "1 2 3"
done
has_journal "stopping for a restart" || fail "systemd did not send RestartKillSignal="
ok "restart and crash: jobs continue, and waiters keep their order"

# begin_slow_stop UNIT...: stops them together with a unit that has the advised After=, and lasts until end_slow_stop
begin_slow_stop()
{
	inside systemd-run --quiet --collect --unit=slow --property=After=redmutexd.service \
		--property='ExecStop=sh -c "until rm /run/slow.end 2>/dev/null; do sleep 0.1; done"' sleep 300
	inside systemctl stop --no-block slow.service "$@" 2>/dev/null
	await "the unit begins to stop" is_state slow.service deactivating
}

end_slow_stop()
{
	inside touch /run/slow.end
	await "the unit has stopped" is_state slow.service inactive
}

has_no_jobs()
{
	[ -z "$(inside systemctl list-jobs --no-legend)" ]
}

# kill_for_good WHEN
kill_for_good()
{
	inside systemctl kill --kill-who=main --signal=KILL redmutexd.service
	end_slow_stop
	await "systemd has finished" has_no_jobs
	[ "$(property MainPID)" = 0 ] || fail "$1: a crash has started the daemon"
}

begin_job redis
begin_slow_stop
crash
crash
is_held redis || fail "a crash beside a unit that stops has cost a job its lock"
end_slow_stop
end_job "a crash beside a unit that stops"
ok "crash: the restart does not wait for a unit that is stopping"

begin_slow_stop redmutexd.service
kill_for_good "before its stop"
mkdir -p "$root/etc/systemd/system/redmutexd.service.d"
printf '[Service]\nRestart=no\n' >"$root/etc/systemd/system/redmutexd.service.d/restart.conf"
inside systemctl daemon-reload
inside systemctl start redmutexd.service || fail "start"
begin_slow_stop
kill_for_good "with Restart=no"
rm "$root/etc/systemd/system/redmutexd.service.d/restart.conf"
inside systemctl daemon-reload
inside systemctl start redmutexd.service || fail "start"
ok "crash: it neither cancels a stop nor overrides Restart=no"

# With -u, socat never reads from the socket.
begin_plain_client()
{
	inside systemd-run --quiet --collect --unit=plain /bin/sh -c \
		'{ echo ACQUIRE redis wait=forever; sleep 300; } | socat -u - UNIX-CONNECT:/run/redmutexd/redmutexd.sock'
	await "the plain client has its lock" is_held_by_socat redis
}

begin_plain_client
for unit in redmutexd.service redmutexd.socket; do
	inside systemctl restart "$unit" || fail "restart $unit"
	is_held redis || fail "restart $unit: the plain client has lost its lock"
	[ "$(redis_keys red_mutex_lock)" = 1 ] || fail "restart $unit: the lock is not in Redis"
done
inside systemctl stop plain.service
inside "$redmutex" run -n redis -- /bin/true || fail "the lock has outlived its plain client"
ok "restart: a client that does not read keeps its lock until it ends"

begin_plain_client
inside systemctl restart redmutexd.service || fail "restart"
inside sh -c 'systemctl stop plain.service && systemctl stop redmutexd.service' 2>/dev/null
[ "$(redis_keys red_mutex_lock)" = 0 ] || fail "the stop has left the lock of an ended client in Redis"
inside systemctl start redmutexd.service || fail "start"
ok "restart, then the order of a poweroff: no lock is left"

begin_job redis
[ "$(redis_keys red_mutex_lock)" = 1 ] || fail "the lock is not in Redis"
inside systemd-run --quiet --unit=waiter "$redmutex" run redis -- /bin/true
await "the waiter" has_waiters redis 1
inside systemctl stop redmutexd.service 2>/dev/null
[ "$(redis_keys red_mutex_lock)" = 0 ] || fail "a stop has left the lock in Redis"
await "the job is stopped" is_state "$job" failed
await "the waiter gives up" is_state waiter.service failed
[ "$(inside systemctl show --value --property=ExecMainStatus "$job")" = 76 ] || fail "the job did not exit 76"
is_state redmutexd.service inactive || fail "a job has started the daemon again"
inside systemctl start redmutexd.service || fail "start"
ok "stop: jobs lose their locks, and other hosts get them at once"
