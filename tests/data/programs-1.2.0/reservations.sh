#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and jobs.md: acquire, extend and release.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

lock=$(redmutex acquire --pid $$ deploy) || exit
redmutex --user acquire --detach --take all -t 4h --note 'benchmarks until six' rig >rig.lock
machine upgrade
status "held by the script" redmutex run -n deploy true
echo "$lock" | status "release from standard input" redmutex release deploy -
status "release again" redmutex release deploy "$lock"
status "extend after the release" redmutex extend deploy "$lock"
status "reserved" redmutex --user run -n rig true
quiet "extend" redmutex --user extend -t 1h rig - <rig.lock
status "release" redmutex --user release rig - <rig.lock
status "free again" redmutex --user run -n rig true
status "neither --pid nor --detach" redmutex acquire deploy
sh -c 'redmutex acquire --pid $$ step >/dev/null; true'
status "the lock ends with its process" redmutex run -w 60 step true
redmutex acquire --detach -t 100ms brief >/dev/null
status "the lease ends" redmutex run -w 60 brief true
redmutex acquire --detach full >/dev/full
echo "the output cannot be written: $?"
status "and the lock was released" redmutex exists full
