#!/bin/bash
# SPDX-License-Identifier: MIT
# NEWS.md: an upgrade keeps its locks and counts no disconnects. `wait --condition` keeps the status of -E.

disconnects()
{
	redmutex stats | awk '/^redmutexd_store_disconnects_total/ { n += $2 } END { print n }'
}

sh start-redis 6379
for name in local-a redis-a; do
	redmutex acquire --pid $$ -w 30 $name >$name.token
	echo "acquire $name: $?"
done
before=$(disconnects)
machine upgrade
for name in local-a redis-a; do
	redmutex wait -n --condition -E 9 $name
	echo "wait for the busy $name: $?"
	redmutex release $name "$(cat $name.token)"
	echo "release $name: $?"
	redmutex wait -n --condition -E 9 $name
	echo "wait for the free $name: $?"
done
echo "new disconnects: $(($(disconnects) - before))"
