#!/bin/bash
# SPDX-License-Identifier: MIT
# An armed fence counter that this release has written, on a server whose clock was far ahead.

sh start-redis 6379
redis-cli set '{red_mutex_lock:saved}:fence' "$(cat saved.counter)" ex 600
redmutex --url redis://127.0.0.1 run saved -- printenv REDMUTEX_FENCE
