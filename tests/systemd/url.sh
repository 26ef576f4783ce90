# SPDX-License-Identifier: MIT
# shellcheck shell=bash disable=SC2154
#
# A URL in two services of one user. Sourced by tests/support/systemd-nspawn.sh, after user.sh.

url=redis://127.0.0.1:6390
inside systemd-run --quiet --unit=url-redis redis-server --port 6390 --save ''

# has_key NAME
has_key()
{
	[ "$(inside redis-cli -p 6390 exists "red_mutex_lock:$1" 2>/dev/null)" = 1 ]
}

# has_url_daemons N
has_url_daemons()
{
	[ "$(inside pgrep -cfx 'redmutexd --private')" = "$1" ]
}

# begin_url_service NAME PROPERTY...: a job under the lock NAME. After SIGTERM, it succeeds if it still has
# its lock a second later.
begin_url_service()
{
	local name=$1
	local job="trap 'sleep 1; exec $redmutex exists $name' TERM; sleep 300 & wait"
	shift
	inside systemd-run --quiet --unit="url-$name" --uid=carol --setenv=REDMUTEX_URL="$url" \
		"${@/#/--property=}" "$redmutex" run "$name" -- /bin/sh -c "$job"
	await "$name has its lock" has_key "$name"
}

begin_url_service one
begin_url_service two
begin_url_service three ProtectSystem=strict ProtectHome=yes
has_url_daemons 3 || fail "the services don't have a daemon each"
ok "each service has its own daemon for a URL"

inside systemctl stop url-one.service
is_state url-one.service inactive || fail "the job lost its lock while its service was stopping"
! has_key one || fail "the lock of a service that was stopped remains"
inside systemctl kill --signal=SIGKILL url-three.service
await "the other daemons end" has_url_daemons 1
if ! is_state url-two.service active || ! has_key two; then
	fail "the end of a service has cost another its lock"
fi
inside systemctl stop url-two.service
inside systemctl stop url-redis.service
inside systemctl reset-failed url-three.service
ok "a service finishes under its lock, and its end does not affect others"
