#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1): check warns on a drained host.
# shellcheck disable=SC1091
. ./lib.sh

sh start-redis 6379
await redmutex run -n first -- true
quiet "drain" redmutex drain
quiet "check" redmutex check nightly
