#!/bin/bash
# SPDX-License-Identifier: MIT
# NEWS.md: for a lock of `acquire --pid`, another host's JSON has the script as `owner`, and the command as `pid`.

# show ARGS...: runs the command on the other host
show()
{
	redmutex --url redis://127.0.0.1 "$@" | python3 -S -c 'import json, sys
data = json.load(sys.stdin)
for lock in data if isinstance(data, list) else [data]:
    print(lock["name"], lock["owner"] == f"pid:{sys.argv[1]}", lock["pid"] == int(sys.argv[2]))' $$ "$command"
}

sh start-redis 6379
redmutex acquire --pid $$ deploy >token &
command=$!
wait "$command"
echo "acquire: $?"
show info --json deploy
machine upgrade
show list --all-hosts --json deploy
redmutex release deploy "$(cat token)"
echo "release: $?"
