#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): the options of run, and EXIT STATUS.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

status "success" redmutex run backup -- true
status "the command's status" redmutex run backup -- sh -c 'exit 7'
status "without --" redmutex run backup echo ran
status "-c after the name" redmutex run deploy -c 'echo one && echo two'
status "-c before the name" redmutex run -c 'exit 3' deploy
status "options of flock" redmutex run -x -e --fcntl --nonblock --timeout 1h30m backup true
status "-F" redmutex run -F backup echo replaced
status "a lease" redmutex run -t 4h --renew --grace 2 db true
status "a signal" redmutex run backup sh -c 'kill -TERM $$'
status "not found" redmutex run backup ./missing
status "not executable" redmutex run backup ./service.ini
status "-u" redmutex run -u backup true
status "-F with -o" redmutex run -F -o backup true
status "no command" redmutex run backup
status "a forgotten name" redmutex run make test
status "an option after the name" redmutex run backup -w 5 -- true
status "--socket after the subcommand" redmutex run --socket /tmp/work/nowhere backup true
quiet "help" redmutex help run
quiet "completion" redmutex completion bash
status "unknown subcommand" redmutex frobnicate
status "no daemon" redmutex -s /tmp/work/nowhere run backup true
status "any text is a name" redmutex run 'Bücher / 100%' printenv REDMUTEX_NAME
quiet "ping" redmutex ping
quiet "--version" redmutex --version
quiet "--help" redmutex run --help

hold first run backup
machine upgrade
status "-n" redmutex run -n backup echo twice
status "-n under cron prints" test -n "$(redmutex run -n backup true 2>&1)"
status "-w" redmutex run -w 100ms backup echo twice
redmutex run -w 100ms backup true 2>&1 | tail -n 1
status "-E" redmutex run -n -E 75 backup echo twice
status "-E 0 prints" test -n "$(redmutex run -w 100ms -E 0 backup echo twice 2>&1)"
status "one of two is busy" redmutex run -n a,backup echo twice
status "exists" redmutex exists backup
redmutex ls --names
status "exists, free" redmutex exists a
status "wait -n" redmutex wait -n backup
status "wait --condition, no daemon" redmutex -s /tmp/work/nowhere wait --condition backup
quiet "check" redmutex check backup
quiet "check --max-held" redmutex check --max-held 10ms backup
quiet "check, wrong usage" redmutex check --frobnicate backup
finish first
status "wait" redmutex wait backup

hold reader run -s db
status "shared beside shared" redmutex run -n -s db echo read
status "exclusive beside shared" redmutex run -n db echo twice
finish reader

status "--hold" redmutex run -n --hold 10m nightly echo report
status "during the hold" redmutex run -n --hold 10m nightly echo twice
status "exists during the hold" redmutex exists nightly
quiet "break" redmutex break nightly
status "--hold without a start" redmutex run -n --hold 10m nightly ./missing
status "after that" redmutex run -n nightly true
quiet "break, free" redmutex break nightly
