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

kill_daemon()
{
	inside systemctl kill --kill-who=main --signal=KILL redmutexd.service
}

crash()
{
	local pid

	pid=$(property MainPID)
	kill_daemon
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

slow_stop='ExecStop=sh -c "until rm /run/slow.end 2>/dev/null; do sleep 0.1; done"'

# begin_slow_stop UNIT...: stops them together with a unit that has the advised After=, and lasts until end_slow_stop
begin_slow_stop()
{
	inside systemd-run --quiet --collect --unit=slow --property=After=redmutexd.service --property="$slow_stop" sleep 300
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
	kill_daemon
	end_slow_stop
	await "systemd has finished" has_no_jobs
	[ "$(property MainPID)" = 0 ] || fail "$1: a crash has started the daemon"
}

# override SETTING...: starts the service with these lines in a drop-in, and without those of the last call
override()
{
	local drop_in=$root/etc/systemd/system/redmutexd.service.d/restart.conf

	mkdir -p "${drop_in%/*}"
	printf '%s\n' '[Service]' "$@" >"$drop_in"
	[ $# != 0 ] || rm "$drop_in"
	inside systemctl daemon-reload
	inside systemctl start redmutexd.service || fail "start"
}

is_between_runs()
{
	[ "$(property SubState)" = auto-restart ]
}

has_no_watcher()
{
	! inside pgrep --exact service-hook >/dev/null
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
override Restart=no
begin_slow_stop
kill_for_good "with Restart=no"
ok "crash: it neither cancels a stop nor overrides Restart=no"

# A start job could replace a stop job. Since systemd 254, it also ends the pause.
override RestartSec=1h
begin_slow_stop
kill_daemon
await "the pause before the restart" is_between_runs
end_slow_stop
{ is_between_runs && [ -z "$(property Job)" ]; } || fail "a crash has queued a start before RestartSec= was over"
inside systemctl stop redmutexd.service 2>/dev/null || fail "stop during the pause"
await "the watcher ends with the stop" has_no_watcher
ok "crash: nothing starts the daemon before RestartSec= is over"

override RestartSec=3s
pid=$(property MainPID)
kill_daemon
await "the pause before the restart" is_between_runs
begin_slow_stop
await "the restart beside a stop that has begun after the crash" has_other_pid "$pid"
end_slow_stop
ok "crash: the restart does not wait for a unit that begins to stop during the pause"

# The restart of the daemon restarts this unit too.
override
inside systemd-run --quiet --collect --unit=slow --property={After,Requires}=redmutexd.service \
	--property="$slow_stop" sleep 300
crash
inside systemctl stop --no-block slow.service
end_slow_stop
await "the watcher ends with the restart" has_no_watcher
ok "crash: the restart does not wait for a unit that requires the service"

inside systemctl stop redmutexd.service 2>/dev/null
# shellcheck disable=SC2016 # systemd makes $$ of this
override Type=simple ExecStart= 'ExecStart=/bin/sh -c "kill -KILL $$$$"' RestartSec=10ms
for round in $(seq 40); do
	inside systemctl start --no-block redmutexd.service
	sleep "0.0$((round % 10))" # to meet each phase of the loop
	inside systemctl stop redmutexd.service 2>/dev/null || fail "a crash loop has cancelled stop $round"
	[ -z "$(property Job)" ] || fail "a crash loop continues after stop $round"
done
await "the watchers end with the loop" has_no_watcher
override
ok "crash: each stop ends a crash loop"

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
