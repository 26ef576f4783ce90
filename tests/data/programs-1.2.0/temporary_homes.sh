#!/bin/bash
# SPDX-License-Identifier: MIT
# Tests that each have a HOME with a configuration, and stop the user's daemon at their end.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

# in_home N CONFIGURATION ARGS...
in_home()
{
	mkdir -p "home$1/.config"
	printf '[mutex *]\n%b\n' "$2" >"home$1/.config/redmutexd.ini"
	HOME=/tmp/work/home$1 status "test $1" redmutex --user "${@:3}"
	machine stop
}
in_home 1 'url = local:\nslots = 2' slots gpu
in_home 2 'url = local:\nslots = 3' slots gpu
status "the user's own command" redmutex --user slots gpu
machine stop

redis-server --port 0 --unixsocket /tmp/work/redis --save '' >/dev/null &
await redis-cli -s redis ping
in_home 3 'url = unix:///tmp/work/redis' run -w 60 gpu true
in_home 4 'url = unix:///tmp/work/redis\nslots = 4' slots gpu
redis-cli -s redis shutdown
status "after a test with Redis" redmutex --user run -n gpu true
rm -r home?
machine stop
status "after its cleanup" redmutex --user run -n gpu true
