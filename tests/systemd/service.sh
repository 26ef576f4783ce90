# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Tests the units of the daemon. Sourced by tests/support/systemd-nspawn.sh.

inside systemctl start redmutexd.service || fail "start"
inside "$redmutex" ping >/dev/null || fail "it is started, and does not answer"
[ "$(inside ps -o user= -p "$(property MainPID)")" = redmutex ] || fail "it runs as somebody else"
ok "start: ready when it serves, as its own user"

socket=/run/redmutexd/redmutexd.sock
owner_of_socket()
{
	inside stat -c '%U %G %a' "$socket"
}
[ "$(owner_of_socket)" = "root redmutex 660" ] || fail "the socket is somebody else's: $(owner_of_socket)"
inside "$redmutex" run backup -- /bin/true || fail "a lock"
ok "a lock over the socket of the unit"

inside systemctl stop redmutexd.service 2>/dev/null
is_state redmutexd.service inactive || fail "stop"
[ "$(property Result)" = success ] || fail "it ended with $(property Result)"
has_journal stopping || fail "it did not stop by itself"
ok "stop: in good order"

is_state redmutexd.socket active || inside systemctl start redmutexd.socket
is_state redmutexd.service inactive || fail "the socket alone started the daemon"
inside "$redmutex" ping >/dev/null || fail "no answer over a socket that waits"
is_state redmutexd.service active || fail "the daemon was not activated"
ok "activation: the first client starts it"

# ---------------------------------------------------------------------- restarts
# These come before the faults below, which use up the socket's trigger limit for a minute. The systemd
# of Debian 13 keeps that count over a daemon-reload.
inside systemctl restart redmutexd.socket || fail "the socket can't be restarted"
inside "$redmutex" ping >/dev/null || fail "no answer after a restart of the socket"
is_state redmutexd.socket active || fail "the socket is not active after its restart"
inside systemctl kill --kill-who=main --signal=KILL redmutexd.service
await "the daemon is restarted" is_state redmutexd.service active
inside "$redmutex" ping >/dev/null || fail "no answer after a crash"
ok "restart of the socket, and a crash: clients are served"

# After `newgrp redmutex`, a user's files have the service's group.
inside install -o nobody -g redmutex /dev/null /dev/shm/of-a-user
inside systemctl restart redmutexd.service
inside rm /dev/shm/of-a-user || fail "a restart has deleted a user's shared memory"
ok "a restart leaves the shared memory of the service's group alone"

# ---------------------------------------------------------------------- the configuration
pid=$(property MainPID)
cp "$root$conf" "$root$conf.good"
printf '[mutex new]\nkey = new\n' >>"$root$conf"
inside systemctl reload redmutexd.service || fail "reload"
inside "$redmutex" run new -- /bin/true || fail "the reload was over before it was in force"
printf '[mutex new]\nkey = new\n' >>"$root$conf"
inside systemctl reload redmutexd.service 2>/dev/null && fail "a reload with a fault succeeds"
inside systemctl status --no-pager redmutexd.service | grep -F "[mutex new]: duplicate section" >/dev/null ||
	fail "the fault is not shown"
inside "$redmutex" run new -- /bin/true || fail "a faulty reload changed something"
[ "$(property MainPID)" = "$pid" ] || fail "it was restarted by a reload"
ok "reload: in force when it is over; with a fault it fails, and names that"

starts()
{
	inside journalctl --no-pager -b -o cat -u redmutexd.service | grep -c '^Starting redmutexd.service'
}
for _ in {1..7}; do
	inside systemctl restart redmutexd.service 2>/dev/null && fail "it starts in spite of a fault"
done
before=$(starts)
inside "$redmutex" ping 2>/dev/null && fail "an answer without a daemon"
[ $(($(starts) - before)) -le 10 ] || fail "a client started it $(($(starts) - before)) times"
mv "$root$conf.good" "$root$conf"
inside systemctl restart redmutexd.service || fail "a restart right after the fault was mended"
inside "$redmutex" ping >/dev/null || fail "no answer after the fault was mended"
ok "restart: works at once when the fault is mended"

inside "$daemon" -t -c "$conf" 2>/dev/null || fail "-t refuses the configuration in force"
chmod 600 "$root$conf"
inside "$daemon" -t -c "$conf" 2>/dev/null && fail "-t accepts a file that only root can read"
inside install -m 600 "$conf" /root/draft.ini
inside "$daemon" -t -c /root/draft.ini 2>/dev/null || fail "-t refuses a draft that is not the service's"
chmod 644 "$root$conf"

# drop_in UNIT LINE...: in the place of the last one; without lines, there is none
drop_in()
{
	local directory=$root/etc/systemd/system/$1.d
	shift

	mkdir -p "$directory"
	printf '%s\n' "$@" >"$directory/test.conf"
	inside systemctl daemon-reload
}
# with_password FILE: the configuration gets a mutex that needs the file
with_password()
{
	cp "$root$conf.good" "$root$conf"
	printf '[mutex locked]\nkey = locked\nurl = redis://127.0.0.1:6379\npassword_file = %s\n' "$1" >>"$root$conf"
}
cp "$root$conf" "$root$conf.good"
echo secret >"$root/home/password"
with_password /home/password
inside "$daemon" -t 2>/dev/null && fail "-t accepts a password that ProtectHome= hides"
inside install -m 640 -g adm /home/password /etc/password
with_password /etc/password
inside "$daemon" -t 2>/dev/null && fail "-t accepts a password that only root can read"
drop_in redmutexd.service '[Service]' SupplementaryGroups=adm
inside "$daemon" -t 2>/dev/null || fail "-t does not have the groups of the service"
drop_in redmutexd.service
ok "-t reads the configuration as the service does"

mkdir "$root/srv/disk"
with_password /srv/disk/password
inside redis-cli config set requirepass secret >/dev/null
inside systemctl restart redmutexd.service || fail "a password on a late disk keeps the daemon down"
inside "$redmutex" run backup -- /bin/true || fail "a password on a late disk costs other mutexes"
inside "$redmutex" run -n locked -- /bin/true 2>/dev/null && fail "a lock without its password"
inside mount -t tmpfs none /srv/disk
inside cp /home/password /srv/disk
await "a lock when the disk is there" inside "$redmutex" run -n locked -- /bin/true 2>/dev/null
inside redis-cli --no-auth-warning -a secret config set requirepass '' >/dev/null
mv "$root$conf.good" "$root$conf"
inside systemctl reload redmutexd.service || fail "reload"
ok "a password on a disk that is mounted late costs its own mutex only, until it is there"

# A drop-in names another configuration, with a password that only systemd can read.
install -m 600 /dev/null "$root/etc/secret"
echo secret >"$root/etc/secret"
cp "$root$conf" "$root/etc/other.ini"
cat >>"$root/etc/other.ini" <<-'END'
	[mutex locked]
	key = locked
	url = redis://127.0.0.1:6379
	password_file = ${CREDENTIALS_DIRECTORY}/redis
END
drop_in redmutexd.service '[Service]' LoadCredential=redis:/etc/secret ExecStart= "ExecStart=$daemon -c /etc/other.ini"
advises_restart()
{
	[[ $(inside "$daemon" -t 2>&1) == *"restart it after adding LoadCredential="* ]]
}
advises_restart || fail "-t does not say that a new credential needs a restart"
inside systemctl restart redmutexd.service || fail "a password from LoadCredential="
inside systemctl reload redmutexd.service || fail "a reload with LoadCredential="
inside "$daemon" -t 2>/dev/null || fail "-t with LoadCredential="
inside "$daemon" --dump-config -c /etc/other.ini &>/dev/null || fail "--dump-config with LoadCredential="
cp "$root/etc/other.ini" "$root/root/draft.ini"
inside "$daemon" -t -c /root/draft.ini 2>/dev/null || fail "-t refuses a draft with a credential"
sed -i 's|}/redis|}/second|' "$root/etc/other.ini"
advises_restart || fail "-t does not say that a second credential needs a restart"
cp "$root/root/draft.ini" "$root/etc/other.ini"
echo changed >"$root/etc/secret"
inside redis-cli config set requirepass changed >/dev/null
inside systemctl restart redmutexd.service
inside "$redmutex" run -w 5 locked -- /bin/true || fail "a restart does not load a changed credential"
inside redis-cli --no-auth-warning -a changed config set requirepass '' >/dev/null
echo nonsense >>"$root/etc/other.ini"
inside "$daemon" -t 2>/dev/null && fail "-t does not read the file of a drop-in"
inside systemctl reload redmutexd.service 2>/dev/null && fail "a fault in the file of a drop-in is not found"
drop_in redmutexd.service '[Service]' 'Environment=REDMUTEX_URL=redis://127.0.0.1:6379'
inside systemctl restart redmutexd.service || fail "restart"
echo nonsense >>"$root$conf"
inside systemctl reload redmutexd.service 2>/dev/null && fail "with REDMUTEX_URL, a faulty reload succeeds"
sed -i '$d' "$root$conf"
drop_in redmutexd.service
inside systemctl restart redmutexd.service || fail "restart"
ok "reload: with credentials, and with the configuration or REDMUTEX_URL in a drop-in"

inside "$redmutex" run -n far -- /bin/true 2>/dev/null && fail "a lock without its store"
begin_job backup
inside "$redmutex" break backup || fail "break"
await "the job is ended" is_state "$job" failed
for field in MUTEX STORE PID; do
	inside journalctl --no-pager -b -o export -u redmutexd.service | grep -a "^$field=" \
		>/dev/null || fail "no $field= in the journal"
done
ok "journal: MUTEX=, STORE= and PID="

pid=$(property MainPID)
is_new()
{
	[ "$(inside readlink "/proc/$pid/exe")" = "$daemon" ]
}
begin_job backup
if [ -n "${DEBS:-}" ]; then
	install_package next
else
	# As a package does it: the file is another one now.
	cp "$root$daemon" "$root$daemon.new"
	mv "$root$daemon.new" "$root$daemon"
	inside systemctl kill --kill-who=main --signal=SIGUSR2 redmutexd.service
fi
await "the new program" is_new
[ "$(property MainPID)" = "$pid" ] || fail "the upgrade took another process"
is_state redmutexd.service active || fail "it is not active after the upgrade"
end_job "upgrade"
ok "upgrade: the same process, the same locks"

# ---------------------------------------------------------------------- what stands in the way
inside useradd alice
# as_alice GROUPS COMMAND...: what is said, with an error
as_alice()
{
	local groups=$1
	shift
	inside setpriv --reuid=alice --regid=alice "$groups" "$@" 2>&1 && fail "alice may do that"
	return 0
}
[[ $(as_alice --clear-groups "$redmutex" ping) == *"usermod -aG redmutex "* ]] || fail "no advice to join the group"
# Her service manager has the groups that she had when it began.
inside install -d -o alice -g alice -m 700 /run/alice
mkdir -p "$root/etc/systemd/user"
printf '[Service]\nExecStart=%s ping\n' "$redmutex" >"$root/etc/systemd/user/ask.service"
inside systemd-run --quiet --unit=alice --uid=alice --property=Delegate=yes --setenv=XDG_RUNTIME_DIR=/run/alice \
	/lib/systemd/systemd --user
her_systemctl()
{
	inside setpriv --reuid=alice --regid=alice --init-groups env XDG_RUNTIME_DIR=/run/alice systemctl --user "$@"
}
her_manager_answers()
{
	her_systemctl is-active --quiet basic.target 2>/dev/null
}
await "her service manager answers" her_manager_answers
inside usermod --append --groups redmutex,adm alice
[[ $(as_alice --clear-groups "$redmutex" ping) == *"log in again"* ]] || fail "no advice to log in again"
has_advice_for_units()
{
	inside journalctl --no-pager -b -o cat "_UID=$(inside id -u alice)" |
		grep -F "systemctl restart user@" >/dev/null
}
her_systemctl start ask.service
await "advice for units of her own" has_advice_for_units
inside systemctl stop alice.service
[[ $(as_alice --groups=redmutex "$redmutex" run secret -- /bin/true) == *"before you joined"* ]] ||
	fail "no advice about allow_groups"
inside setpriv --reuid=alice --regid=alice --init-groups "$redmutex" run secret -- /bin/true ||
	fail "alice may not use a lock of her group"
inside "$redmutex" run backup -- /bin/true || fail "a group that is not known yet keeps the daemon down"
as_alice --groups=redmutex "$redmutex" run later -- /bin/true >/dev/null
inside groupadd directory
inside usermod --append --groups directory alice
may_now()
{
	inside setpriv --reuid=alice --regid=alice --init-groups "$redmutex" run later -- /bin/true 2>/dev/null
}
await "a group that becomes known is let in" may_now
ok "a group that is not known yet costs its own mutex only, until it is known"
ok "a user who was added to a group is told to log in again, or to restart the service manager"

inside install -d -o redis -g redis -m 755 /run/locks
inside systemd-run --quiet --unit=redis-locks --uid=redis --gid=redis /usr/bin/redis-server --port 0 \
	--unixsocket /run/locks/redis.sock --unixsocketperm 770 --save ''
await "a Redis with a socket" inside test -S /run/locks/redis.sock
has_advice()
{
	inside "$redmutex" run -n "$1" -- /bin/true 2>/dev/null && fail "the sandbox is open"
	has_journal "$2"
}
await "advice about /tmp" has_advice tmp "PrivateTmp="
await "advice about the group of Redis" has_advice locks "SupplementaryGroups=redis"
drop_in redmutexd.service '[Service]' SupplementaryGroups=redis
inside systemctl restart redmutexd.service
inside "$redmutex" run -w 5 locks -- /bin/true || fail "the advice about the group does not help"
inside systemctl stop redis-locks.service
ok "a store that the sandbox hides: the log names the setting"

# Like nss-myhostname(8), this command asks the kernel over netlink.
advice=$(grep -o 'RestrictAddressFamilies=AF_[A-Z]*' "$tests/../doc/troubleshooting.md")
drop_in redmutexd.service '[Service]' "$advice" 'ExecStartPre=/bin/hostname --all-ip-addresses'
inside systemctl restart redmutexd.service || fail "the sandbox hides the host's addresses"
inside "$redmutex" run -w 5 redis -- /bin/true || fail "the advice about netlink cuts off Redis"
ok "with the advice of troubleshooting.md, the service can look up the host's addresses"

# ---------------------------------------------------------------------- the watchdog
drop_in redmutexd.service '[Service]' WatchdogSec=2 TimeoutAbortSec=2
inside systemctl restart redmutexd.service || fail "restart"
pid=$(property MainPID)
# The daemon's own timer, which is due after a second, begins anew with each.
for _ in {1..5}; do
	inside systemctl kill --kill-who=main --signal=SIGUSR2 redmutexd.service
	sleep 0.7
done
sleep 2.5
[ "$(property MainPID)" = "$pid" ] || fail "it does not feed its watchdog"
inside kill -STOP "$pid"
is_another()
{
	[ "$(property MainPID)" != "$pid" ] && is_state redmutexd.service active
}
await "a restart by the watchdog" is_another
[ "$(property NRestarts)" = 1 ] || fail "it was restarted $(property NRestarts) times"
inside "$redmutex" ping >/dev/null || fail "no answer after the restart"
drop_in redmutexd.service
ok "watchdog: a daemon that hangs is restarted, one that is upgraded again and again is not"

inside systemd-analyze security --threshold=18 --no-pager redmutexd.service >"$cache/security.log" || {
	cat "$cache/security.log"
	fail "its sandbox is too wide"
}
ok "sandbox: $(tail -n 1 "$cache/security.log" | grep -oE '[0-9]\.[0-9] [A-Z]+')"

# ---------------------------------------------------------------------- the socket's directory
inside systemctl stop redmutexd.socket redmutexd.service
[ "$(property Result)" = success ] || fail "it ended with $(property Result)"
inside rm -rf /run/redmutexd
drop_in redmutexd.socket '[Socket]' SocketGroup=adm
cp "$root$conf" "$root$conf.good"
printf '[redmutexd]\nsocket_mode = 0666\nsocket_group = redis\n' >>"$root$conf"
inside systemctl start redmutexd.service || fail "start without a directory"
[ "$(owner_of_socket)" = "root adm 660" ] || fail "the group of the socket was changed: $(owner_of_socket)"
await "a word about socket_mode" has_journal "set SocketMode= with"
await "a word about socket_group" has_journal "SocketGroup="
echo nonsense >>"$root$conf"
inside systemctl reload redmutexd.service 2>/dev/null && fail "with another group, a faulty reload succeeds"
mv "$root$conf.good" "$root$conf"
drop_in redmutexd.socket
inside systemctl stop redmutexd.socket redmutexd.service
inside systemctl start redmutexd.service
ok "the socket's group is the one of its unit, and the log says that socket_mode and socket_group are not"
