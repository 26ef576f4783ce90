# SPDX-License-Identifier: MIT
# shellcheck shell=bash
# Helpers for the shell programs of release 1.2.0.

# status LABEL COMMAND...: prints the command's output, and then its exit status
status()
{
	"${@:2}"
	echo "$1: $?"
}

# quiet LABEL COMMAND...: as status(), for a command whose output is text for people
quiet()
{
	"${@:2}" >/dev/null
	echo "$1: $?"
}

await()
{
	until "$@" >/dev/null 2>&1; do sleep 0.02; done
}

# hold ID ARGS...: runs a job with these arguments of `redmutex`, and returns when it has started
hold()
{
	rm -f "$1.up" "$1.down"
	mkfifo "$1.down"
	redmutex "${@:2}" -- sh -c ": >$1.up; read -r _ <$1.down" &
	echo $! >"$1.pid"
	await test -e "$1.up" -o ! -d "/proc/$!"
}

# finish ID: lets that job end, and prints its exit status
finish()
{
	[ ! -e "$1.up" ] || echo >"$1.down"
	outcome "$1"
}

outcome()
{
	status "job $1" wait "$(cat "$1.pid")"
}

# has_waiters N ARGS...: true if `redmutex info` with these arguments shows N waiters
has_waiters()
{
	redmutex info --json "${@:2}" | grep "\"waiters\":$1[,}]"
}

# json COMMAND...: prints the command's JSON, with the type instead of each value that varies
json()
{
	"$@" | python3 -S shape.py
}

# pick MEMBER...: prints these members of each object in the JSON on standard input
pick()
{
	python3 -S -c 'import json, sys
data = json.load(sys.stdin)
for one in data if isinstance(data, list) else [data]:
    print(json.dumps([one.get(name) for name in sys.argv[1:]]))' "$@"
}

# hours_from_now N: prints that hour of the day, as the offset of a period
hours_from_now()
{
	date -d "$1 hours" +%-Hh
}

# hour_in N: prints the hour of the day that it will be in N hours
hour_in()
{
	date -d "$1 hours" +%-H
}
