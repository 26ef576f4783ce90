#!/bin/bash
# SPDX-License-Identifier: MIT
# The histories, last successes, marks and keys that this release has written, as if that was two hours ago.
. ./lib.sh

shift_ms=$((($(date +%s) - 7200 - $(cat saved.time)) * 1000))

# shifted FILE: prints the file, with shift_ms added to each point in time
shifted()
{
	python3 -S -c 'import re, sys
print(re.sub(r"\b\d{13}\b", lambda time: str(int(time[0]) + int(sys.argv[1])), sys.stdin.read()), end="")' "$shift_ms" <"$1"
}

check_ages()
{
	local name

	for name in nightly 'Bücher / 100%' failing; do
		quiet "$name within 3h" redmutex check --max-age 3h "$name"
		quiet "$name within 1h" redmutex check --max-age 1h "$name"
	done
}

machine stop
shifted saved.history | install -m 600 /dev/stdin service.state.history
machine start
redmutex log --json | pick name pid depth slot_list result status failed note command
check_ages

sh start-redis 6379
export REDMUTEX_URL=redis://127.0.0.1
for file in saved.shared-*; do
	shifted "$file" | while read -r member && read -r score; do
		redis-cli zadd $'{red_mutex_lock:\x1f}:'"${file#saved.shared-}" "$score" "$member" >/dev/null
	done
done
redmutex log --json | pick name waited_ms held_ms result status failed host user pid note comm
check_ages

redis-cli set red_mutex_lock:daily "$(cat saved.mark)" ex 600
status "the mark" redmutex run --once 1h daily -- echo twice
redmutex info --json daily | pick locked 'done'

redis-cli set red_mutex_lock:freeze "$(cat saved.reservation)" ex 600
redis-cli set '{red_mutex_lock:freeze}:holder' "$(shifted saved.announcement)" ex 600
redmutex info --json freeze | pick holder owner host user note

# The counter of a lock that was broken while its holder was listening. It is moved ahead of the clock.
counter=$(sed 's/^01/03/' saved.counter)
redis-cli set '{red_mutex_lock:broken}:fence' "$counter" ex 600
status "a higher fence" redmutex run -w 30 broken -- sh -c "test \$((REDMUTEX_FENCE / 1024)) -gt ${counter#0}"
