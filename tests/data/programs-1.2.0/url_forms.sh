#!/bin/bash
# SPDX-License-Identifier: MIT
# url.md: which locks a program uses, the forms and parameters of a URL, and errors.
. ./lib.sh

for port in 6379 6380 6381; do sh start-redis $port; done
sh start-redis 6382 --user app on '>p@ss/%' '~*' '&*' +@all --requirepass SECRET
url=redis://127.0.0.1

# stored LABEL URL ARGS...: runs redis-cli with these arguments while `job` is held
stored()
{
	echo "$1: $(REDMUTEX_URL=$2 redmutex run job redis-cli "${@:3}")"
}

redis-cli set red_mutex_lock:taken another-host >/dev/null
status "--url" redmutex --url $url exists taken
REDMUTEX_URL=$url status "REDMUTEX_URL before REDMUTEX_SOCKET" redmutex exists taken
REDMUTEX_URL=$url status "-s before REDMUTEX_URL" redmutex -s service.sock exists taken
REDMUTEX_URL=$url status "--user before REDMUTEX_URL" redmutex --user exists taken
REDMUTEX_SOCKET=$url status "a URL in REDMUTEX_SOCKET" redmutex exists taken
REDIS_URL=$url status "REDIS_URL" redmutex exists taken
REDMUTEX_URL='' status "an empty REDMUTEX_URL" redmutex run job true
status "run passes the URL on" redmutex --url $url run job redmutex exists taken

stored "a database" $url:6380/3 -p 6380 -n 3 exists red_mutex_lock:job
stored "a socket" unix:///tmp/work/redis-6381 -p 6381 exists red_mutex_lock:job
stored "valkey" valkey://127.0.0.1 exists red_mutex_lock:job
stored "key" "$url?key={name}" exists job
stored "parameters of other clients" "$url?family=0&protocol=3" exists red_mutex_lock:job
status "a majority" redmutex --url "$url $url:6380 $url:6381" run -w 60 taken true
status "slots.NAME" redmutex --url "$url?key={name}&slots.api=10" slots api
status "slots" redmutex --url "$url?slots=3" slots anything
redmutex --url "$url?fence=no&announce=no" run plain -c 'echo "fence: ${REDMUTEX_FENCE:-none}"'
timeouts="$url?host_timeout_seconds=30&expiration_in_seconds=600&connect_timeout_ms=5000&wait_replicas=0"
status "host_timeout_seconds" redmutex --url "$timeouts" run job -c 'test $(redis-cli ttl red_mutex_lock:job) -le 30'
redmutex --url "$timeouts" acquire --detach rig >/dev/null
echo "expiration_in_seconds: $((($(redis-cli ttl red_mutex_lock:rig) + 99) / 100 * 100))"

echo SECRET >password
status "password_file" redmutex --url "$url:6382?password_file=password" run job true
REDMUTEX_URL=redis://app:p%40ss%2F%25@127.0.0.1:6382 status "a user" redmutex run job true
status "a password in --url" redmutex --url redis://:SECRET@127.0.0.1:6382 run job true
REDMUTEX_URL=redis://:wrong@127.0.0.1:6382 status "a wrong password" redmutex run job true
status "a wrong database" redmutex --url $url/99 run job true
status "an unknown parameter" redmutex --url "$url?frobnicate=1" run job true

printf 'sentinel monitor main 127.0.0.1 6380 1\n' >sentinel.conf
redis-server sentinel.conf --sentinel --bind 127.0.0.1 >/dev/null &
await redis-cli -p 26379 ping
stored "Sentinel" redis-sentinel://127.0.0.1/main -p 6380 exists red_mutex_lock:job
