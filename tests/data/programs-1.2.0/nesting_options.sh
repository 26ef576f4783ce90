#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and jobs.md: nested commands.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

status "--user nests" redmutex --user run build redmutex --user run build echo inner
status "through another lock" redmutex --user run build redmutex run cache redmutex run build echo inner
status "not with -n" redmutex --user run build redmutex run -n build echo twice
status "the service refuses" redmutex run build redmutex run build echo twice
status "--nested" redmutex run build redmutex run --nested build echo inner
status "--nested alone" redmutex run --nested build echo outer
status "the inner status" redmutex run build redmutex run --nested build sh -c 'exit 9'
status "the slot is inherited" redmutex run pool redmutex run --nested pool printenv REDMUTEX_SLOT
status "shared in a pipeline" redmutex --user run -s db -c 'redmutex run -s db echo dump | redmutex run -s db cat'
redmutex acquire --pid $$ deploy >/dev/null
status "under the script's lock" redmutex run --nested deploy echo inner

cat >Makefile <<'END'
all: a b c
a b c:
	@redmutex --user run build -- sh -c 'mkdir inside && sleep 0.1 && rmdir inside'
END
status "targets take turns" redmutex --user run build -- make -s -j3
