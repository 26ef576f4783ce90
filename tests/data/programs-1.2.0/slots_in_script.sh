#!/bin/bash
# SPDX-License-Identifier: MIT
# jobs.md: setting the slots adds nothing to a script's output.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

{
	redmutex --user slots gpu 2
	redmutex --user run gpu -c 'echo "slot $REDMUTEX_SLOT"'
} | cat
