#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): only run takes a list, so a comma is part of the name elsewhere.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

lock=$(redmutex acquire --detach 'Smith, John')
echo "acquire: $?"
status "exists" redmutex exists 'Smith, John'
status "exists, escaped" redmutex exists 'Smith\, John'
status "run" redmutex run -n 'Smith\, John' true
redmutex info --json 'Smith, John' | grep -o '"name":"[^"]*"'
redmutex list --json 'Smith, *' | grep -o '"name":"[^"]*"'
status "wait" redmutex wait -n 'Smith, John'
quiet "extend" redmutex extend 'Smith, John' "$lock"
status "release" redmutex release 'Smith, John' "$lock"
