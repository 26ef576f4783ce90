#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): run --once and check --max-age, with the service's local locks.
. ./lib.sh

quiet "no success yet" redmutex check --max-age 26h nightly
status "a failure" redmutex run --once 1h nightly -- sh -c 'exit 3'
quiet "after the failure" redmutex check --max-age 26h nightly
status "another job" redmutex run --once 1h early -- echo runs
hold first run --once 1h nightly
status "a try meanwhile" redmutex run -n --once 1h nightly -- echo twice
redmutex run --once 1h nightly -- echo twice &
await has_waiters 1 nightly
machine upgrade
finish first
status "the waiter" wait $!
for name in nightly early; do
	status "$name again" redmutex run -n --once 1h $name -- echo twice
	quiet "its check" redmutex check --max-age 26h $name
done
status "without --once" redmutex run -n nightly -- echo twice
redmutex list --json | pick name 'done' | grep true | sort

machine crash
machine start
status "after a crash" redmutex run --once 1h nightly -- echo twice
redmutex info --json nightly | pick locked 'done'
quiet "an old success" redmutex check --max-age 1ms early
quiet "break" redmutex break nightly
status "after break" redmutex run --once 1h nightly -- echo runs

redmutex run --once 1h stopped -- sh -c 'trap "exit 0" TERM; : >stopped.up; while :; do sleep 0.02; done' &
await test -e stopped.up
kill $!
status "status 0 after SIGTERM" wait $!
status "the next caller" redmutex run --once 1h stopped -- echo runs

status "a nested job" redmutex run outer -- sh -c 'redmutex run --nested outer -- true; exit 1'
quiet "it does not count" redmutex check --max-age 26h outer
redmutex log --json outer | pick depth status
status "a name like a path" redmutex run ./job -- echo runs
