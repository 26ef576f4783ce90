#!/bin/bash
# SPDX-License-Identifier: MIT
# A history and a shared history that this release has written. The daemons were killed during their last jobs.
. ./lib.sh

machine stop
install -m 600 saved.history service.state.history
machine start
await sh -c 'test "$(redmutex log --json | grep -o unknown | wc -l)" = 4'
redmutex log --json | pick start_ms name pid slot_list result status note command directory | sort

sh start-redis 6379
export REDMUTEX_URL='redis://127.0.0.1?slots.pool=2'
for word in jobs locks; do
	while read -r member && read -r score; do
		redis-cli zadd $'{red_mutex_lock:\x1f}:'$word "$score" "$member" >/dev/null
	done <saved.shared-$word
done
redmutex log --json | pick start_ms name waited_ms held_ms slot result status cause host user pid note comm
redmutex info --json nightly | pick last_job
