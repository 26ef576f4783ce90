#!/bin/bash
# SPDX-License-Identifier: MIT
# A history that this release has written.
. ./lib.sh

machine stop
install -m 600 saved.history service.state.history
machine start
redmutex log --json | pick start_ms name pid result status note command directory
