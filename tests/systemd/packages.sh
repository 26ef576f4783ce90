# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Installs, upgrades, downgrades, removes and purges the package. Sourced by tests/support/systemd-nspawn.sh.

# install_package NAME: what it says is in $cache/install.log
install_package()
{
	inside dpkg --force-confold --install "/debs/$1.deb" >"$cache/install.log" 2>&1 || {
		cat "$cache/install.log"
		fail "dpkg --install of $1.deb"
	}
}

is_installed()
{
	for unit in redmutexd.service redmutexd.socket; do
		is_state "$unit" active || fail "$unit does not run when it was installed"
		inside systemctl --quiet is-enabled "$unit" || fail "$unit is not enabled"
	done
	inside getent group redmutex >/dev/null || fail "there is no group redmutex"
	inside "$redmutex" ping >/dev/null || fail "it is installed, and does not answer"
}

# upgrade_in_place NAME: a job must live through it
upgrade_in_place()
{
	local before

	begin_job backup
	before=$(property MainPID)
	install_package "$1"
	[ "$(property MainPID)" = "$before" ] || fail "the upgrade restarted the daemon"
	[ "$(inside readlink "/proc/$before/exe")" = "$daemon" ] || {
		cat "$cache/install.log"
		fail "the version before goes on running"
	}
	end_job "upgrade to $1.deb"
}

if [ -n "${DEBS_BEFORE:-}" ]; then
	install_package before
	is_installed
	write_conf
	inside systemctl restart redmutexd.service || fail "restart of the release before"
	upgrade_in_place this
	is_installed
	inside systemctl reload redmutexd.service || fail "reload after the upgrade"
	ok "package: upgraded from the release before, without losing a lock"
else
	install_package this
	is_installed
	write_conf
	inside systemctl reload redmutexd.service
	ok "package: installing it gives a service that runs"
fi

inside zcat /usr/share/doc/redmutexd/NEWS.Debian.gz | grep '^redmutexd (' >/dev/null || fail "the package has no NEWS"
ok "package: it has the upgrade steps for apt-listchanges"

inside systemctl --quiet is-enabled redmutex-drain.service && fail "the package enables redmutex-drain.service"
is_state redmutex-drain.service inactive || fail "the package starts redmutex-drain.service"
inside systemctl enable --quiet --now redmutex-drain.service
upgrade_in_place next
is_state redmutex-drain.service active || fail "the upgrade has stopped redmutex-drain.service"
inside systemctl --quiet is-enabled redmutex-drain.service || fail "the upgrade has disabled redmutex-drain.service"
has_journal drain && fail "the upgrade has drained the host"
install_package this
inside systemctl disable --quiet --now redmutex-drain.service
ok "package: redmutex-drain.service is left to the administrator, and an upgrade drains nothing"

# A library and redmutex(1) are other files now. needrestart(1) restarts whatever uses those before.
begin_job backup
job_pid=$(inside systemctl show --value --property=MainPID "$job")
pid=$(property MainPID)
# shellcheck disable=SC2016 # it is awk's
library=$(inside awk '$6 ~ /libevent/ { print $6; exit }' "/proc/$pid/maps")
uses_old_library()
{
	inside grep -F "$library (deleted)" "/proc/$pid/maps" >/dev/null
}
has_new_library()
{
	! uses_old_library
}
for file in "$library" "$redmutex"; do
	inside cp "$file" "$file.new"
	inside mv "$file.new" "$file"
done
uses_old_library || fail "the daemon does not use $library"
inside env DEBIAN_FRONTEND=noninteractive needrestart -r a >"$cache/needrestart.log" 2>&1 || {
	cat "$cache/needrestart.log"
	fail "needrestart"
}
await "the daemon uses the new library" has_new_library
[ "$(property MainPID)" = "$pid" ] || fail "needrestart restarted the daemon"
[ "$(inside systemctl show --value --property=MainPID "$job")" = "$job_pid" ] || fail "needrestart restarted the job"
end_job "needrestart"
ok "package: needrestart has the daemon load a new library, and a job lives on"

# An upgrade while the configuration has a fault.
begin_job backup
cp "$root$conf" "$root$conf.good"
echo 'nonsense = 1' >>"$root$conf"
install_package next
[ "$(property MainPID)" = "$pid" ] || fail "an upgrade beside a fault restarted the daemon"
grep -F 'nonsense' "$cache/install.log" >/dev/null || {
	cat "$cache/install.log"
	fail "the upgrade does not name the fault"
}
mv "$root$conf.good" "$root$conf"
# shellcheck disable=SC2046 # it is a command, as the package says it
inside $(sed -n 's/.* run: //p' "$cache/install.log")
is_replaced()
{
	[ "$(inside readlink "/proc/$pid/exe")" = "$daemon" ]
}
await "the new program, when the fault is mended" is_replaced
end_job "upgrade beside a fault"
install_package this
ok "package: a fault in the configuration is named, and the version before goes on"

inside install -D /lib/systemd/system/redmutexd.service /usr/local/lib/systemd/system/redmutexd.service
install_package this
grep -F 'overrides this package' "$cache/install.log" >/dev/null || fail "the unit of make install is not named"
inside rm -r /usr/local/lib/systemd
inside systemctl daemon-reload
install_package this
grep -F 'overrides this package' "$cache/install.log" && fail "a unit that is gone is named"
ok "package: it warns if make install hides it"

remove_packages()
{
	if [ -n "${DEBS_BEFORE:-}" ]; then
		install_package before
		inside systemctl restart redmutexd.service || fail "restart after a downgrade"
		is_installed
		inside "$redmutex" run backup -- /bin/true || fail "no lock after a downgrade"
		ok "package: downgraded to the release before"
		install_package this
		is_installed
	fi
	inside systemctl enable --quiet --now redmutex-drain.service
	begin_job backup
	inside timeout 60 dpkg --remove redmutexd >"$cache/install.log" 2>&1 || {
		cat "$cache/install.log"
		fail "dpkg --remove"
	}
	is_state redmutexd.service active && fail "a removed daemon runs"
	has_journal drain && fail "the removal has drained the host"
	[ -e "$root$conf" ] || fail "the configuration was removed"
	inside dpkg --purge redmutexd >"$cache/install.log" 2>&1 || {
		cat "$cache/install.log"
		fail "dpkg --purge"
	}
	for path in "$conf" /run/redmutexd /var/lib/redmutexd /etc/needrestart/restart.d/redmutexd.service \
		/etc/needrestart/conf.d/redmutexd.conf "$daemon"; do
		inside test ! -e "$path" || fail "$path is left after a purge"
	done
	inside test ! -L /etc/systemd/system/multi-user.target.wants/redmutex-drain.service ||
		fail "redmutex-drain.service stays enabled after a purge"
	inside systemctl poweroff
	await_power_off 0
	ok "package: nothing is left of it, and the host shuts down"
}
