#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and monitoring.md: the phase of a drain, and what it waits for.
# shellcheck disable=SC1091
. ./lib.sh

show_phase()
{
	redmutex status --json | pick drain_phase
	redmutex stats | grep '^redmutexd_drain_waiting '
}

sh start-redis 6379
show_phase
hold first run nightly
redmutex run nightly -- echo "the waiter runs" &
waiter=$!
await has_waiters 1 nightly
redmutex drain --json -w 0 | python3 -S -c 'import json, sys
drain = json.load(sys.stdin)
print(drain["phase"], drain["done"], drain["held"], drain["released"])
print([(lock["name"], lock["locked"], lock["awaited"]) for lock in drain["locks"]])
print([(one["name"], one["awaited"], one["waited_ms"] >= 0) for one in drain["waiters"]])'
machine upgrade
show_phase
quiet "check" redmutex check nightly

finish first >first.status
wait $waiter
cat first.status
redmutex drain --json | pick phase 'done' locks waiters released
show_phase
status "a try" redmutex run -n report -- echo runs
redmutex log --json report | pick result tries
quiet "undo" redmutex drain --undo
show_phase
