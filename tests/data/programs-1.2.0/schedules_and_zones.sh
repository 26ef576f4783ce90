#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1), SCHEDULES: run --once-per with the fields of a crontab.
. ./lib.sh

export TZ=UTC
hour=$(hour_in 12) # far from both ends of the period
daily="0 $hour * * *"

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
	status "as an interval" redmutex run -n --once-per "day+${hour}h" $name -- echo twice
done
status "other ticks" redmutex run -n --once-per "0 $(hour_in 6) * * *" nightly -- echo twice

machine crash
machine start
status "the same ticks in Tokyo" redmutex run -n --once-per "0 $(((hour + 9) % 24)) * * * Asia/Tokyo" nightly -- echo twice
CRON_TZ=Asia/Tokyo status "CRON_TZ" redmutex run -n --once-per "$daily" nightly -- echo twice
status "the job's zone" redmutex run --once-per "$daily Asia/Tokyo" zone -- printenv TZ

n=0
for schedule in '0 9,17 * * mon-fri' '*/45 * * * *' '0 3 1 JAN *' '0 3 1 * 7' '0 3 * * * Europe/Berlin' \
	@hourly @daily @weekly @monthly @yearly; do
	status "$schedule" redmutex run --once-per "$schedule" "job-$((n += 1))" -- echo runs
done
for schedule in @reboot '0 3 * *' '60 3 * * *' '0 3 * * * Nowhere/Land'; do
	status "$schedule" redmutex run --once-per "$schedule" refused -- echo runs
done
status "an offset as a word of its own" redmutex run --once-per day +3h refused -- echo runs
