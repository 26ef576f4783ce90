#!/bin/bash
# SPDX-License-Identifier: MIT
# url.md: further parameters, and keys that hold an application's data.
. ./lib.sh

sh start-redis 6379
url=redis://127.0.0.1

status "an empty URL" env REDMUTEX_URL= redmutex run a echo local
status "memory" env REDMUTEX_URL=memory:// redmutex run a echo local
for parameter in listen_for_loss=no max_locks_per_user=5 max_output_bytes=65536 max_output_bytes_per_user=65536 \
	max_waiters=5 max_clients=5 log_file=stderr; do
	status "$parameter" redmutex --url "$url?$parameter" run -w 60 a true
done
status "log_file is always a file" test -f stderr
status "two locks, with a limit of one" redmutex --url "$url?max_locks_per_client=1" run -n b,c echo both
quiet "ping --wait" redmutex --url "$url" ping --wait 60
status "a hold longer than the lease" redmutex --url "$url" run --hold 2h report true
status "it lasts" test "$(redis-cli ttl red_mutex_lock:report)" -gt 3600

export REDMUTEX_URL="$url/1?key={name}"
redis-cli -n 1 set profile '{"name": "alice"}'
redis-cli -n 1 set session '{"user": 17}' ex 600
redis-cli -n 1 hset cart apples 'a dozen'
hold job run deploy
redmutex list --names | grep -v session
for key in profile session cart; do
	redmutex break $key >/dev/null
	echo "$key after break: $(redis-cli -n 1 exists $key)"
done
finish job
echo "the key after the exit: $(redis-cli -n 1 exists deploy)"
