#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): on a drained host, a command that gives up exits with 75, regardless of -E.
# shellcheck disable=SC1091
. ./lib.sh

sh start-redis 6379
await redmutex run -n first -- true
quiet "drain" redmutex drain
status "a try" redmutex run -n nightly -- echo runs
status "a try with -E" redmutex run -n -E 0 nightly -- echo runs
status "a short wait" redmutex run -w 0.1 nightly -- echo runs
