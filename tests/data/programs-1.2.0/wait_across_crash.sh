#!/bin/bash
# SPDX-License-Identifier: MIT
# NEWS.md: `redmutex wait` outlasts a crash of the service. The next daemon finds the locks in the state file.

sh start-redis 6379
for name in local-a redis-a; do
	redmutex acquire --pid $$ -w 30 $name >$name.token
	echo "acquire $name: $?"
	redmutex wait --verbose $name 2>$name.log &
	echo $! >$name.waiter
	until [ -s $name.log ]; do sleep 0.02; done
done
machine crash
machine upgrade
machine start
for name in local-a redis-a; do
	redmutex run -n -E 9 $name -- true
	echo "try the busy $name: $?"
	redmutex release $name "$(cat $name.token)"
	echo "release $name: $?"
	wait "$(cat $name.waiter)"
	echo "wait for $name: $?"
done
