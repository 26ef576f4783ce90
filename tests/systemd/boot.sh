# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# The recipes for a nightly job across reboots: the timer with the service, and the crontab with a URL. A time zone of
# its own makes it noon, so that no tick comes. Sourced by tests/support/systemd-nspawn.sh.

examples=$tests/../examples/systemd
units=$root/etc/systemd/system
runs=$root/var/lib/boots
[[ $redmutex == /usr?(/local)/bin/redmutex ]] || ln -sf "$redmutex" "$root/usr/local/bin"
printf 'Zone Noon %s - NOON\n' "$(date -u -d "@$((12 * 3600 - $(date +%s)))" +%H:%M)" | inside zic -
inside ln -sf /usr/share/zoneinfo/Noon /etc/localtime

# The first attempt works until the reboot.
mkdir -m 777 "$runs"
cat >"$root/usr/bin/nightly-report" <<'END'
#!/bin/sh
runs=/var/lib/boots/$(id -un)
echo began >>"$runs"
[ "$(wc -l <"$runs")" -gt 1 ] || exec sleep infinity
echo finished >>"$runs"
END
cat >"$root/usr/sbin/sendmail" <<'END'
#!/bin/sh
cat >/var/lib/boots/mail
END
chmod 755 "$root/usr/bin/nightly-report" "$root/usr/sbin/sendmail"
ln -sf nightly-report "$root/usr/bin/dump"

# The timer's time has passed when it starts, as in a slow boot. A oneshot job would then keep the boot from finishing.
sed 's/^Type=oneshot/Type=exec/' "$examples/nightly.service" >"$units/nightly.service"
sed 's/^RandomizedDelaySec=.*/AccuracySec=1s/; s/^OnStartupSec=.*/OnStartupSec=1ms/' "$examples/nightly.timer" \
	>"$units/nightly.timer"
inside useradd --create-home booted
# Redis is on this host, so it is gone before cron's job at a shutdown. The short lease frees that job's lock.
# shellcheck disable=SC2016
sed -n '/^```cron/,/^```/{/^```/!p}' "$tests/../doc/scheduled-jobs.md" |
	sed 's|^LOCKS=.*|LOCKS=redis://127.0.0.1?host_timeout_seconds=10|; s|/srv|/home/booted|; s|sleep 60; ||' |
	sed '/^@reboot/s|$|; echo $? >/var/lib/boots/status|' | inside crontab -u booted -
inside systemctl enable --quiet nightly.timer cron.service redis-server.service redmutexd.service
inside "$redmutex" break nightly >/dev/null 2>&1 || true

# have_run TEXT: the record of both jobs
have_run()
{
	[ "$(cat "$runs/root" "$runs/booted" 2>/dev/null | xargs)" = "$1 $1" ]
}

calls_have_succeeded()
{
	[ "$(cat "$runs/status" 2>/dev/null)" = 0 ] && is_state nightly.service inactive &&
		[ "$(inside systemctl show --value --property=ExecMainExitTimestampMonotonic nightly.service)" != 0 ]
}

reboot
await "the jobs begin at the first boot" have_run began
ok "cron and timers: the first boot runs a job that has no success yet"

reboot
await "the jobs are repeated" have_run "began began finished"
await "the repeated jobs end" calls_have_succeeded
ok "cron and timers: a job that a reboot has cut off is repeated"

rm -f "$runs/status" "$runs/mail"
reboot
await "the calls at the next boot end" calls_have_succeeded
have_run "began began finished" || fail "a boot has repeated a job after its success"
[ ! -e "$runs/mail" ] || fail "a boot has caused a mail: $(cat "$runs/mail")"
ok "cron and timers: a boot skips a job that has succeeded"

inside crontab -u booted -r
inside systemctl disable --quiet --now nightly.timer cron.service
inside rm /etc/localtime /usr/sbin/sendmail
inside "$redmutex" break nightly
