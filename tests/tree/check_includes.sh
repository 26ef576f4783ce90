#!/bin/bash
# SPDX-License-Identifier: MIT
#
# Checks which directory includes which, and that each header compiles by itself. Reads the sources in
# $srcdir, compiles headers with $CC, and looks into the objects that were built in this directory.
set -euo pipefail
shopt -s extglob
export LC_ALL=C

srcdir=${srcdir:-.}
CC=${CC:-cc}
CPPFLAGS=${CPPFLAGS:-}
build=$PWD
errors=$(mktemp)
trap 'rm -f "$errors"' EXIT

error()
{
	echo "$*" | tee -a "$errors"
}

# find_layer FILE: sets $layer to the row of the tables below that applies to FILE
find_layer()
{
	case $1 in
	proto/*) layer=proto ;;
	common/*) layer=common ;;
	daemon/*/*)
		layer=${1#daemon/}
		layer=${layer%%/*}
		;;
	daemon/server.[ch]) layer=server ;;
	daemon/*) layer=main ;;
	client/lib/redmutex.h) layer=public ;;
	client/cli/*) layer=cli ;;
	client/lib/*) layer=lib ;;
	client/*) layer=single ;;
	esac
}

# The project's headers that a layer may include, as patterns for the text between the quotes.
own_allowed()
{
	local stores='store/open.h|store/settings.h|store/env.h'
	local serve="serve/*|history/history.h|history/shared_entries.h|conf/*|core/*|$stores|util/*|common/*|proto/*"

	case $1 in
	proto) echo 'proto/*|*.def' ;;
	common) echo 'common/*|proto/*' ;;
	util) echo 'util/*|proto/name.h|proto/span.h' ;;
	core) echo 'core/*|util/*|proto/name.h|proto/lock_options.h' ;;
	store) echo 'store/*|core/*|util/*|common/getent.h|proto/name.h|proto/error_texts.h' ;;
	conf) echo "conf/*|core/*|$stores|store/url.h|store/redis/login.h|util/*|common/*|proto/*" ;;
	journal) echo "journal/*|core/*|util/*|common/process.h|proto/*" ;;
	history) echo 'history/*|util/*|proto/*' ;;
	serve) echo "$serve" ;;
	server) echo "server.h|journal/*|$serve" ;;
	upgrade) echo "upgrade/*|server.h|journal/*|$serve" ;;
	user) echo "user/*|journal/*|$serve" ;;
	process) echo "process/*|user/*|upgrade/*|server.h|journal/*|$serve" ;;
	url) echo "url/*|process/*|server.h|$serve" ;;
	main) echo "url/*|process/*|user/*|upgrade/*|server.h|journal/*|$serve" ;;
	public) echo '' ;;
	cli) echo 'client/lib/redmutex.h|client/cli/*|common/*|proto/error_texts.h' ;;
	lib) echo 'client/lib/*|common/*|proto/*' ;;
	single) echo 'client/single.h|common/process.h' ;;
	esac
}

# The files of a layer, lowest first: each may include and call the files before it. Files joined
# by + are parts of one state machine.
order_of()
{
	case $1 in
	proto)
		echo span error_texts lock_options proto chars line name reply request
		;;
	common)
		echo input suggest url_text secrets getent process url_control
		echo user_socket user_alias user_files user_client
		;;
	util)
		echo alloc histogram keyed_hash log path_error text thread tree spares record record_row
		;;
	history)
		echo history_file history shared_entries
		;;
	user)
		echo state old_clients config_choice outdated slots user_config singleton
		;;
	core)
		# plain data with its functions, and the contract with stores
		echo clock mistake token timer lease claim fairness stagger keys store store_command holder
		echo absent ledger backlog upgrade/presave section sections lock_request view stats env released
		# the state of mutexes
		echo state
		# waiters, and commands that run beside the slots
		echo order placeholder queue take task cleanup host_queue listen grace
		# a claim of this daemon, and the command that changes it
		echo slot
		# its holder, and the next one
		echo job nest grant
		# requests of clients
		echo renew acquire inspect goodbye
		# one mutex
		echo mutex
		# all mutexes, and the state that outlives the process
		echo table adopt resume
		echo upgrade/{saved_fields,table_save,table_presave,mutex_load,table_load}
		;;
	store)
		echo env backoff message redis/counters settings redis/{server_error,resp} slots url
		# one connection and its commands
		echo redis/{log_throttle,tls,resolve,login,conn,script,script_reply,handshake,warnings}
		echo redis/link+redis/link_private+redis/link_command
		# one server, and how to find it
		echo redis/{watch,sentinel} redis/redis+redis/redis_private+redis/to_cluster
		# stores made of other stores
		echo cluster/cluster+cluster/internal+cluster/redirect+cluster/map
		echo quorum/quorum+quorum/internal+quorum/advice+quorum/scan+quorum/history+quorum/placement+quorum/slots+quorum/decide+quorum/watch
		# from a url to a store
		echo memory open
		;;
	conf)
		echo conf+conf_table+conf_types conf_dump conf_state conf_notes conf_value conf_read conf_url conf_file conf_files
		echo conf_check conf_load
		;;
	journal)
		echo journal_cell journal_origin state_file mapping journal_space journal_v1 journal journal_merge journal_recover
		;;
	serve)
		echo buffer socket_path holders/peer account fd_passing holders/{proof,survivors}
		# the state of clients and their requests
		echo env state scheduler report/shared_history server_sections holders/owner call unconfirmed holders/{lineage,enclosing}
		# replies
		echo session_output holders/detached_warning
		echo report/{log_query,lock_log,elsewhere,key_walk,slots_warning,describe,gauges,status,stats,metrics,list} answer
		# requests and connections
		echo holders/unread_proofs session_end goodbye resume user_daemon verbs session listener
		;;
	upgrade)
		echo greeter sweeper saved_fields upgrade_state upgrade_save upgrade_load upgrade
		;;
	process)
		echo clock random self_path impersonate background unknown_users state_path state_watch
		echo program service_manager reload idle_exit signals lifecycle
		;;
	url)
		echo first_login socket_files control doorbell outer_job url_daemon
		;;
	lib)
		echo internal error system structs
		# the URL daemon
		echo spawn url_address url_search url
		echo threads output resume
		# from calls to lines, and from lines to structs
		echo nesting encode decode
		# held locks and open requests
		echo lease request watch
		# the connection
		echo loop entry goodbye user_start user connection
		# reading, and waiting for an outcome
		echo reply input await
		# the other public calls
		echo dispatch check lifelines calls history status all
		;;
	cli)
		echo util text message signals names terminal live_screen json
		echo options completion_texts
		# the daemon, and the arguments that select it
		echo errors user_daemon connection subcommand
		# describing locks
		echo job holder table lock_table log_entry
		# waiting for a lock
		echo wait_options waiting_line wait
		echo commands/commands
		echo run/{state,old_jobs,program,record,lease_watch,slot_env,process_tree,environment,child}
		echo run/{locks,leftovers,guard,front,run}
		echo commands/{completion,info,lock,inspect,queue,top,monitor,admin,daemon,status,log,url_socket}
		echo main static_nss
		;;
	esac
}
ordered_layers='proto common util lib cli core store conf journal history serve upgrade user process url'

# The position of each file in the order of its layer, by path without the suffix.
declare -A rank
for layer in $ordered_layers; do
	n=0
	for rung in $(order_of "$layer"); do
		n=$((n + 1))
		for name in ${rung//+/ }; do
			rank[$layer/$name]=$n
		done
	done
done

# system headers that a layer must not include
system_forbidden()
{
	local world='event.h|event2/*|hiredis/*|ini.h|systemd/*'
	local sockets='sys/socket.h|sys/un.h|sys/epoll.h|poll.h|netinet/*|arpa/*|netdb.h'

	case $1 in
	proto | core) echo "$world|$sockets|time.h|sys/time.h" ;;
	common) echo "$world|time.h|sys/time.h" ;;
	util) echo "event.h|event2/*|hiredis/*|ini.h" ;;
	store) echo "ini.h|systemd/*" ;;
	conf) echo "event.h|event2/*|hiredis/*|systemd/*|$sockets" ;;
	journal | history) echo "$world|$sockets" ;;
	serve | server | upgrade) echo "hiredis/*|ini.h" ;;
	user | process | url | main) echo "hiredis/*|ini.h" ;;
	public) echo "$world|$sockets" ;;
	cli | lib | single) echo "$world|uthash.h" ;;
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

# A build in the source tree leaves the generated *_texts.c there. common/compat replaces system headers.
sources()
{
	(cd "$srcdir" && find proto common daemon client -name '*.[ch]' ! -name '*_texts.c' ! -path 'common/compat/*' | sort)
}

declare -A own system
for layer in proto common util core store conf journal history serve server upgrade user process url main public cli lib single; do
	own[$layer]=$(own_allowed "$layer")
	system[$layer]=$(system_forbidden "$layer")
done

mapfile -t files < <(sources)
n=0
for file in "${files[@]}"; do
	find_layer "$file"
	self=${file#@(daemon|client)/}
	n=$((n + 1))
	[[ " $ordered_layers " != *" $layer "* || -n ${rank[${self%.[ch]}]:-} ]] ||
		error "$file: missing from the order of files in $layer"
done
# One grep(1) for all of them, since thousands of processes took half a minute.
while IFS=: read -r file line what; do
	find_layer "$file"
	self=${file#@(daemon|client)/}
	mine=${rank[${self%.[ch]}]:-}
	name=${what:1:-1}
	case $what in
	'"config.h"') ;;
	'"'*) matches "$name" "${own[$layer]}" || error "$file:$line: $layer must not include $what" ;;
	'<'*) ! matches "$name" "${system[$layer]}" || error "$file:$line: $layer must not include $what" ;;
	esac
	name=${name#client/}
	[[ -n $mine && $what == \"* && $name == "$layer/"*.h ]] || continue
	[ "${rank[${name%.h}]:-0}" -le "$mine" ] ||
		error "$file:$line: must not include $what, which comes after it"
done < <(cd "$srcdir" && grep -nE '^[[:blank:]]*#[[:blank:]]*include' "${files[@]}" |
	sed -E 's/^([^:]*:[0-9]*:)[^"<]*(["<][^">]*[">]).*/\1\2/')
echo "$n files checked for their includes"

# Headers are compiled twice in one file each, which proves the guard too.
n=0
alone=$(mktemp -d)
trap 'rm -rf "$errors" "$alone"' EXIT
for file in "${files[@]}"; do
	[[ $file == *.h ]] || continue
	n=$((n + 1))
	printf '#include "%s"\n#include "%s"\n' "$file" "$file" >"$alone/${file//\//_}.c"
done
# shellcheck disable=SC2086 # these are lists
$CC $CPPFLAGS -std=gnu11 -D_GNU_SOURCE -Wall -Wextra -Werror -I"$build" -I"$srcdir" \
	-I"$srcdir/daemon" -fsyntax-only "$alone"/*.c || error "a header does not compile by itself"
echo "$n headers compiled by themselves"

# What was built shows what no include does: a declaration of one's own, or a libc call.
forbidden='socket|connect|bind|listen|accept4?|send(to|msg)?|recv(from|msg)?|poll|epoll_.*|select'
forbidden+='|event_.*|evbuffer_.*|bufferevent_.*|redis.*|sd_.*'
forbidden+='|time|gettimeofday|clock_gettime|getrandom|random|rand'
for layer in proto daemon/core; do
	extra=
	[ "$layer" = proto ] && extra='|malloc|calloc|realloc|reallocarray|strn?dup|v?asprintf|open|read|write'
	objects=$(find "$layer" -name '*.o')
	if [ -z "$objects" ]; then
		error "$layer: there are no objects in $build"
		continue
	fi
	# shellcheck disable=SC2086 # it is a list
	hits=$(nm -uA $objects | sed -nE "s/^([^:]*):.* U ($forbidden$extra)(@.*)?$/\1: must not call \2/p")
	[ -z "$hits" ] || error "$hits"
	echo "$layer: $(echo "$objects" | wc -w) objects checked for forbidden calls"
done

# Nor does an include show who calls whom where a header has the insides of several files.
for layer in $ordered_layers; do
	dir=daemon/$layer
	[ -d "$srcdir/$dir" ] || dir=client/$layer
	[ -d "$srcdir/$dir" ] || dir=$layer
	objects=$(find "$dir" -name '*.o' ! -name 'tests_*' ! -path '*/.libs/*')
	# shellcheck disable=SC2086 # it is a list
	hits=$(nm -A $objects | awk -v order="$(order_of "$layer" | tr '\n' ' ')" -v dir="$dir" '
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
			sub("^" dir "/", "", file)
			sub(/\.o:.*$/, "", file)
			sub(/[a-z_]+-/, "", file) # the prefix of a target with flags of its own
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
					print dir "/" part[1] ".c: must not call " part[2] \
						"(), which comes after it in " other ".c"
			}
		}')
	[ -z "$hits" ] || error "$hits"
	echo "$layer: $(echo "$objects" | wc -w) objects checked for the order of calls"
done

[ ! -s "$errors" ]
