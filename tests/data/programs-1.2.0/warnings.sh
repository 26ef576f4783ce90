#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutexd.ini(5): the settings that accept a risk. redmutex(1): two spellings of a letter are two locks.
. ./lib.sh

# restart_with SETTING
restart_with()
{
	machine stop
	printf '%s\n' '[redmutexd]' "socket = $REDMUTEX_SOCKET" '[mutex *]' 'url = redis://127.0.0.1' "$1" >service.ini
	machine start
	redmutex run connected -- true
}

warns_of()
{
	redmutex status --json | pick warnings | grep -q "$1"
}

hold composed run $'caf\xc3\xa9'
status "the other spelling" redmutex run -n $'cafe\xcc\x81' -- echo runs
finish composed

sh start-redis 6379
restart_with ''
machine upgrade
status "no setting" warns_of host_timeout_seconds
for setting in 'host_timeout_seconds = 60' 'expiration_in_seconds = 3600'; do
	restart_with "$setting"
	status "$setting" warns_of host_timeout_seconds
done
