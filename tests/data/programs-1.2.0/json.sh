#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): --json.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

redmutex info --json db
hold first run --note testing build
redmutex run --priority 5 build true &
await has_waiters 1 build
hold second run pool
machine upgrade
json redmutex info --json build
json redmutex queue --json build
json redmutex queue --json
json redmutex info --json pool
json redmutex list --json 'bui*'
json redmutex list --json pool
redmutex top --json -d 100ms | python3 -S -c 'import json, sys
top = json.load(sys.stdin)
print(json.dumps({**{name: type(top[name]) is list for name in top}, "first": top["top"][0]["name"]}))'
json redmutex exists --json build
json redmutex exists --json db
finish first
finish second
redmutex acquire --json --detach --note demo rig >rig.json
json cat rig.json
lock=$(sed -E 's/.*"lock":"([^"]*)".*/\1/' rig.json)
json redmutex info --json rig
json redmutex extend --json -t 1h rig "$lock"
json redmutex release --json rig "$lock"
redmutex run --hold 1m nightly true
json redmutex info --json nightly
json redmutex break --json nightly
json redmutex log --json -n 1 nightly
json redmutex ping --json
redmutex stats --json | python3 -S -c 'import json, sys
print(json.dumps(dict.fromkeys(sorted({name.partition("{")[0] for name in json.load(sys.stdin)}), True)))'
