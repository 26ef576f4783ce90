#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): the slots are kept if the home belongs to root, and only ~/.local to the user.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

machine homeless true || exit
machine stop
install -d -o mallory ~mallory/.local
as_account()
{
	machine homeless redmutex --user "$@"
}
quiet "set" as_account slots gpu 4
machine upgrade
status "get" as_account slots gpu
quiet "set another" as_account slots cpu 2
machine stop
status "after a restart" as_account slots gpu
status "the other" as_account slots cpu
