#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): run --once-per, with the service's local locks.
. ./lib.sh

export TZ=UTC
daily=day+$(hours_from_now 12) # far from both ends of the period

status "a failure" redmutex run --once-per "$daily" nightly -- sh -c 'exit 3'
status "another job" redmutex run --once-per "$daily" early -- echo runs
hold first run --once-per "$daily" nightly
status "a try meanwhile" redmutex run -n --once-per "$daily" nightly -- echo twice
redmutex run --once-per "$daily" nightly -- echo twice &
await has_waiters 1 nightly
machine upgrade
finish first
status "the waiter" wait $!
for name in nightly early; do
	status "$name again" redmutex run -n --once-per "$daily" $name -- echo twice
	quiet "its check" redmutex check --max-age 26h $name
done
status "another period" redmutex run -n --once-per "day+$(hours_from_now 6)" nightly -- echo twice

machine crash
machine start
status "after a crash" redmutex run --once-per "$daily" nightly -- echo twice
redmutex info --json nightly | pick locked 'done'
quiet "break" redmutex break nightly
status "after break" redmutex run --once-per "$daily" nightly -- echo runs

for period in minute hour day week month 15m 6h week+6d3h month+15d 12h+9h hour+30m; do
	status "$period" redmutex run --once-per $period "per-$period" -- echo runs
done
for period in 7m 5h day+24h fortnight ''; do
	status "'$period'" redmutex run --once-per "$period" refused -- echo runs
done
for option in -s -F --hold=1h -E0; do
	status "with $option" redmutex run $option --once-per day refused -- echo runs
done
status "two names" redmutex run --once-per day a,b -- echo runs
TZ=Nowhere/Land status "an unknown zone" redmutex run --once-per day refused -- echo runs
