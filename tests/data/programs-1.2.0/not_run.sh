#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and monitoring.md: log lists a run that gave up, but not in the shared history.
# shellcheck disable=SC1091
. ./lib.sh

sh start-redis 6379
status "a run" redmutex run --hold 1h local-nightly -- true
status "a try" redmutex run -n local-nightly -- echo runs
machine upgrade
status "a short wait" redmutex run -w 0.1 local-nightly -- echo runs
redmutex log --json local-nightly | pick result status tries
json redmutex log --json -n 1 local-nightly | pick name result first_ms start_ms
redmutex info --json local-nightly | python3 -S -c 'import json, sys
print("the last job:", json.load(sys.stdin)["last_job"]["status"])'

status "with a URL" redmutex --url redis://127.0.0.1 run --hold 1h report -- true
status "a try with a URL" redmutex --url redis://127.0.0.1 run -n report -- echo runs
redmutex --url redis://127.0.0.1 log --json report | pick result
