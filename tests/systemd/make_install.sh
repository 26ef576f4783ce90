# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Installs and uninstalls with make alone. Sourced by install.sh, when the tree is built and nothing is installed.

inside gpasswd --delete alice redmutex >/dev/null
inside userdel redmutex
inside ldconfig
succeeds 'sudo sh -c "umask 022 && make -s -C build install"'
has_printed '^To finish the installation'
succeeds "set -e; $(sed -n '/^To finish the installation/,$s/^    //p' "$output")"
succeeds 'sudo systemctl enable --now redmutexd && sudo usermod -aG redmutex alice'
succeeds 'cc examples/backup.c -lredmutex -o backup && ./backup'
ok "make install: after the commands that it prints, a C program takes a lock from the service"

cp "$root$conf" "$root/good.ini"
echo 'nonsense = 1' >>"$root$conf"
as_alice 'sudo systemctl reload redmutexd' && fail "a reload with an error succeeds"
succeeds 'redmutex status'
as_alice "$(sed -n "s/^hint: see '\(.*\)'/\1/p" "$output")" && fail "the check that status advises finds no error"
has_printed nonsense
cp "$root/good.ini" "$root$conf"
ok "status: a user can paste its hint about a failed reload"

leader_restarts()
{
	inside systemctl show --value --property=NRestarts leader.service
}

# has_leader_restarted TIMES
has_leader_restarted()
{
	[ "$(leader_restarts)" -ge "$1" ]
}

sed '/^ExecStart=/s|-- .*|-- sleep 300|' "$tests/../examples/systemd/leader.service" \
	>"$root/etc/systemd/system/leader.service"
inside systemctl --quiet enable --now leader.service
await "the leader has its lock" is_held leader
succeeds 'sudo make -s -C build uninstall'
await "the leader tries again" has_leader_restarted $(($(leader_restarts) + 2))
for unit in redmutexd.socket redmutexd.service; do
	is_state "$unit" inactive || fail "$unit outlives the installation"
done
inside socat -u /dev/null UNIX-CONNECT:/run/redmutexd/redmutexd.sock 2>/dev/null && fail "the socket still listens"
inside systemctl --quiet disable --now leader.service
ok "make uninstall: a unit that wants the socket does not start it again"
