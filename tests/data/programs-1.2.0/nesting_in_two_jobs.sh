#!/bin/bash
# SPDX-License-Identifier: MIT
# jobs.md: a job that runs across an update takes its own lock again, inside another one.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

cat >job <<'END'
. ./lib.sh
[ $# = 1 ] || exec redmutex run lint bash job inner
machine upgrade
status "lint, cache, build" redmutex run cache redmutex run -w 10 build echo inner
status "lint, cache, lint" redmutex run cache redmutex run -w 10 lint echo inner
status "twice" redmutex run -w 10 build redmutex run -w 10 build echo inner
END
status "the outer job" redmutex --user run build bash job
