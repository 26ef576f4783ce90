#!/bin/bash
# SPDX-License-Identifier: MIT
# url.md: the first call waits for a Redis that starts late, and the next holder waits after a break.
# shellcheck disable=SC1091
. ./lib.sh

export REDMUTEX_URL=redis://127.0.0.1
redmutex run -w 30 boot -- echo "the job has run" &
job=$!
sleep 5 # longer than a call without a wait allows
sh start-redis 6379
status "a late Redis" wait $job

quiet "a reservation" redmutex acquire --detach -t 2h freeze
redmutex --url "$REDMUTEX_URL?pool_size=2" info --json freeze | pick holder owner

redmutex run --grace 4 stuck -- sh -c 'trap "sleep 0.2; echo the holder has stopped; exit" TERM
	sleep 1.5; : >up; while :; do sleep 0.05; done' &
job=$!
await test -e up
quiet "break" redmutex --url "$REDMUTEX_URL?pool_size=2" break stuck
status "a try" redmutex --url "$REDMUTEX_URL?pool_size=2" run -n stuck -- echo "the next holder"
status "the broken job" wait $job
