#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and rebooting.md: a drain withholds locks from its start, and waits only for holders in Redis.
# shellcheck disable=SC1091
. ./lib.sh

sh start-redis 6379
await redmutex run -n first -- true
hold nightly run nightly
quiet "beside a job" redmutex drain -w 0
status "a new job" redmutex run -w 0.1 report -- echo runs
finish nightly

hold local run local-build
quiet "beside a local job" redmutex drain -w 5
finish local
