# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# What a job still has while a shutdown waits for it: its mounts, and its steps under another user.
# Sourced by tests/support/systemd-nspawn.sh.

# shellcheck source=tests/systemd/reboots.sh
. "$tests/systemd/reboots.sh"

# has_session USER
has_session()
{
	inside loginctl list-sessions --no-legend | grep -w "$1" >/dev/null
}

is_not_held()
{
	! is_held "$1"
}

inside useradd --create-home app
inside systemctl --quiet unmask "${login_units[@]}"
cp "$root/etc/fstab" "$shared/fstab"
cat >>"$root/etc/fstab" <<'END'
tmpfs /srv/volume tmpfs nofail 0 0
tmpfs /srv/remote tmpfs nofail,_netdev 0 0
END
inside systemctl mask --quiet systemd-networkd-wait-online.service # the container has no network to wait for
enable_drain_unit
reboot
await "the mounts" inside systemctl --quiet is-active srv-remote.mount
await "the mounts" inside systemctl --quiet is-active srv-volume.mount
inside journalctl --no-pager -b -o cat | grep 'ordering cycle' && fail "the boot has an ordering cycle"
inside touch /srv/{volume,remote}/data

# The job has no file open, which would make the unmounting fail.
as_app=$(grep -o 'runuser -u app --' "$guide")
inside crontab - <<END
PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin
@reboot redmutex run mounts -c 'work mounts; ls /srv/*/data >/srv/shared/mounts.found'
@reboot redmutex run runuser -c '$as_app work runuser'
@reboot redmutex run su -c 'su app -c "work su"'
END
inside rm -f /run/crond.reboot
inside systemctl restart cron.service
await "the jobs begin" has_files runs mounts runuser su
inside crontab -r
has_session app || fail "su has not started a session"

: >"$(console)"
inside systemctl reboot
await "the drain waits" console_has '^Waiting for the jobs'
await "the shutdown stops the session of su" is_not_held su
# Units that nothing holds back are stopped side by side, so by now an unmounting would have begun.
for unit in srv-{volume,remote}.mount; do
	is_state "$unit" active || fail "$unit is stopped under a job"
done
finish mounts runuser
await_power_off 133
[ "$(xargs <"$shared/mounts.found")" = "/srv/remote/data /srv/volume/data" ] || fail "the job has lost its files"
ok "drain unit: mounts with nofail stay until the jobs have finished"

assert_runs "began on one finished" runuser
assert_runs "began on one" su
ok "drain unit: a cron job's step survives under runuser -u, but not in the session of su"

cp "$shared/fstab" "$root/etc/fstab"
systemctl --quiet --root="$root" mask "${login_units[@]}"
boot
inside systemctl disable --quiet --now redmutex-drain.service
