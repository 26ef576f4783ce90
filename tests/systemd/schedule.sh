# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# The recipes for a nightly job under real cron and real timers, with the service and with a URL. Two users or two
# units play two hosts. A time zone of its own makes it 03:00 soon. Sourced by tests/support/systemd-nspawn.sh.

examples=$tests/../examples/systemd
units=$root/etc/systemd/system
inside systemd-run --quiet --unit=schedule-redis redis-server --port 6391 --save '' --requirepass p@ss
inside systemd-run --quiet --unit=schedule-open-redis redis-server --port 6392 --save ''
echo "REDMUTEX_URL=redis://:p%40ss@127.0.0.1:6391" >"$root/etc/redmutex.env"
echo p@ss >"$root/etc/redmutex.password"
inside sh -c 'chgrp redmutex /etc/redmutex.password && chmod 640 /etc/redmutex.password'
[[ $redmutex == /usr?(/local)/bin/redmutex ]] || ln -sf "$redmutex" "$root/usr/local/bin"
inside systemctl start redmutexd.socket

# The first attempt fails, so that the other host has to take over.
cat >"$root/usr/bin/nightly-report" <<'END'
#!/bin/sh
umask 0
runs=/var/tmp/runs/$REDMUTEX_NAME${REDMUTEX_URL:+-url}
echo ran >>"$runs"
[ "$(wc -l <"$runs")" -gt 1 ]
END
cat >"$root/usr/sbin/sendmail" <<'END'
#!/bin/sh
cat >"/var/tmp/runs/$(id -un).mail"
END
chmod 755 "$root/usr/bin/nightly-report" "$root/usr/sbin/sendmail"
ln -s nightly-report "$root/usr/bin/dump"
mkdir -m 777 "$root/var/tmp/runs"

# add_crontab USER PAGE [EDIT]: installs the page's crontab, changed by the sed command EDIT, and makes it record its
# exit status. The lock is named after USER, so guide-a and guide-b share the lock `guide`.
add_crontab()
{
	inside useradd --groups redmutex --create-home "$1"
	# shellcheck disable=SC2016
	sed -n '/^```cron/,/^```/{/^```/!p}' "$tests/../$2" |
		sed "/^@reboot/d; s|cache.example.org:6379|127.0.0.1:6391|; s| nightly -c | ${1%-*} -c |" |
		sed "s|/srv|/home/$1|; ${3:-}" |
		sed '$s|$|; echo $? >/var/tmp/runs/$LOGNAME.status|' | inside crontab -u "$1" -
}

inline_url='/^LOCKS=/d; s|--url [^ ]*|--url redis://127.0.0.1:6392|'
timers=()
for host in a b; do
	add_crontab "deploy-$host" doc/scheduled-jobs.md '/^LOCKS=/d; s|--url [^ ]*||'
	add_crontab "guide-$host" doc/scheduled-jobs.md
	add_crontab "inline-$host" doc/scheduled-jobs.md "$inline_url"
	# Debian's cron passes TZ to the job, but keeps to the zone of the system.
	add_crontab "zoned-$host" doc/scheduled-jobs.md "$inline_url; 1s|^|TZ=Other\n|; s|\*' |* Test' |"
	for unit in "timed-service-$host" "timed-url-$host"; do
		cp "$examples/nightly.service" "$units/$unit.service"
		sed '/^OnStartupSec=/d; s/^RandomizedDelaySec=.*/AccuracySec=1s/' "$examples/nightly.timer" \
			>"$units/$unit.timer"
		timers+=("$unit.timer")
	done
	install -D -m 644 -t "$units/timed-url-$host.service.d" "$examples/url.conf"
done
add_crontab no-zone-a doc/scheduled-jobs.md '1s|^|TZ=Other\n|'
add_crontab no-url-a doc/scheduled-jobs.md '/^LOCKS=/d'
# shellcheck disable=SC2016
add_crontab variable-a doc/scheduled-jobs.md 's|127.0.0.1|$REDIS_HOST|'

tick=$((($(date +%s) + 75) / 60 * 60))
printf 'Zone Test %s - TEST\nZone Other %s - OTHER\n' "$(date -u -d "@$((3 * 3600 - tick))" +%H:%M)" \
	"$(date -u -d "@$((2 * 3600 - tick))" +%H:%M)" | inside zic -
inside ln -sf /usr/share/zoneinfo/Test /etc/localtime
inside systemctl daemon-reexec
inside systemctl restart cron.service "${timers[@]}"
[ "$(date +%s)" -lt "$tick" ] || fail "the schedulers have started after 03:00"
sleep $((tick - $(date +%s)))

# cron_has_ended USERS STATUSES
cron_has_ended()
{
	[ "$(sort "$root/var/tmp/runs/$1"*.status 2>/dev/null | xargs)" = "$2" ]
}

# has_mail USER TEXT
has_mail()
{
	grep -qsF -- "$2" "$root/var/tmp/runs/$1.mail"
}

# timers_have_ended KIND: one has failed, and the other has succeeded
timers_have_ended()
{
	[ "$(inside systemctl is-active "timed-$1-"{a,b}.service | sort | xargs)" = "failed inactive" ]
}

each_ran_twice()
{
	local name

	for name in nightly deploy {nightly,guide,inline,zoned}-url; do
		[ "$(grep -sc ran "$root/var/tmp/runs/$name")" = 2 ] || return
	done
}

(await "a second host takes over each job" each_ran_twice) || {
	inside journalctl --no-pager -b -n 60 -u cron.service -u 'timed-*'
	grep -r . "$root/var/tmp/runs"
	exit 1
}
for users in deploy guide inline zoned; do
	await "cron's jobs end ($users)" cron_has_ended "$users" "0 1"
done
for kind in service url; do
	await "the timers' jobs end ($kind)" timers_have_ended "$kind"
done
inside systemctl start timed-{service,url}-{a,b}.service || fail "a rerun by hand"
each_ran_twice || fail "a job was repeated after its success"
ok "cron and timers: one success, with the service and with a URL"

await "a mail about the forgotten zone" has_mail no-zone-a 'this call at 02:00 OTHER counts for the run of'
has_mail no-zone-a 'X-Cron-Env: <LOCKS=' || fail "cron no longer mails its variables, as the guide says"
has_mail no-zone-a p@ss && fail "cron has mailed the password"
await "the crontab with a variable in its URL fails" cron_has_ended variable 69
await "a mail about that variable" has_mail variable-a 'invalid character'
grep -s . "$root"/var/tmp/runs/{deploy,guide,inline,zoned}-{a,b}.mail | grep . &&
	fail "a correct crontab has caused a mail"
ok "cron: only mistakes cause a mail"

await "the crontab without its URL fails" cron_has_ended no-url 64
: >"$root/etc/redmutex.env"
inside systemctl start timed-url-a.service 2>/dev/null && fail "a unit without its URL has used the service"
ok "cron and timers: a missing URL is an error"

inside systemctl stop schedule-{,open-}redis.service "${timers[@]}"
inside systemctl disable --quiet --now cron.service
inside systemctl reset-failed 'timed-*'
inside rm /etc/localtime /usr/sbin/sendmail
inside "$redmutex" break deploy
