# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# The recipes for a nightly job under real cron and real timers, with the service and with a URL. Two users or two
# units play two hosts. A time zone of its own makes it 03:00 soon. Sourced by tests/support/systemd-nspawn.sh.

examples=$tests/../examples/systemd
units=$root/etc/systemd/system
schedule_url=redis://:p%40ss@127.0.0.1:6391
inside systemd-run --quiet --unit=schedule-redis redis-server --port 6391 --save '' --requirepass p@ss
echo "REDMUTEX_URL=$schedule_url" >"$root/etc/redmutex.env"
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
chmod 755 "$root/usr/bin/nightly-report"
mkdir -m 777 "$root/var/tmp/runs"

# add_crontab USER PAGE: the page's crontab, with the lock "deploy". It records the exit status.
add_crontab()
{
	inside useradd --groups redmutex --create-home "$1"
	# shellcheck disable=SC2016
	sed -n '/^```cron/,/^```/{/^```/!p}' "$tests/../doc/$2" |
		sed "s|^REDMUTEX_URL=.*|REDMUTEX_URL=$schedule_url|; s| nightly -- | deploy -- |" |
		sed '$s|$|; echo $? >/var/tmp/runs/$LOGNAME.status|' | inside crontab -u "$1" -
}

timers=()
for host in a b; do
	add_crontab "service-$host" service.md
	add_crontab "url-$host" application.md
	for unit in "timed-service-$host" "timed-url-$host"; do
		cp "$examples/nightly.service" "$units/$unit.service"
		sed 's/^RandomizedDelaySec=.*/AccuracySec=1s/' "$examples/nightly.timer" >"$units/$unit.timer"
		timers+=("$unit.timer")
	done
	install -D -m 644 -t "$units/timed-url-$host.service.d" "$examples/url.conf"
done
add_crontab no-url application.md
inside crontab -u no-url -l | sed '/^REDMUTEX_URL=/d' | inside crontab -u no-url -

tick=$((($(date +%s) + 75) / 60 * 60))
printf 'Zone Test %s - TEST\n' "$(date -u -d "@$((3 * 3600 - tick))" +%H:%M)" | inside zic -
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

# timers_have_ended KIND: one has failed, and the other has succeeded
timers_have_ended()
{
	[ "$(inside systemctl is-active "timed-$1-"{a,b}.service | sort | xargs)" = "failed inactive" ]
}

each_ran_twice()
{
	local name

	for name in {nightly,deploy}{,-url}; do
		[ "$(grep -sc ran "$root/var/tmp/runs/$name")" = 2 ] || return
	done
}

(await "a second host takes over each job" each_ran_twice) || {
	inside journalctl --no-pager -b -n 60 -u cron.service -u 'timed-*'
	grep -r . "$root/var/tmp/runs"
	exit 1
}
for kind in service url; do
	await "cron's jobs end ($kind)" cron_has_ended "$kind" "0 1"
	await "the timers' jobs end ($kind)" timers_have_ended "$kind"
done
inside systemctl start timed-{service,url}-{a,b}.service || fail "a rerun by hand"
each_ran_twice || fail "a job was repeated after its success"
ok "cron and timers: one success, with the service and with a URL"

await "the crontab without its URL fails" cron_has_ended no-url 64
: >"$root/etc/redmutex.env"
inside systemctl start timed-url-a.service 2>/dev/null && fail "a unit without its URL has used the service"
ok "cron and timers: a missing URL is an error"

inside systemctl stop schedule-redis.service "${timers[@]}"
inside systemctl disable --quiet --now cron.service
inside systemctl reset-failed 'timed-*'
inside rm /etc/localtime
inside "$redmutex" break deploy
