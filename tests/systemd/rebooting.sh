# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# Follows doc/rebooting.md on two hosts: by hand, and one at a time. Sourced by tests/support/systemd-nspawn.sh.

# shellcheck source=tests/systemd/reboots.sh
. "$tests/systemd/reboots.sh"

drain_and_reboot=$(sed -n 's/^\$ \(sudo redmutex drain .*\)/\1/p' "$guide")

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

# await_calls TIMER...: on both hosts, and also those of cron
await_calls()
{
	local name

	for _ in one two; do
		for name; do
			await "the call for $name on $host_name ends" has_succeeded "$name"
		done
		await "cron's call on $host_name ends" cron_has_succeeded
		switch_host
	done
}

# begin_on_both ADD NAME: the function ADD installs a job, which begins on this host
begin_on_both()
{
	"$1" "$2"
	await "$2 begins" has_files runs "$2"
	on_other_host "$1" "$2"
	await "the other host waits for $2" on_other_host is_waiting "$2"
}

is_up()
{
	[[ $(inside systemctl is-system-running) == @(running|degraded) ]]
}

# ---------------------------------------------------------------------- by hand
# reboot_during ADD RUNNING DUE: the job DUE falls due during the drain
reboot_during()
{
	local add=$1 running=$2 due=$3

	begin_on_both "$add" "$running"
	: >"$(console)"
	inside systemd-run --quiet --property=StandardOutput="file:/srv/shared/console-$host_name" sh -c "$drain_and_reboot"
	await "the drain names $running" console_has "^$running +held"
	finish "$due"
	add_timer "$due"
	on_other_host add_timer "$due"
	await "a host runs $due" on_other_host has_succeeded "$due"

	is_up || fail "the reboot has not waited for $running"
	finish "$running"
	await_power_off 133
	boot
	follow 'redmutex check .*'
	inside "$redmutex" run -n "after-$due" -- true || fail "the drain has outlasted the reboot"
}

reboot_during add_timer report invoices
switch_host
reboot_during add_cron_job dump reminders
switch_host
await_calls report invoices reminders
assert_runs "began on one finished" report
assert_runs "began on two finished" dump
for name in invoices reminders; do
	[[ $(xargs <"$shared/$name.runs") == "began on "???" finished" ]] || fail "$name: $(xargs <"$shared/$name.runs")"
done
ok "by hand: two hosts are drained and rebooted in turn, and every scheduled job runs once"

# ---------------------------------------------------------------------- one at a time
need_reboot()
{
	inside touch /run/reboot-required
	inside systemctl start --no-block reboot-in-turn.service
}

is_free()
{
	! is_held "$1"
}

rm -f "$shared"/{tasks,leader.runs}
for _ in one two; do
	# shellcheck disable=SC2016
	sed -n '/^```ini/,/^```/{/^```/!p}' "$guide" >>"$root$conf"
	inside systemctl reload redmutexd.service
	cp "$examples"/reboot-* "$root/etc/systemd/system"
	enable_drain_unit
	follow 'sudo systemctl enable --now reboot-.*'
	is_state reboot-in-turn.timer active || fail "the timer does not run"
	inside systemctl stop reboot-in-turn.timer # the test says when it is night
	inside systemctl disable --quiet reboot-in-turn.timer
	add_services
	inside systemctl enable --quiet --now leader.service worker.service
	await "there is a leader" is_held leader
	switch_host
done

inside systemctl start reboot-in-turn.service
is_free reboot || fail "a host without updates takes its turn"

begin_on_both add_timer backup
on_other_host begin_on_both add_cron_job export
: >"$(console)"
need_reboot
await "the first host drains" console_has '^backup +held'
on_other_host need_reboot
await "the second host waits for its turn" on_other_host is_waiting reboot
finish backup
await_power_off 133
on_other_host is_up || fail "both hosts reboot at once"
on_other_host truncate -s 0 "$shared/console-two"
boot
switch_host
await "the second host drains" console_has '^export +held'
finish export
await_power_off 133
boot
switch_host
await "the second host ends its turn" is_free reboot
await_calls backup
for _ in one two; do
	is_state worker.service active || fail "the worker on $host_name has failed"
	inside systemctl disable --quiet --now leader.service worker.service
	switch_host
done
assert_runs "began on one finished" backup
assert_runs "began on two finished" export
[[ $(xargs <"$shared/leader.runs") == "began on one began on two began on one"?(" began on two") ]] ||
	fail "the leaders: $(xargs <"$shared/leader.runs")"
awk '$1 != int((NR - 1) / 2) || $2 != (NR % 2 ? "began" : "finished") { exit 1 } END { if (NR < 2 || NR % 2) exit 1 }' \
	"$shared/tasks" || fail "a task was cut short, skipped or repeated: $(xargs <"$shared/tasks")"
ok "in turn: two hosts reboot by themselves, and every job and each of $(grep -c finished "$shared/tasks") tasks runs once"

# ---------------------------------------------------------------------- a host that does not come back
# assert_refuses PATTERN: this host does not reboot, and its journal says why
assert_refuses()
{
	local journal='journalctl --unit=reboot-in-turn.service' cursor

	# Not by the invocation's id, which the journal omits if it reads a line after the unit has ended.
	inside journalctl --sync
	cursor=$(inside journalctl --lines=1 --show-cursor | sed -n 's/^-- cursor: //p')
	inside touch /run/reboot-required
	inside systemctl start reboot-in-turn.service 2>/dev/null && fail "$host_name reboots"
	await "the journal has '$1'" inside sh -c "$journal --cursor='$cursor' | grep -q '$1'"
	inside systemctl reset-failed
}

switch_host
sed -i 's/ -w 2h / -w 1 /' "$root/etc/systemd/system/reboot-in-turn.service"
inside systemctl daemon-reload
switch_host
printf '[Service]\nExecStart=false\n[Install]\nWantedBy=multi-user.target\n' >"$root/etc/systemd/system/broken.service"
inside systemctl enable --quiet broken.service
need_reboot
await_power_off 133
on_other_host assert_refuses 'root@one'
boot
await "the check after the boot fails" inside sh -c 'journalctl -b -u reboot-finish.service | grep -q degraded'
on_other_host assert_refuses 'root@one'
inside systemctl disable --quiet broken.service
inside systemctl reset-failed broken.service
await "the repaired host ends its turn" is_free reboot
ok "in turn: while a host is down or has a failed unit, the next one does not reboot, and names it"

need_reboot
await_power_off 133
shared_cli del reboot >/dev/null
switch_host
need_reboot
await_power_off 133
for _ in one two; do
	boot
	await "$host_name forgets its token" test ! -e "$root/var/lib/reboot-token"
	switch_host
done
switch_host
ok "in turn: if Redis forgets the lock, the next host does not wait, and both recover"

sed -i '/^\[mutex reboot\]/a url = local:' "$root$conf"
inside systemctl reload redmutexd.service
assert_refuses 'all hosts would reboot at once'
ok "in turn: a local lock is refused"
