#!/bin/bash
# SPDX-License-Identifier: MIT
# README.md: on ten hosts.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

redis-server --port 0 --unixsocket /tmp/work/redis --save '' --requirepass SECRET >/dev/null &
await test -S redis
echo SECRET >password
for host in 1 2; do
	cat >$host.ini <<END
[redmutexd]
socket = /tmp/work/$host.sock
state_file = /tmp/work/$host.state
[defaults]
url = unix:///tmp/work/redis
password_file = /tmp/work/password
key = red_mutex_lock:{name}
announce = yes
host_timeout_seconds = 60
[mutex *]
END
	redmutexd -t -c $host.ini && redmutexd -c $host.ini --background
done
status "a trial" redmutex -s 1.sock run -w 60 trial -- echo "it works"
hold first -s 1.sock run trial
machine upgrade
status "on the other host" redmutex -s 2.sock run -n trial echo twice
redmutex -s 2.sock info --json trial | grep -o '"holder":"[a-z]*"'
REDISCLI_AUTH=SECRET redis-cli -s redis type red_mutex_lock:trial
redmutex -s 2.sock list --all-hosts --names
status "several slots need a local lock" redmutex -s 2.sock run -n --take 2 other true
finish first
status "afterwards" redmutex -s 2.sock run -w 60 trial true
status "cron on one host" redmutex -s 1.sock run -n --hold 10m nightly -- echo report
status "cron on the other" redmutex -s 2.sock run -n --hold 10m nightly -- echo twice
