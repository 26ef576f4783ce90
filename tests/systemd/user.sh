# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# redmutex --user in services of one user. Sourced by tests/support/systemd-nspawn.sh.

inside useradd --create-home carol

# from_login COMMAND...: of redmutex
from_login()
{
	inside setpriv --reuid=carol --regid=carol --clear-groups env HOME=/home/carol "$redmutex" --user "$@"
}

# begin_service UNIT PROPERTY...: a job of hers under the lock UNIT
begin_service()
{
	local unit=$1
	shift
	inside systemd-run --quiet --unit="$unit" --uid=carol "${@/#/--property=}" \
		"$redmutex" --user run "$unit" -- /bin/sleep 300
	await "$unit has its lock" from_login exists "$unit"
}

# keeps_lock UNIT
keeps_lock()
{
	is_state "$1.service" active || fail "$1: the job was ended"
	from_login run -n "$1" -- /bin/true && fail "$1: the lock has a second holder"
	return 0
}

begin_service first PrivateTmp=yes
begin_service second PrivateTmp=yes
begin_service third PrivateTmp=yes ProtectHome=yes
for unit in first second third; do
	keeps_lock "$unit"
done
[ "$(inside pgrep -cxu carol redmutexd)" = 1 ] || fail "carol has several daemons"
ok "a user's services and his login have one daemon"

# The daemon belongs to the first service, and ends with it, as with a login or a CI job.
inside systemctl stop first.service
from_login run -w 10 first -- /bin/true || fail "the lock of a service that was stopped"
keeps_lock second
keeps_lock third
[ "$(inside pgrep -cxu carol redmutexd)" = 1 ] || fail "carol has several daemons"
inside systemctl stop second.service third.service
ok "services go on under their locks when the user daemon has ended with another one"
