#!/bin/bash
# SPDX-License-Identifier: MIT
# monitoring.md: the shared history, losses, the daemon's log and `check`.
. ./lib.sh

sh start-redis 6379
export REDMUTEX_URL='redis://127.0.0.1?log_file=daemon.log'

# Another URL gets another daemon, which plays a second host.
elsewhere()
{
	REDMUTEX_URL=redis://127.0.0.1 redmutex "$@"
}

# has_logged N NAME
has_logged()
{
	[ "$(elsewhere log --json "$2" | grep -c held_ms)" = "$1" ]
}

redmutex run --note first nightly true
await has_logged 1 nightly
hold broken run deploy
machine upgrade
status "a failure" elsewhere run --hold 10m nightly sh -c 'exit 3'
status "its hold outlasts it" redmutex run -n -E 0 --hold 10m nightly echo twice
await has_logged 2 nightly
json redmutex log --json nightly
for parameter in shared_history announce; do
	status "$parameter=no" redmutex --url "redis://127.0.0.1?$parameter=no" run unrecorded true
done

quiet "break" elsewhere break deploy
outcome broken
await has_logged 1 deploy
elsewhere log --json deploy | pick name result
elsewhere log --json unrecorded
status "the log names the lock" await grep deploy daemon.log

machine stop
printf '[mutex fleet]\nurl = redis://127.0.0.1\nkey = red_mutex_lock:{name}\nshared_history = yes\n' >>service.ini
machine start
status "the service" redmutex -s "$REDMUTEX_SOCKET" run fleet true
await has_logged 1 fleet
redmutex -s "$REDMUTEX_SOCKET" log --all-hosts --json fleet | pick name result status

quiet "check" elsewhere check backup --max-held 2h --max-waiters 100
redis-cli shutdown nosave
quiet "check without Redis" elsewhere check backup
