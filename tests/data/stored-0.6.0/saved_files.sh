#!/bin/bash
# SPDX-License-Identifier: MIT
# A history and saved slots that this release has written. The daemon was killed during four jobs.
. ./lib.sh

redmutex --user slots gpu 2
machine stop
install -m 600 saved.history service.state.history
cp saved.slots ~/.local/state/redmutexd/*.slots
machine start
await sh -c 'test "$(redmutex log --json | grep -o unknown | wc -l)" = 4'
redmutex log --json | pick start_ms name pid slot_list result status note command directory | sort
redmutex log --json --since 2037-01-01
redmutex --user slots gpu
redmutex --user slots 'Bücher / 100%'
