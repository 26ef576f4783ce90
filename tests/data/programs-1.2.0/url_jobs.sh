#!/bin/bash
# SPDX-License-Identifier: MIT
# url.md: its example, and the subcommands with a URL.
. ./lib.sh

sh start-redis 6379 --requirepass SECRET
export REDMUTEX_URL=redis://:SECRET@127.0.0.1:6379 REDISCLI_AUTH=SECRET

# Another URL gets another daemon, which plays a second host.
elsewhere()
{
	REDMUTEX_URL="$REDMUTEX_URL?command_timeout_ms=5000" redmutex "$@"
}

status "on one host" redmutex run -n --hold 10m nightly -- echo report
status "on the other" elsewhere run -n --hold 10m nightly -- echo twice
hold first run --note release deploy
machine upgrade
status "the cooldown stays" redmutex run -n --hold 10m nightly -- echo twice
redis-cli type red_mutex_lock:deploy
status "a dead host keeps it for a minute" test "$(redis-cli ttl red_mutex_lock:deploy)" -le 60
status "busy" elsewhere run -w 100ms deploy echo twice
elsewhere list --names | sort
elsewhere info --json deploy | pick locked holder note key
quiet "break" elsewhere break nightly
status "after that" elsewhere run -n nightly true
finish first
status "free" elsewhere run -w 60 deploy true

token=$(redmutex acquire --detach rig)
status "a reservation lasts an hour" test "$(redis-cli ttl red_mutex_lock:rig)" -gt 3000
quiet "extend" redmutex extend --ttl 10m rig "$token"
status "released by the other host" elsewhere release rig "$token"
status "exists" elsewhere exists rig

status "nested" redmutex run build redmutex run build echo inner
status "with another URL" redmutex run build env REDMUTEX_URL="$REDMUTEX_URL?command_timeout_ms=5000" redmutex run build echo twice
status "fences grow" test "$(redmutex run db printenv REDMUTEX_FENCE)" -lt "$(elsewhere run db printenv REDMUTEX_FENCE)"
hold reader run --shared db
status "shared beside shared" elsewhere run -n --shared db echo read
status "exclusive beside shared" elsewhere run -n --exclusive db echo twice
finish reader
quiet "status" redmutex status
status "status shows the password" sh -c 'redmutex status --json | grep SECRET'

hold killed run work
kill -KILL "$(cat killed.pid)"
status "after the holder is killed" elsewhere run -w 30 work true
hold orphan run work
machine crash
outcome orphan
status "the key outlives its daemon" redmutex run -n work echo twice
