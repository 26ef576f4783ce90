#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): a lock may have the name of a program.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

echo text >a
status "install" redmutex run sync install -m 644 a b
status "test" redmutex run sync test -e b
status "test, false" redmutex run sync test a = b
status "with --" redmutex run sync -- test a
