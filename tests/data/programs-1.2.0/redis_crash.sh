#!/bin/bash
# SPDX-License-Identifier: MIT
# safety.md: after a crash of Redis, the lock of a job or a script keeps other hosts out until its holder has ended.
# shellcheck disable=SC1091
. ./lib.sh

elsewhere()
{
	redmutex --url redis://127.0.0.1 run "$@" -- true
}

machine stop
sh start-redis 6379
machine start
mkfifo go
redmutex run --grace 10m job -- sh -c 'trap "" TERM; : >up; read -r _ <go' &
job=$!
await test -e up
lock=$(redmutex acquire --pid $$ script)
quiet "a holder that hangs" redmutex acquire --pid $$ hung
machine upgrade
sh restart-redis job script hung

for name in job script hung; do
	redmutex info --json $name | pick name locked lost
	status "another host" elsewhere -n $name
done
echo >go
status "the job" wait $job
status "release" redmutex release script "$lock"
quiet "break" redmutex break hung
status "afterwards" elsewhere -w 30 job,script,hung
