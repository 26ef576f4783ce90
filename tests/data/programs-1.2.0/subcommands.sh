#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): long options, further subcommands, and their JSON members.
. ./lib.sh

quiet "ping --wait" redmutex ping --wait 60
hold first run --note testing --ttl 1h --no-renew build
for n in 1 2 3 4; do
	redmutex run --wait 60 build echo "waiter $n" >>ran &
	echo $! >$n.pid
	await has_waiters $n build
done
machine upgrade
json redmutex info --json build
redmutex status --json >status.json
pick config held kept waiting sockets sections more_sections <status.json
json cat status.json | pick pid uptime_ms version
quiet "status without a daemon" redmutex --socket nowhere status
status "--conflict-exit-code" redmutex run --nonblock --conflict-exit-code 75 build true
quiet "cancel two" redmutex cancel build 1 3
quiet "cancel --pid" redmutex cancel build --pid "$(cat 4.pid)"
finish first
for n in 1 2 3 4; do outcome $n; done
cat ran

redmutex run --take 2 --slot-env PORT=8001,8002 --slot-env GPU pool printenv PORT GPU
json redmutex log --json --lines 1 pool
status "not found" redmutex run report ./missing
hold broken run report
quiet "break" redmutex break report
outcome broken
for when in 12h '1 hour ago' yesterday 2020-12-24T03:00; do
	echo "since $when:" $(redmutex log --json --since "$when" report | pick result)
done
redmutex log --json report | pick status | head -n 1
status "a lock with the name of a program" redmutex run sync install -m 644 lib.sh copy
redmutex stats --json | python3 -S -c 'import json, sys
print(json.dumps(dict.fromkeys(sorted({name.partition("{")[0] for name in json.load(sys.stdin)}), True)))'

sh start-redis 6379
printf '[redmutexd]\nsocket = /tmp/work/2.sock\n[mutex *]\nurl = ${LOCKS}\nkey = lock:{name}\n' >2.ini
LOCKS=redis://127.0.0.1 redmutexd --config 2.ini &
await redmutex -s 2.sock ping
status "a URL from the environment" redmutex -s 2.sock run job redis-cli exists lock:job
