#!/bin/bash
# SPDX-License-Identifier: MIT
# application.md and url.md: a nightly job on two hosts, its alert, new parameters, and break --force.
. ./lib.sh

sh start-redis 6379
export REDMUTEX_URL='redis://127.0.0.1?pool_size=2'
other=redis://127.0.0.1 # another URL gets another daemon

quiet "no success yet" redmutex check --max-age 26h nightly
status "a failure" redmutex run --once 1h nightly -- sh -c 'exit 3'
quiet "after the failure" redmutex check --max-age 26h nightly
hold first run --once 1h nightly
machine upgrade
redmutex --url $other run --once 1h nightly -- echo twice &
await has_waiters 1 --url $other nightly
finish first
status "the other host" wait $!
status "a later try" redmutex --url $other run -n --once 1h nightly -- echo twice
redmutex --url $other info --json nightly | pick locked 'done'
status "the mark lasts" test "$(redis-cli ttl red_mutex_lock:nightly)" -gt 3000
status "the alert clears" await redmutex --url $other check --max-age 26h nightly
quiet "without a history" redmutex --url "$other?shared_history=no" check --max-age 26h nightly

status "status 0 after a loss" redmutex run --once 1h lost -- sh -c 'redis-cli del red_mutex_lock:lost >/dev/null'
quiet "it does not count" redmutex check --max-age 26h lost
status "the next caller" redmutex run --once 1h lost -- echo runs

status "a refused pair" redmutex run -n a,nightly -- echo both
redmutex log --json a

redis-cli set red_mutex_lock:foreign '{"owner": 17}' ex 600
redis-cli set red_mutex_lock:data '{"name": "alice"}'
quiet "check of a lock in JSON" redmutex check foreign
for name in foreign data; do
	redmutex break --force $name >/dev/null
	echo "$name after break --force: $(redis-cli exists red_mutex_lock:$name)"
done

printf 'bind 127.0.0.1\nport 26379\nrequirepass sesame\nsentinel monitor main 127.0.0.1 6379 1\n' >sentinel.conf
redis-server sentinel.conf --sentinel >/dev/null &
await redis-cli -p 26379 ping
REDMUTEX_URL='redis-sentinel://127.0.0.1:26379/main?sentinel_password=sesame'
status "sentinel_password" redmutex run b -- echo runs
