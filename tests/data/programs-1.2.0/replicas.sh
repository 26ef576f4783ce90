#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutexd.ini(5) and monitoring.md: wait_replicas, and how many replicas confirm each lock.
# shellcheck disable=SC1091
. ./lib.sh

machine stop
sh start-redis 6379 --repl-diskless-sync-delay 0
sh start-redis 6380 --replicaof 127.0.0.1 6379
await sh -c 'printf "set ready 1\nwait 1 100\n" | redis-cli | grep -x 1'
machine start

for name in one auto; do
	status "$name" redmutex run -w 30 $name -- redis-cli -p 6380 exists $name
done
status "off" redmutex run -w 30 off -- true
machine upgrade
status "auto" redmutex run -w 30 auto -- redis-cli -p 6380 exists auto
redmutex status --json | python3 -S -c 'import json, sys
for section in json.load(sys.stdin)["sections"]:
    if section["name"] == "auto":
        print(section["name"], section["wait_replicas"])'
status "the metric" sh -c "redmutex stats | grep -q '^redmutexd_store_wait_replicas.* 1$'"
