# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Holders at a stop of the service and at a shutdown, with rivals on a second host. Each lock is named SITUATION-CLIENT.
# Sourced by tests/support/systemd-nspawn.sh.

# shellcheck source=tests/systemd/hosts.sh
. "$tests/systemd/hosts.sh"

cp "$tests"/systemd/holder.{c,py} "$root/opt"
inside cc -o /opt/holder /opt/holder.c -I"$prefix/include" -L"$prefix/lib" -Wl,-rpath,"$prefix/lib" -lredmutex
# Like a program that completes its work first, a holder ignores SIGTERM.
cat >"$root/usr/bin/hold" <<'END'
#!/bin/sh
trap '' TERM HUP
case $1 in
*-python | *-plain) python3 /opt/holder.py "${1##*-}" "$1" ;;
*-simple | *-full) /opt/holder "${1##*-}" "$1" ;;
*-run) redmutex run --grace 1m "$1" -- env --ignore-signal=TERM work "$1" ;;
esac 2>"/srv/shared/$1.errors"
echo $? >"/srv/shared/$1.status"
END
chmod 755 "$root/usr/bin/hold"

# This unit creates a file when the shutdown has passed the daemon.
cat >"$root/etc/systemd/system/witness.service" <<'END'
[Unit]
Before=redmutexd.service
[Service]
RemainAfterExit=yes
ExecStop=touch /srv/shared/daemon.gone
END

# begin_units NAME...: holders in units without After=
begin_units()
{
	local name

	for name; do
		inside systemd-run --quiet --collect --unit="$name" hold "$name"
	done
	await "the holders begin" has_files runs "$@"
}

begin_shutdown()
{
	rm -f "$shared/daemon.gone"
	inside systemctl start witness.service
	inside systemctl poweroff
}

has_been_signalled()
{
	[ "$(property SubState)" = stop-sigterm ]
}

# are_free NAME...
are_free()
{
	[ "$(shared_cli exists "$@")" = 0 ]
}

# is_kept NAME SECONDS: its key stays, for that long at most
is_kept()
{
	local left_ms

	left_ms=$(shared_cli pttl "$1")
	((left_ms > 0 && left_ms <= $2 * 1000)) || fail "$1 is kept for $left_ms ms, instead of up to $2 s"
}

# has_record NAME TEXT
has_record()
{
	[ "$(xargs <"$shared/$1.runs")" = "$2" ]
}

# ---------------------------------------------------------------------- a stop
names=(stop-{python,simple,full})
begin_units "${names[@]}"
for name in "${names[@]}"; do
	inside systemctl stop redmutexd.service 2>/dev/null
	[ "$(property Result)" = success ] || fail "the stop has ended with $(property Result)"
	on_other_host inside "$redmutex" run -n "$name" -- true 2>/dev/null && fail "$name has a second holder"
	is_state redmutexd.service inactive || fail "a holder at work has started the service"
	finish "$name"
	await "$name ends" has_files status "$name"
	are_free "$name" || fail "$name is not free after its release"
	[ "$(cat "$shared/$name".{status,errors})" = 0 ] || fail "$name: $(cat "$shared/$name".{status,errors})"
done
ok "stop: a holder keeps its lock, and its release starts the service"

names=(closed-{python,simple,full})
begin_units "${names[@]}"
inside systemctl stop redmutexd.socket redmutexd.service
finish "${names[@]}"
await "the holders end without a socket" has_files status "${names[@]}"
for name in "${names[@]}"; do
	is_kept "$name" 3605
	grep -q 'lease' "$shared/$name.errors" || fail "$name does not say that its lock stays: $(cat "$shared/$name.errors")"
done
inside systemctl start redmutexd.service
await "the next daemon frees the locks" are_free "${names[@]}"
ok "stop of the socket too: the release says that the lock stays, and the next daemon frees it"

# ---------------------------------------------------------------------- a shutdown
names=(quick-{python,simple,full,plain,run})
begin_units "${names[@]}"
begin_shutdown
await "the daemon is told to stop" has_been_signalled
sleep 1
for name in "${names[@]}"; do
	is_kept "$name" 305
done
finish "${names[@]}"
await_power_off 0
are_free "${names[@]}" || fail "the shutdown has left locks: $(shared_cli keys 'quick-*' | xargs)"
boot
ok "shutdown: holders that end within 5 s leave no lock"

# The socket still listens then, but starts no daemon.
names=(slow-{python,simple,full})
begin_units "${names[@]}"
begin_shutdown
await "the daemon exits" has_files gone daemon
began=$SECONDS
finish "${names[@]}"
await "the slow units end" has_files status "${names[@]}"
((SECONDS - began < 5)) || fail "the units have waited $((SECONDS - began)) s for a daemon"
await_power_off 0
boot
await "the boot frees the locks" are_free "${names[@]}"
ok "shutdown: units without After= that outlive the daemon end promptly"

# cron.service leaves its jobs running, until systemd signals all remaining processes.
names=(cron-{python,simple,full,plain})
{
	echo "PATH=/usr/local/bin:/usr/bin:/bin"
	printf '@reboot hold %s\n' "${names[@]}" cron-run
} | inside crontab -
inside rm /run/crond.reboot
inside systemctl restart cron.service
await "cron's jobs begin" has_files runs "${names[@]}" cron-run
inside crontab -r
for name in "${names[@]}" cron-run; do
	on_other_host inside systemd-run --quiet --collect "$redmutex" run "$name" -- work "$name"
done
begin_shutdown
await "the daemon exits" has_files gone daemon
await "the other host takes over from run" has_record cron-run "began on one began on two"
# A key outlasts a renewed lease by 5 s, in which its holder can stop.
is_kept cron-python 65
is_kept cron-simple 65
is_kept cron-full 305
is_kept cron-plain 305
for name in "${names[@]}"; do
	has_record "$name" "began on one" || fail "$name: $(xargs <"$shared/$name.runs")"
done
finish "${names[@]}" cron-run
await_power_off 0
boot
for name in "${names[@]}"; do
	await "the other host gets $name after the boot" has_record "$name" "began on one finished began on two finished"
done
ok "shutdown: cron's jobs outlive the daemon without an overlap, and the boot frees their locks"

# ---------------------------------------------------------------------- a tunnel to Redis
# It has the ordering of wireguard-tools' unit. The tunnel `hung` never comes up, as with a peer whose name is unknown.
cat >"$root/etc/systemd/system/wg-quick@.service" <<'END'
[Unit]
After=network-online.target nss-lookup.target
Wants=network-online.target nss-lookup.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c '[ %i != hung ] || exec sleep infinity'
ExecStart=setsid -f socat UNIX-LISTEN:/run/tunnel.sock,fork,mode=777 UNIX-CONNECT:/srv/shared/redis.sock
END
inside systemctl mask --quiet systemd-networkd-wait-online.service # the container has no network to wait for
inside systemctl start wg-quick@wg0.service
inside systemd-run --quiet --property=After=redmutexd.service --property='ExecStop=sleep 2' \
	"$redmutex" run tunnel -- work tunnel
await "the job behind the tunnel begins" has_files runs tunnel
inside systemctl poweroff
await_power_off 0
are_free tunnel || fail "the tunnel has gone before the daemon"
boot
ok "shutdown: a tunnel of wg-quick outlasts the daemon"

inside systemctl start --no-block wg-quick@hung.service
await "the tunnel hangs" is_state wg-quick@hung.service activating
inside timeout 20 systemctl restart redmutexd.service || fail "the daemon waits for a tunnel"
inside systemctl stop wg-quick@hung.service
ok "a tunnel that does not come up does not delay the daemon"
