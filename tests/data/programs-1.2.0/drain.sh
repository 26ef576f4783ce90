#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and rebooting.md: drain waits for a job, and the host takes no locks until --undo.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

is_drained()
{
	redmutex status --json | python3 -S -c 'import json, sys; sys.exit(not json.load(sys.stdin).get("drained_ms"))'
}

sh start-redis 6379
await redmutex run -n first -- true
status "drained at first" is_drained
quiet "a reservation" redmutex acquire --detach -t 2h freeze

mkfifo go
redmutex run nightly -- sh -c ': >up; read -r _ <go; redmutex run -n second -- echo "a holder takes a second lock"' &
job=$!
await test -e up
quiet "the wait ends first" redmutex drain -t 5h -w 0.1
status "the drain stays" is_drained
redmutex drain --json -w 0 | pick drained 'done' held detached
machine upgrade
redmutex drain -t 5h >/dev/null &
drain=$!
echo >go
status "the job" wait $job
status "the drain" wait $drain
redmutex drain --json | pick drained 'done' held pending detached enclosing
redmutex stats | grep -c '^redmutexd_drain_remaining_seconds 1[78][0-9][0-9][0-9]'

machine crash
machine start
status "after a crash" is_drained
status "a local lock" redmutex run -n local-maintenance -- true
for n in 1 2; do
	redmutex run build -- echo "waiter $n" >>ran &
	await has_waiters $n build
	waiters+=($!)
done
status "another host" redmutex --url redis://127.0.0.1 run -w 30 build -- true
cat ran
redmutex drain --undo --json
wait "${waiters[@]}"
cat ran

redmutex run reboot -- redmutex drain --json | pick 'done' held enclosing
quiet "undo" redmutex drain --undo
quiet "with a URL" redmutex --url redis://127.0.0.1 drain
