#!/bin/bash
# SPDX-License-Identifier: MIT
# README.md, jobs.md and redmutexd(8): the user's daemon.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

quiet "status" redmutex --user status
quiet "start" redmutex --user start
quiet "status" redmutex --user status
redmutex --user slots gpu 2 >/dev/null
hold first --user run gpu
machine upgrade
status "slots" redmutex --user slots gpu
redmutex --user run gpu -c 'echo "device $((${REDMUTEX_SLOT:-1} - 1))"'
hold second --user run gpu
status "both are taken" redmutex --user run -n gpu true
status "from cron" env -i PATH="$PATH" redmutex --user run -n gpu true
REDMUTEX_SOCKET=user status "by the variable" redmutex run -n gpu true
quiet "list" redmutex --user list
quiet "stop while locks are held" redmutex --user stop
quiet "queue" redmutex --user queue gpu
machine crash
status "after a crash" redmutex --user run -n gpu true
status "the number is kept" redmutex --user slots gpu
finish first
finish second
quiet "stop" redmutex --user stop

mkdir -p ~/.config
printf '[mutex fixed]\nurl = local:\nslots = 3\n' >~/.config/redmutexd.ini
status "a new configuration" redmutex --user slots fixed
status "the configuration wins" redmutex --user slots fixed 4
status "no such mutex" redmutex --user run other true
status "redmutexd -t" redmutexd --user -t
printf '[mutex a]\nurl = nonsense\n' >bad.ini
status "redmutexd -t, an error" redmutexd -t -c bad.ini
