#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and rebooting.md: a drain grants locks until all jobs have finished, also those with local locks.
# shellcheck disable=SC1091
. ./lib.sh

sh start-redis 6379
await redmutex run -n first -- true
hold nightly run nightly
quiet "beside a job" redmutex drain -w 0
status "a new job" redmutex run -w 0.1 report -- echo runs
finish nightly

hold local run local-build
quiet "beside a local job" redmutex drain -w 0
finish local
quiet "after the jobs" redmutex drain
status "a new job" redmutex run -n report -- echo runs
