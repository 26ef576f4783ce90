#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and redmutexd(8): restarts of the daemon, and the user's configuration.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

hold first run build
for n in 1 2; do
	redmutex run build echo "waiter $n" >>ran &
	await has_waiters $n build
done
machine upgrade
machine crash
machine start
status "after a crash of the service" redmutex run -n build echo twice
await has_waiters 2 build
finish first
wait
cat ran

redis-server --port 0 --unixsocket /tmp/work/redis --save '' >/dev/null &
await redis-cli -s redis ping
redis-cli -s redis set lock:deploy another-host >/dev/null
mkdir xdg throwaway
printf '[mutex *]\nurl = unix:///tmp/work/redis\nkey = lock:{name}\n' >xdg/redmutexd.ini
XDG_CONFIG_HOME=/tmp/work/xdg status "held by another host" redmutex --user run -n deploy echo twice
machine stop
status "from cron" env -i PATH="$PATH" redmutex --user run -n deploy echo twice
machine stop
HOME=/tmp/work/throwaway status "with a temporary HOME" redmutex --user run -n deploy echo twice
machine stop
rm xdg/redmutexd.ini
status "the file is missing" redmutex --user run -n deploy echo twice
rm ~/.local/state/redmutexd/uses-redis
status "local locks again" redmutex --user run -n deploy echo local
