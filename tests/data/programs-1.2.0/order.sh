#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and jobs.md: the order of waiters.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

hold first run build
n=0
for waiter in "a" "b --newest" "c" "d --priority 10"; do
	read -r -a words <<<"$waiter"
	redmutex run "${words[@]:1}" build echo "${words[0]}" >>ran &
	echo $! >"${words[0]}.pid"
	await has_waiters $((++n)) build
done
quiet "check --max-waiters" redmutex check --max-waiters 3 build
redmutex run --note spare build echo cancelled >>ran &
echo $! >spare.pid
await has_waiters 5 build
json redmutex cancel --json build 5
outcome spare
status "nobody there" redmutex cancel build 5
status "the wait ends" redmutex run -w 100ms --keep 10m build echo kept
machine upgrade
redmutex run --newest build echo newest >>ran &
outcome b
redmutex run --note last build echo last >>ran &
await sh -c 'redmutex queue --json build | grep last'
redmutex run -w 90 --keep 10m build echo kept >>ran &
await sh -c '! redmutex queue --json build | grep away_ms'
finish first
wait
cat ran
