#!/bin/bash
# SPDX-License-Identifier: MIT
# README and url.md: a nightly job on two hosts, and checks of all hosts.
. ./lib.sh

sh start-redis 6379
export TZ=UTC REDMUTEX_URL='redis://127.0.0.1?pool_size=2'
other=redis://127.0.0.1 # another URL gets another daemon
daily=day+$(hours_from_now 12)

status "a failure" redmutex run --once-per "$daily" nightly -- timeout -k 1m 4h sh -c 'exit 3'
hold first run --once-per "$daily" nightly
machine upgrade
redmutex --url $other run --once-per "$daily" nightly -- echo twice &
await has_waiters 1 --url $other nightly
await sh -c 'redmutex check --max-waiters 0 nightly; [ $? = 1 ]'
echo "check counts the other host's waiter"
finish first
status "the other host" wait $!
status "a later try" redmutex --url $other run -n --once-per "$daily" nightly -- echo twice
status "the mark ends with the period" test "$(redis-cli ttl red_mutex_lock:nightly)" -le $((12 * 3600))

for i in $(seq 12); do
	redmutex run --once-per "$daily" "job-$i" -- true
done
redmutex list --json 'job-*' | pick 'done' | grep -c true
redmutex list --all 'job-*' | grep -c '^job-'
redmutex queue --json

status "an outage" redmutex --url redis://127.0.0.1:1 run -w 0.2 --once-per "$daily" nightly -- echo runs
