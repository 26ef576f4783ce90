#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutexd(8) and redmutex(1): what a stop and SIGPWR do to jobs and reservations, and the checks of a file.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

daemon_pid()
{
	redmutex status --json | pick pid | tr -d '[]'
}

quiet "a reservation" redmutex acquire --detach -t 2h freeze
redmutex run --grace 4 nightly -- sh -c 'trap "sleep 1.2; echo the job has cleaned up; exit" TERM
	: >up; while :; do sleep 0.05; done' &
job=$!
await test -e up
machine upgrade
kill "$(daemon_pid)"
status "a start during the stop" redmutexd -c service.ini --background
status "the job" wait $job

hold last run nightly
kill -s PWR "$(daemon_pid)"
outcome last
machine start
quiet "the job's lock" redmutex exists nightly
redmutex info --json freeze | python3 -S -c 'import json, sys
print("the reservation keeps its lease:", json.load(sys.stdin)["ttl_ms"] > 3600000)'

printf '[mutex a]\nurl = redis://cache.example.org\nkey = a\n' >good.ini
redmutexd -c good.ini --dump-config | grep -E '^(wait_replicas|listen_for_loss|shared_history) '
sed 's/^key = a/& b/' good.ini >space.ini
sed 's|^key = a|& // comment|' good.ini >comment.ini
for file in good space comment; do
	quiet "$file.ini" redmutexd -t --strict -c $file.ini
done
