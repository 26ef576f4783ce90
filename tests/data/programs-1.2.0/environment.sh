#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): ENVIRONMENT.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

show='echo "name=$REDMUTEX_NAME slot=${REDMUTEX_SLOT-unset} socket=${REDMUTEX_SOCKET-unset}"'
redmutex run build -c "$show"
redmutex run pool -c "$show"
redmutex run 'pool,b\,c,a' -c "$show"
redmutex --user run build -c "$show"
env -u REDMUTEX_SOCKET redmutex -s /tmp/work/service.sock run build -c "$show"
redmutex run b,a -c 'echo "$REDMUTEX_LOCK" | sed -E "s/[^,]{44}/TOKEN/g"; echo "$REDMUTEX_FENCE" | sed -E "s/[0-9]+/N/g"'
SHELL=/bin/bash redmutex run build -c 'echo "${BASH_VERSION:+bash}"'
status "the token is the default of extend" redmutex run build -c 'redmutex extend -t 2h build >/dev/null'
echo input | redmutex run build cat
redmutex run pool redmutex run my-db -c 'echo "$REDMUTEX_SLOT $REDMUTEX_SLOT_pool"; test "$REDMUTEX_FENCE_my_db" = "$REDMUTEX_FENCE"'
echo "named variables: $?"
redmutex run "a b" redmutex run c printenv REDMUTEX_HELD | grep -oE "[^ ]{44}:[^ ]+" | cut -d: -f2

before=$(redmutex run build printenv REDMUTEX_FENCE)
hold first run pool
machine upgrade
redmutex run pool -c "$show"
finish first
status "fences grow" test "$(redmutex run build printenv REDMUTEX_FENCE)" -gt "$before"
