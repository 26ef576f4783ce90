#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Checks which directory includes which, and that each header compiles by itself. Reads the sources in
# $srcdir, compiles headers with $CC, and looks into the objects that were built in this directory.
set -euo pipefail
export LC_ALL=C

srcdir=${srcdir:-.}
CC=${CC:-cc}
CPPFLAGS=${CPPFLAGS:-}
build=$PWD
faults=$(mktemp)
trap 'rm -f "$faults"' EXIT

fault()
{
	echo "$*" | tee -a "$faults"
}

# find_room FILE: $room is the row of the tables below that rules it
find_room()
{
	case $1 in
	proto/*) room=proto ;;
	common/*) room=common ;;
	daemon/util/*) room=util ;;
	daemon/core/*) room=core ;;
	daemon/store/*) room=store ;;
	daemon/conf/*) room=conf ;;
	daemon/journal/*) room=journal ;;
	daemon/serve/*) room=serve ;;
	daemon/server/*) room=server ;;
	daemon/*) room=main ;;
	client/redmutex.h) room=public ;;
	client/redmutex.c | client/cmd*) room='command' ;;
	client/*) room=library ;;
	esac
}

# own headers that a room may include, as a pattern of what stands between the quotes
own_allowed()
{
	local stores='store/open.h|store/settings.h|store/env.h'

	case $1 in
	proto) echo 'proto/*|*.def' ;;
	common) echo 'common/*|proto/*' ;;
	util) echo 'util/*|proto/name.h|proto/span.h' ;;
	core) echo 'core/*|util/*|proto/name.h|proto/lock_options.h' ;;
	store) echo 'store/*|core/*|util/*|proto/name.h' ;;
	conf) echo "conf/*|core/*|$stores|store/url.h|store/login.h|util/*|common/*|proto/*" ;;
	journal) echo "journal/*|core/*|util/*|proto/*" ;;
	serve) echo "serve/*|conf/*|core/*|$stores|util/*|common/*|proto/*" ;;
	server) echo "server/*|journal/*|serve/*|conf/*|core/*|$stores|util/*|common/*|proto/*" ;;
	main) echo "as_service.h|unknown_users.h|user_*.h|server/*|journal/*|serve/*|conf/*|core/*|$stores|util/*|common/*|proto/*" ;;
	public) echo '' ;;
	command) echo 'redmutex.h|client/redmutex.h|cmd.h|client/cmd*.h|common/*' ;;
	library) echo 'client/*|redmutex.h|common/*|proto/*' ;;
	esac
}

# The files of a room that form a tree, lowest first: each may include and call what stands before
# it. Those with a + between them are one machine in several files.
order_of()
{
	case $1 in
	core)
		# plain data with functions of its own, and the contract with stores
		echo clock mistake token timer lease claim fairness stagger keys store command holder
		echo ledger backlog presave section sections lock_request view stats env released
		# what is known of mutexes
		echo state
		# who waits, and what runs beside the slots
		echo order placeholder queue task cleanup host_queue
		# a claim of this daemon, and the command that changes it
		echo slot
		# who has it, and what follows a holder
		echo grant
		# what clients ask for
		echo renew acquire inspect
		# one mutex
		echo mutex
		# all of them, and what outlives the process
		echo table adopt saved_fields table_save table_presave table_load
		;;
	store)
		echo env backoff counters settings server_error resp slots url
		# one connection, and what is said on it
		echo log_throttle tls resolve login conn script script_reply handshake
		echo link+link_private+link_command
		# one server, and where it is
		echo watch sentinel redis
		# stores made of others
		echo cluster+cluster_private+cluster_redirect+cluster_map
		echo quorum+quorum_private+quorum_footprint+quorum_slots+quorum_decide+quorum_watch
		# from a url to a store
		echo memory open
		;;
	journal)
		echo journal_cell journal_origin state_file journal_space journal_v1 journal journal_recover
		;;
	serve)
		echo buffer socket_path peer account fd_passing
		# what is known of clients and their requests
		echo env state server_sections scheduler owner call
		# what clients are told
		echo session_output describe gauges stats metrics list answer
		# what they want, and their end
		echo session_end command session listener
		;;
	server)
		echo greeter sweeper saved_fields handover_state handover_save handover_load handover+server
		;;
	esac
}

# by room and file, without the ending: where it stands in the order of its room
declare -A rank
for room in core store journal serve server; do
	n=0
	for rung in $(order_of "$room"); do
		n=$((n + 1))
		for name in ${rung//+/ }; do
			rank[$room/$name]=$n
		done
	done
done

# system headers that a room must not include
system_forbidden()
{
	local world='event.h|event2/*|hiredis/*|ini.h|systemd/*'
	local sockets='sys/socket.h|sys/un.h|sys/epoll.h|poll.h|netinet/*|arpa/*|netdb.h'

	case $1 in
	proto | common | core) echo "$world|$sockets|time.h|sys/time.h" ;;
	util) echo "event.h|event2/*|hiredis/*|ini.h" ;;
	store) echo "ini.h|systemd/*" ;;
	conf) echo "event.h|event2/*|hiredis/*|systemd/*|$sockets" ;;
	journal) echo "$world|$sockets" ;;
	serve | server) echo "hiredis/*|ini.h" ;;
	main) echo "hiredis/*|ini.h" ;;
	public) echo "$world|$sockets" ;;
	command | library) echo "$world|uthash.h" ;;
	esac
}

# matches TEXT PATTERN|PATTERN...
matches()
{
	local text=$1 pattern
	local IFS='|'

	set -f
	for pattern in $2; do
		# shellcheck disable=SC2254 # it is a pattern
		case $text in
		$pattern)
			set +f
			return 0
			;;
		esac
	done
	set +f
	return 1
}

# A build in the source tree leaves lua_texts.c there, which is generated.
sources()
{
	(cd "$srcdir" && find proto common daemon client -name '*.[ch]' ! -name lua_texts.c | sort)
}

declare -A own system
for room in proto common util core store conf journal serve server main public command library; do
	own[$room]=$(own_allowed "$room")
	system[$room]=$(system_forbidden "$room")
done

mapfile -t files < <(sources)
n=0
for file in "${files[@]}"; do
	find_room "$file"
	self=${file#daemon/}
	n=$((n + 1))
	case $room in
	core | store | journal | serve | server)
		[ -n "${rank[${self%.[ch]}]:-}" ] ||
			fault "$file: has no place in the order of files of $room"
		;;
	esac
done
# One grep(1) for all of them, since thousands of processes took half a minute.
while IFS=: read -r file line what; do
	find_room "$file"
	self=${file#daemon/}
	mine=${rank[${self%.[ch]}]:-}
	name=${what:1:-1}
	case $what in
	'"config.h"') ;;
	'"'*) matches "$name" "${own[$room]}" || fault "$file:$line: $room must not know $what" ;;
	'<'*) ! matches "$name" "${system[$room]}" || fault "$file:$line: $room must not know $what" ;;
	esac
	[[ -n $mine && $what == "\"$room/"*.h\" ]] || continue
	[ "${rank[${name%.h}]:-0}" -le "$mine" ] ||
		fault "$file:$line: must not know daemon/$name, which stands above it"
done < <(cd "$srcdir" && grep -nE '^[[:blank:]]*#[[:blank:]]*include' "${files[@]}" |
	sed -E 's/^([^:]*:[0-9]*:)[^"<]*(["<][^">]*[">]).*/\1\2/')
echo "$n files looked at for what they include"

# Headers are compiled twice in one file each, which proves the guard too.
n=0
alone=$(mktemp -d)
trap 'rm -rf "$faults" "$alone"' EXIT
for file in "${files[@]}"; do
	[[ $file == *.h ]] || continue
	n=$((n + 1))
	printf '#include "%s"\n#include "%s"\n' "$file" "$file" >"$alone/${file//\//_}.c"
done
# shellcheck disable=SC2086 # these are lists
$CC $CPPFLAGS -std=gnu11 -D_GNU_SOURCE -Wall -Wextra -Werror -I"$build" -I"$srcdir" \
	-I"$srcdir/daemon" -fsyntax-only "$alone"/*.c || fault "a header does not compile by itself"
echo "$n headers compiled by themselves"

# What was built shows what no include does: a declaration of one's own, or a libc call.
forbidden='socket|connect|bind|listen|accept4?|send(to|msg)?|recv(from|msg)?|poll|epoll_.*|select'
forbidden+='|event_.*|evbuffer_.*|bufferevent_.*|redis.*|sd_.*'
forbidden+='|time|gettimeofday|clock_gettime|getrandom|random|rand'
for room in proto daemon/core; do
	extra=
	[ "$room" = proto ] && extra='|malloc|calloc|realloc|reallocarray|strn?dup|v?asprintf|open|read|write'
	objects=$(find "$room" -name '*.o')
	if [ -z "$objects" ]; then
		fault "$room: there are no objects in $build"
		continue
	fi
	# shellcheck disable=SC2086 # it is a list
	hits=$(nm -uA $objects | sed -nE "s/^([^:]*):.* U ($forbidden$extra)(@.*)?$/\1: must not call \2/p")
	[ -z "$hits" ] || fault "$hits"
	echo "$room: $(echo "$objects" | wc -w) objects looked at for what they call"
done

# Nor does an include show who calls whom where a header has the insides of several files.
for room in core store journal serve server; do
	objects=$(find "daemon/$room" -name '*.o' ! -name 'tests_*')
	# shellcheck disable=SC2086 # it is a list
	hits=$(nm -A $objects | awk -v order="$(order_of "$room" | tr '\n' ' ')" -v room="$room" '
		BEGIN {
			n = split(order, rungs, " ")
			for (i = 1; i <= n; i++) {
				m = split(rungs[i], names, "+")
				for (j = 1; j <= m; j++)
					rank[names[j]] = i
			}
		}
		{
			file = $1
			sub(/^.*\//, "", file)
			sub(/\.o:.*$/, "", file)
			if ($(NF - 1) ~ /^[TDRB]$/)
				home[$NF] = file
			else if ($(NF - 1) == "U")
				calls[file " " $NF]
		}
		END {
			for (call in calls) {
				split(call, part, " ")
				other = home[part[2]]
				if (rank[part[1]] && rank[other] > rank[part[1]])
					print "daemon/" room "/" part[1] ".c: must not call " part[2] \
						"(), which stands above it in " other ".c"
			}
		}')
	[ -z "$hits" ] || fault "$hits"
	echo "$room: $(echo "$objects" | wc -w) objects looked at for whom they call"
done

[ ! -s "$faults" ]
