#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutexd --user reads XDG_CONFIG_HOME, and ignores the file in ~/.config.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

redis-server --port 0 --unixsocket /tmp/work/redis --save '' >/dev/null &
await redis-cli -s redis ping
redis-cli -s redis set lock:deploy another-host >/dev/null
export XDG_CONFIG_HOME=/tmp/work/xdg
mkdir -p xdg ~/.config
printf '[mutex *]\nurl = local:\n' >~/.config/redmutexd.ini
printf '[mutex *]\nurl = unix:///tmp/work/redis\nkey = lock:{name}\n' >xdg/redmutexd.ini
cp "$(command -v redmutex)" earlier-redmutex
status "held by another host" redmutex --user run -n deploy echo twice
machine upgrade
status "for the earlier command" ./earlier-redmutex --user run -n deploy echo twice
status "for the current one" redmutex --user run -n deploy echo twice
machine stop
status "after a restart" ./earlier-redmutex --user run -n deploy echo twice
