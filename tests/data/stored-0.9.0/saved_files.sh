#!/bin/bash
# SPDX-License-Identifier: MIT
# A mark with a period that this release has written.

sh start-redis 6379
redis-cli set red_mutex_lock:saved "$(cat saved.mark)" ex 600
socket=$(echo redis://127.0.0.1 | redmutex url-socket | sed -n 's/^socket //p')
python3 -S - "$socket" <<'END'
import socket, sys

connection = socket.socket(socket.AF_UNIX)
connection.connect(sys.argv[1])
stream = connection.makefile("rw")
for option in (" period=17986860000086400", " period=17987724000086400", ""):
    print(f"ACQUIRE saved once=600000{option}", file=stream, flush=True)
    print(stream.readline().split()[1])
END
