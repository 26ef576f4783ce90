#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): a service account, whose home belongs to root, keeps its slots.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

machine homeless true || exit
machine stop
as_account()
{
	machine homeless redmutex --user "$@"
}
quiet "ping" as_account ping
machine upgrade
quiet "set" as_account slots gpu 4
machine stop
status "after a restart" as_account slots gpu
