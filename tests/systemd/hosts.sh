# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Two hosts with one Redis, which runs outside both and so outlives their shutdowns. Sourced by the parts that need them.

shared_cli()
{
	redis-cli -s "$shared/redis.sock" "$@"
}

# on_other_host COMMAND...
on_other_host()
{
	local status=0

	switch_host
	"$@" || status=$?
	switch_host
	return "$status"
}

# has_files SUFFIX NAME...: in the shared directory
has_files()
{
	local suffix=$1 name
	shift

	for name; do
		[ -e "$shared/$name.$suffix" ] || return
	done
}

# finish NAME...: lets the work under these locks end
finish()
{
	local name

	for name; do
		touch "$shared/$name.finish"
	done
}

start_shared_redis()
{
	redis-server --port 0 --unixsocket "$shared/redis.sock" --unixsocketperm 777 --save '' --dir "$shared" >/dev/null &
	shared_redis=$!
	await "the shared Redis" test -S "$shared/redis.sock"
}

add_second_host()
{
	local first_root=$root

	command -v redis-server >/dev/null || skip "redis-server is not installed"
	start_shared_redis

	cat >"$root$conf" <<-'END'
		[defaults]
		url = unix:///srv/shared/redis.sock
		key = {name}
		host_timeout_seconds = 60
		[mutex *]
		[mutex tunnel]
		url = unix:///run/tunnel.sock
	END
	install "$tests/systemd/work.sh" "$root/usr/bin/work"
	[[ $redmutex == /usr?(/local)/bin/redmutex ]] || ln -sf "$redmutex" "$root/usr/local/bin"
	echo '127.0.0.1 localhost one two' >"$root/etc/hosts"
	inside systemctl enable --quiet cron.service redmutexd.service
	inside systemctl poweroff
	await_power_off 0

	switch_host
	root=$(mktemp -d "$cache/root.XXXXXX")
	cp -a "$first_root/." "$root"
	rm -rf "$root/var/lib/redmutexd"
	# Without an ID, systemd would take this for a first boot, and enable the units that other parts have left.
	tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
	boot
	switch_host
	boot
}

[ -n "$shared_redis" ] || add_second_host
