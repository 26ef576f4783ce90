# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154,SC2034
#
# The jobs and services of doc/rebooting.md, on two hosts. No tick comes during a test: a scheduled job falls due when it
# is installed, which counts as a boot. Sourced by the parts that reboot.

# shellcheck source=tests/systemd/hosts.sh
. "$tests/systemd/hosts.sh"

guide=$tests/../doc/rebooting.md
examples=$tests/../examples/systemd
job_ordering=$(grep -x 'Before=.*' "$guide")
hour=$((($(date -u +%-H) + 12) % 24))

# follow PATTERN: runs the guide's line that matches
follow()
{
	inside sh -lc "$(grep -x "$1" "$guide")" >"$shared/followed" 2>&1 || fail "$1: $(cat "$shared/followed")"
}

# Prints the file that stands for this host's console.
console()
{
	echo "$shared/console-$host_name"
}

# console_has PATTERN
console_has()
{
	grep -Eqs "$1" "$(console)"
}

enable_drain_unit()
{
	mkdir -p "$root/etc/systemd/system/redmutex-drain.service.d"
	printf '[Service]\nStandardOutput=append:/srv/shared/console-%s\n' "$host_name" \
		>"$root/etc/systemd/system/redmutex-drain.service.d/console.conf"
	inside systemctl daemon-reload
	follow 'sudo systemctl enable --now redmutex-drain.service'
}

# add_timer NAME
add_timer()
{
	local unit=$root/etc/systemd/system/$1

	sed "s/'0 3 /'0 $hour /; s/nightly -- \(.*\) nightly-report/$1 -- \1 work $1/" \
		"$examples/nightly.service" >"$unit.service"
	sed "s/03:00/$hour:00/; s/^RandomizedDelaySec=.*/AccuracySec=1ms/; s/^OnStartupSec=.*/OnStartupSec=1ms/" \
		"$examples/nightly.timer" >"$unit.timer"
	inside systemctl enable --quiet --now "$1.timer"
}

# add_cron_job NAME
add_cron_job()
{
	# shellcheck disable=SC2016
	sed -n '/^```cron/,/^```/{/^```/!p}' "$tests/../doc/scheduled-jobs.md" |
		sed "/^LOCKS=/d; s/--url [^ ]*//; s/sleep 60; //; s/0 3 /0 $hour /g; s/ nightly -c / $1 -c /" |
		sed "s/dump > db.sql/work $1/; /^@reboot/s|\$|; echo \$? >/run/cron.status|" | inside crontab -
	inside rm -f /run/crond.reboot /run/cron.status
	inside systemctl restart cron.service
}

# Installs leader.service, and worker.service for queue_worker.py.
add_services()
{
	sed '/^ExecStart=/s|-- .*|-- work leader|' "$examples/leader.service" >"$root/etc/systemd/system/leader.service"
	cp "$tests/systemd/queue_worker.py" "$root/opt"
	cat >"$root/etc/systemd/system/worker.service" <<-'END'
		[Unit]
		Wants=redmutexd.socket
		After=redmutexd.socket redmutexd.service
		[Service]
		ExecStart=python3 /opt/queue_worker.py
		[Install]
		WantedBy=multi-user.target
	END
	inside systemctl daemon-reload
}

# is_waiting NAME
is_waiting()
{
	inside "$redmutex" queue --json "$1" 2>/dev/null | grep '"pid"' >/dev/null
}

# assert_runs RECORD NAME...
assert_runs()
{
	local record=$1 name
	shift

	for name; do
		[ "$(xargs <"$shared/$name.runs")" = "$record" ] || fail "$name: $(xargs <"$shared/$name.runs")"
	done
}
