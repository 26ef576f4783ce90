#!/bin/bash
# SPDX-License-Identifier: MIT
# upgrading.md: an upgrade in place keeps held locks, and those who wait for them.

sh start-redis 6379
for name in local-a redis-a; do
	redmutex acquire --pid $$ -w 30 $name >$name.token
	echo "acquire $name: $?"
	redmutex run $name -- true &
	echo $! >$name.waiter
	until redmutex info --json $name | grep -q '"waiters":1'; do sleep 0.02; done
done
machine upgrade
for name in local-a redis-a; do
	redmutex run -n -E 9 $name -- true
	echo "try the busy $name: $?"
	redmutex release $name "$(cat $name.token)"
	echo "release $name: $?"
	wait "$(cat $name.waiter)"
	echo "waiter for $name: $?"
done
