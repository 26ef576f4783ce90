#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): nested commands in a job that runs while the programs are updated.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

cat >job <<'END'
. ./lib.sh
hold first run --nested build
machine upgrade
status "beside the first" redmutex run --nested -w 300ms build echo twice
redmutex run --nested build sh -c 'test -e first.done && echo after || echo beside' &
sleep 0.3
touch first.done
finish first >finished
wait
cat finished
END
status "the outer job" redmutex run build bash job
