#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): NESTED LOCKS.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

status "--user nests" redmutex --user run build redmutex --user run build echo inner
status "through another lock" redmutex --user run build redmutex run cache redmutex run build echo inner
status "after env -i" redmutex --user run build env -i PATH="$PATH" redmutex --user run build echo inner
status "not with -n" redmutex --user run build redmutex run -n build echo twice
status "not with -w 0" redmutex --user run build redmutex run -w 0 build echo twice
status "the service refuses" redmutex run build redmutex run build echo twice
status "a brief wait is busy" redmutex run build redmutex run -w 50ms build echo twice
status "--nested" redmutex run build redmutex run --nested build echo inner
status "exclusive inside shared" redmutex --user run -s db redmutex run db echo twice
status "more slots than the parent" redmutex run pool redmutex run --nested --take 2 pool echo twice
status "a pipeline" redmutex --user run db -c 'redmutex run -s db echo dump | redmutex run -s db cat'
status "its own token, the same fence" redmutex --user run db -c \
	'redmutex run db -c "test \$REDMUTEX_LOCK != $REDMUTEX_LOCK -a \$REDMUTEX_FENCE = $REDMUTEX_FENCE"'
status "its own time limit" redmutex --user run db redmutex run -t 300ms db sleep 600
quiet "acquire nests" redmutex --user run db -c 'redmutex acquire --pid $$ db'
redmutex acquire --pid $$ deploy >/dev/null
status "under the script's lock" redmutex run --nested deploy echo inner

cat >Makefile <<'END'
LOCK := $(if $(shell command -v redmutex 2>/dev/null),redmutex --user run build --)
all: a b c
a b c:
	@$(LOCK) sh -c 'mkdir inside && sleep 0.1 && rmdir inside'
END
status "targets take turns" redmutex --user run build -- make -s -j3

cat >job <<'END'
. ./lib.sh
hold first run build
machine upgrade
status "beside the first" redmutex run -w 300ms build echo twice
finish first
status "after it" redmutex run cache redmutex run build echo inner
nohup redmutex run build sh -c ': >late.up; read -r _ <late' >/dev/null 2>&1 &
await test -e late.up
END
mkfifo late
status "the outer job" redmutex --user run --quiet -o build bash job
status "a nested command outlives it" redmutex --user exists build
echo >late
status "and then the lock is free" redmutex --user wait -w 60 build
