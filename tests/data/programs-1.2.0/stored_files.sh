#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutexd(8): the next daemon reads the state file, the proofs, the history and the saved slots.
. ./lib.sh

redmutex --user slots gpu 3
redmutex --user run gpu sh -c 'exit 4'
reservation=$(redmutex --user acquire --detach --take 2 gpu)
redmutex run --hold 10m nightly sh -c 'exit 3'
token=$(redmutex acquire --detach --ttl 4h --note 'until six' 'Bücher / 100%')
redmutex acquire --pid $$ deploy >/dev/null
hold both run --take 2 pool
hold reader run --shared db
hold inner run build redmutex run --nested build

machine crash
machine upgrade
machine start

for name in nightly 'Bücher / 100%' deploy pool db build; do
	status "$name" redmutex run -n "$name" echo twice
done
redmutex info --json 'Bücher / 100%' | pick note owner
redmutex info --json build | pick children
status "another reader" redmutex run -n --shared db true
status "release" redmutex release 'Bücher / 100%' "$token"
for job in both reader inner; do finish $job; done
status "afterwards" redmutex run -w 60 build,db,pool true
redmutex log --json nightly | pick result status command
redmutex --user info --json gpu | pick slots taken
redmutex --user log --json gpu | pick result status
status "release" redmutex --user release gpu "$reservation"
