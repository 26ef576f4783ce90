#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): PROCESSES AND SIGNALS.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

mkfifo work
status "background work" redmutex run --quiet build -c 'read -r _ <work &'
status "keeps the lock" redmutex exists build
echo >work
status "until it ends" redmutex wait -w 60 build
status "-o" redmutex run -o build -c 'sleep 600 &'
status "releases at once" redmutex exists build
status "a service" redmutex run --quiet build -c 'setsid -f sh -c ": >up; exec sleep 600"; until [ -e up ]; do sleep 0.02; done'
status "is not waited for" redmutex wait -w 60 build
redmutex run --children build -c 'setsid -f sh -c "sleep 0.2; echo service"'
echo "--children has waited"

hold broken run a
hold ignoring run --on-lost=ignore b
hold terminated run c
hold killed run d
hold stopped run e
machine upgrade
redmutex break a >/dev/null
outcome broken
redmutex break b >/dev/null
finish ignoring
kill -TERM "$(cat terminated.pid)"
outcome terminated
kill -KILL "$(cat killed.pid)"
outcome killed
status "free after kill -9" redmutex wait -w 60 d
status "the lease runs out" redmutex run -t 300ms gpu sleep 600
machine stop
outcome stopped
