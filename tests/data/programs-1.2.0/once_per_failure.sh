#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): a failed job with --once-per keeps its lock until its other processes have exited.
# shellcheck disable=SC1091
. ./lib.sh

export TZ=UTC
daily=day+$(hours_from_now 12)

mkfifo go
redmutex run --once-per "$daily" nightly -- sh -c '(read -r _ <go; echo "the last step") & : >up; exit 3' &
job=$!
await test -e up
machine upgrade
redmutex run --once-per "$daily" nightly -- echo "the next try" >next &
next=$!
await has_waiters 1 nightly
cat next
echo >go
status "the failed job" wait $job
wait $next
cat next

status "a server" redmutex run --once-per "$daily" server -- sh -c 'setsid -f sleep 600 >/dev/null 2>&1; exit 3'
status "with -o" redmutex run -o --once-per "$daily" server -- sh -c 'sleep 600 >/dev/null 2>&1 & exit 3'
await sh -c '[ "$(pgrep --count --exact --full "sleep 600")" = 2 ]'
status "both are spared" redmutex run -n --once-per "$daily" server -- true
