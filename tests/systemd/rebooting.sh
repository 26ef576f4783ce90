# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Follows doc/rebooting.md on two hosts, with the recipes for a timer and for cron. No tick comes during the test: a job
# falls due when it is installed, which counts as a boot. Sourced by tests/support/systemd-nspawn.sh.

# shellcheck source=tests/systemd/hosts.sh
. "$tests/systemd/hosts.sh"

guide=$tests/../doc/rebooting.md
drain_and_reboot=$(sed -n 's/^\$ \(sudo redmutex drain .*\)/\1/p' "$guide")
check=$(grep -x 'redmutex check .*' "$guide")
hour=$((($(date -u +%-H) + 12) % 24))

# add_timer NAME
add_timer()
{
	local unit=$root/etc/systemd/system/$1

	sed "s/'0 3 /'0 $hour /; s/nightly -- \(.*\) nightly-report/$1 -- \1 work $1/" \
		"$tests/../examples/systemd/nightly.service" >"$unit.service"
	sed "s/03:00/$hour:00/; s/^RandomizedDelaySec=.*/AccuracySec=1ms/; s/^OnStartupSec=.*/OnStartupSec=1ms/" \
		"$tests/../examples/systemd/nightly.timer" >"$unit.timer"
	inside systemctl enable --quiet --now "$1.timer"
}

# add_cron_job NAME
add_cron_job()
{
	# shellcheck disable=SC2016
	sed -n '/^```cron/,/^```/{/^```/!p}' "$tests/../doc/scheduled-jobs.md" |
		sed "/^LOCKS=/d; s/--url [^ ]*//; s/sleep 60; //; s/0 3 /0 $hour /g; s/ nightly -c / $1 -c /" |
		sed "s/dump > db.sql/work $1/; /^@reboot/s|\$|; echo \$? >/run/cron.status|" | inside crontab -
	inside rm /run/crond.reboot
	inside systemctl restart cron.service
}

# is_waiting NAME
is_waiting()
{
	inside "$redmutex" info --json "$1" | grep -E '"waiters": ?1[,}]' >/dev/null
}

# has_succeeded TIMER: its call in this boot
has_succeeded()
{
	is_state "$1.service" inactive &&
		[ "$(inside systemctl show --value --property=ExecMainExitTimestampMonotonic "$1.service")" != 0 ]
}

cron_has_succeeded()
{
	[ "$(inside cat /run/cron.status 2>/dev/null)" = 0 ]
}

# ran_once NAME HOST
ran_once()
{
	[ "$(xargs <"$shared/$1.runs")" = "began on $2 finished" ]
}

# reboot_during ADD RUNNING DUE: the function ADD installs the job RUNNING. The job DUE falls due during the drain.
reboot_during()
{
	local add=$1 running=$2 due=$3 screen=$shared/drain-$host_name

	"$add" "$running"
	await "$running begins" has_files runs "$running"
	on_other_host "$add" "$running"
	await "the other host waits for $running" on_other_host is_waiting "$running"

	inside systemd-run --quiet --property=StandardOutput="file:/srv/shared/drain-$host_name" sh -c "$drain_and_reboot"
	await "the drain names $running" grep -qs "^$running  *held" "$screen"
	finish "$due"
	add_timer "$due"
	await "the drained host holds back $due" is_waiting "$due"
	on_other_host add_timer "$due"
	await "the other host runs $due" on_other_host has_succeeded "$due"

	[[ $(inside systemctl is-system-running) == @(running|degraded) ]] || fail "the reboot has not waited for $running"
	finish "$running"
	await_power_off 133
	boot
	[[ $(inside sh -lc "$check") == OK* ]] || fail "the host is not back: $(inside sh -lc "$check")"
	inside "$redmutex" run -n "after-$due" -- true || fail "the drain has outlasted the reboot"
}

reboot_during add_timer report invoices
switch_host
reboot_during add_cron_job dump reminders
switch_host

for _ in one two; do
	for name in report invoices reminders; do
		await "the call for $name on $host_name ends" has_succeeded "$name"
	done
	await "cron's call on $host_name ends" cron_has_succeeded
	switch_host
done
{ ran_once report one && ran_once invoices two && ran_once dump two && ran_once reminders one; } ||
	fail "not every job has run once: $(cd "$shared" && grep . {report,invoices,dump,reminders}.runs)"
ok "two hosts are drained and rebooted in turn, and every scheduled job runs once"
