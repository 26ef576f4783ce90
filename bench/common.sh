# shellcheck shell=bash
# SPDX-License-Identifier: MIT
#
# For the scripts of this directory, which source it when they are about to begin: a directory, $work, and
# processes, $pids, that end with the script.

work=$(mktemp -d /tmp/redmutex-bench.XXXXXX)
pids=()
cleanup()
{
	[ ${#pids[@]} = 0 ] || kill "${pids[@]}" 2>/dev/null || true
	wait
	rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# is_listening SOCKET: its file appears earlier, at bind(2). The flag is the kernel's __SO_ACCEPTCON.
is_listening()
{
	grep -q " 00010000 .* $1\$" /proc/net/unix
}

# wait_for SOCKET: until it accepts connections
wait_for()
{
	for _ in {1..5000}; do
		! is_listening "$1" || return 0
		sleep 0.002
	done
	die "nothing listens on $1: $(cat "$work"/*.log)"
}

# start_redis SOCKET [WRAPPER...]: its pid is $redis_pid
start_redis()
{
	"${@:2}" redis-server --bind 127.0.0.1 --port "${redis_port:-0}" --unixsocket "$1" --save '' \
		--appendonly no --dir "$work" --maxclients 2000 --logfile "$1.log" >/dev/null &
	redis_pid=$!
	pids+=("$redis_pid")
	wait_for "$1"
}

# start_tcp_redis SOCKET: it also listens on $redis_port of 127.0.0.1
start_tcp_redis()
{
	redis_port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
	start_redis "$1"
}

# median: of the numbers on standard input
median()
{
	sort -g | awk '{ v[NR] = $1 } END { print NR % 2 ? v[(NR + 1) / 2] : (v[NR / 2] + v[NR / 2 + 1]) / 2 }'
}

# median_of FILE COLUMN
median_of()
{
	awk -v column="$2" '{ print $column }' "$1" | median
}
