# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/store/libstore.a
daemon_store_libstore_a_SOURCES = \
	daemon/store/cluster/cluster.c \
	daemon/store/cluster/judges.c \
	daemon/store/cluster/map.c \
	daemon/store/cluster/redirect.c \
	daemon/store/memory.c \
	daemon/store/message.c \
	daemon/store/open.c \
	daemon/store/quorum/advice.c \
	daemon/store/quorum/decide.c \
	daemon/store/quorum/history.c \
	daemon/store/quorum/placement.c \
	daemon/store/quorum/quorum.c \
	daemon/store/quorum/scan.c \
	daemon/store/quorum/slots.c \
	daemon/store/quorum/watch.c \
	daemon/store/redis/commands/resp.c \
	daemon/store/redis/commands/script.c \
	daemon/store/redis/commands/script_reply.c \
	daemon/store/redis/conn/conn.c \
	daemon/store/redis/conn/conn_timeout.c \
	daemon/store/redis/conn/error_reply.c \
	daemon/store/redis/conn/log_throttle.c \
	daemon/store/redis/conn/login.c \
	daemon/store/redis/conn/patience.c \
	daemon/store/redis/conn/resolve.c \
	daemon/store/redis/conn/server_error.c \
	daemon/store/redis/link/handshake.c \
	daemon/store/redis/link/link.c \
	daemon/store/redis/link/link_error.c \
	daemon/store/redis/link/link_fence.c \
	daemon/store/redis/link/link_pipeline.c \
	daemon/store/redis/link/link_pubsub.c \
	daemon/store/redis/link/link_queue.c \
	daemon/store/redis/link/link_reply.c \
	daemon/store/redis/link/link_write.c \
	daemon/store/redis/link/restart.c \
	daemon/store/redis/link/warnings.c \
	daemon/store/redis/link/watch.c \
	daemon/store/redis/redis.c \
	daemon/store/redis/replicas/census.c \
	daemon/store/redis/replicas/confirm.c \
	daemon/store/redis/replicas/replica_rule.c \
	daemon/store/redis/replicas/replicas.c \
	daemon/store/redis/replicas/topology.c \
	daemon/store/redis/sentinel/sentinel.c \
	daemon/store/redis/sentinel/sentinel_choice.c \
	daemon/store/redis/sentinel/sentinel_opinion.c \
	daemon/store/redis/sentinel/sentinel_peer.c \
	daemon/store/redis/sentinel/sentinel_vouch.c \
	daemon/store/redis/to_cluster.c \
	daemon/store/settings.c \
	daemon/store/slots.c \
	daemon/store/url.c \
	daemon/store/url_servers.c

# The scripts in Lua, and the functions that they include. Each script becomes a string of C.
lua_scripts = \
	daemon/store/redis/lua/acquire.lua \
	daemon/store/redis/lua/acquire_shared.lua \
	daemon/store/redis/lua/acquire_slot.lua \
	daemon/store/redis/lua/acquire_writer.lua \
	daemon/store/redis/lua/advise.lua \
	daemon/store/redis/lua/arm.lua \
	daemon/store/redis/lua/break.lua \
	daemon/store/redis/lua/cooldown.lua \
	daemon/store/redis/lua/extend.lua \
	daemon/store/redis/lua/extend_shared.lua \
	daemon/store/redis/lua/history.lua \
	daemon/store/redis/lua/look.lua \
	daemon/store/redis/lua/offer.lua \
	daemon/store/redis/lua/raise.lua \
	daemon/store/redis/lua/records.lua \
	daemon/store/redis/lua/release.lua \
	daemon/store/redis/lua/release_shared.lua \
	daemon/store/redis/lua/release_slot.lua \
	daemon/store/redis/lua/replace.lua \
	daemon/store/redis/lua/restore.lua \
	daemon/store/redis/lua/serve.lua \
	daemon/store/redis/lua/successes.lua
lua_functions = \
	daemon/store/redis/lua/functions/announce.lua \
	daemon/store/redis/lua/functions/count_taken.lua \
	daemon/store/redis/lua/functions/describe_holder.lua \
	daemon/store/redis/lua/functions/describe_rival.lua \
	daemon/store/redis/lua/functions/describe_sharer.lua \
	daemon/store/redis/lua/functions/disarm_counter.lua \
	daemon/store/redis/lua/functions/fence.lua \
	daemon/store/redis/lua/functions/find_data.lua \
	daemon/store/redis/lua/functions/flag_counter.lua \
	daemon/store/redis/lua/functions/free_slots.lua \
	daemon/store/redis/lua/functions/held_reply.lua \
	daemon/store/redis/lua/functions/last_expiry.lua \
	daemon/store/redis/lua/functions/members.lua \
	daemon/store/redis/lua/functions/new_clock.lua \
	daemon/store/redis/lua/functions/probe_write.lua \
	daemon/store/redis/lua/functions/publish.lua \
	daemon/store/redis/lua/functions/queue/describe_queue.lua \
	daemon/store/redis/lua/functions/queue/enter_or_publish.lua \
	daemon/store/redis/lua/functions/queue/enter_queue.lua \
	daemon/store/redis/lua/functions/queue/give_turns.lua \
	daemon/store/redis/lua/functions/queue/hand_over.lua \
	daemon/store/redis/lua/functions/queue/has_flag.lua \
	daemon/store/redis/lua/functions/queue/leave_queue.lua \
	daemon/store/redis/lua/functions/queue/list_waiters.lua \
	daemon/store/redis/lua/functions/queue/may_take.lua \
	daemon/store/redis/lua/functions/queue/notify.lua \
	daemon/store/redis/lua/functions/queue/pass_on.lua \
	daemon/store/redis/lua/functions/queue/queue.lua \
	daemon/store/redis/lua/functions/queue/set_turn.lua \
	daemon/store/redis/lua/functions/read_announcement.lua \
	daemon/store/redis/lua/functions/read_clock.lua \
	daemon/store/redis/lua/functions/read_lock.lua \
	daemon/store/redis/lua/functions/read_rival.lua \
	daemon/store/redis/lua/functions/read_slots.lua \
	daemon/store/redis/lua/functions/renew_announcement.lua \
	daemon/store/redis/lua/functions/rival_slots.lua \
	daemon/store/redis/lua/functions/shared_offers.lua \
	daemon/store/redis/lua/functions/stamp.lua \
	daemon/store/redis/lua/functions/start_grace.lua \
	daemon/store/redis/lua/functions/with_notes.lua
# The files whose constants the scripts may use.
lua_constants = \
	daemon/core/data/store.h \
	daemon/core/data/token.h \
	daemon/store/redis/commands/script.h \
	daemon/store/redis/lua/constants.lua
lua_sources = $(lua_constants) $(lua_scripts) $(lua_functions) daemon/store/redis/lua/embed.awk
EXTRA_DIST += $(lua_sources) daemon/store/redis/lua/README.md
nodist_daemon_store_libstore_a_SOURCES = daemon/store/redis/lua_texts.c
CLEANFILES += daemon/store/redis/lua_texts.c
daemon/store/redis/lua_texts.c: $(lua_sources)
	$(AM_V_GEN)$(MKDIR_P) daemon/store/redis && \
		$(AWK) -f $(srcdir)/daemon/store/redis/lua/embed.awk $(lua_constants:%=$(srcdir)/%) \
			$(lua_scripts:%=$(srcdir)/%) > $@.tmp && mv $@.tmp $@

if HAVE_TLS
daemon_store_libstore_a_SOURCES += daemon/store/redis/conn/tls.c
endif
