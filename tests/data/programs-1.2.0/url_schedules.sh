#!/bin/bash
# SPDX-License-Identifier: MIT
# README and url.md: a crontab line on two hosts, with the password in a file.
. ./lib.sh

sh start-redis 6379 --requirepass secret
(umask 077 && echo secret >password)
export TZ=UTC
here="redis://127.0.0.1?password_file=$PWD/password"
other="$here&pool_size=2" # another URL gets another daemon
hour=$(hour_in 12)
daily="0 $hour * * *"

hold first --url "$here" run --once-per "$daily" nightly
machine upgrade
redmutex --url "$other" run --once-per "$daily" nightly -- timeout -v -k 1m 4h echo twice &
await has_waiters 1 --url "$other" nightly
await sh -c "redmutex --url '$here' queue --json | grep nightly"
redmutex --url "$here" queue --json | pick name
finish first
status "the other host" wait $!
status "a host with the interval" redmutex --url "$other" run -n --once-per "day+${hour}h" nightly -- echo twice

status "an unexpanded variable" redmutex --url "redis://\$REDIS_HOST" run --once-per "$daily" nightly -- echo runs
