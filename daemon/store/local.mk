# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/store/libstore.a
daemon_store_libstore_a_SOURCES = \
	daemon/store/backoff.h \
	daemon/store/cluster.c \
	daemon/store/cluster.h \
	daemon/store/cluster_redirect.c \
	daemon/store/cluster_map.c \
	daemon/store/cluster_private.h \
	daemon/store/log_throttle.c \
	daemon/store/log_throttle.h \
	daemon/store/conn.c \
	daemon/store/conn.h \
	daemon/store/counters.h \
	daemon/store/env.h \
	daemon/store/handshake.c \
	daemon/store/handshake.h \
	daemon/store/link.c \
	daemon/store/link.h \
	daemon/store/link_command.c \
	daemon/store/link_private.h \
	daemon/store/login.c \
	daemon/store/login.h \
	daemon/store/memory.c \
	daemon/store/memory.h \
	daemon/store/open.c \
	daemon/store/open.h \
	daemon/store/quorum.c \
	daemon/store/quorum.h \
	daemon/store/quorum_decide.c \
	daemon/store/quorum_footprint.c \
	daemon/store/quorum_private.h \
	daemon/store/quorum_slots.c \
	daemon/store/quorum_watch.c \
	daemon/store/redis.c \
	daemon/store/redis.h \
	daemon/store/resolve.c \
	daemon/store/resolve.h \
	daemon/store/resp.c \
	daemon/store/resp.h \
	daemon/store/script.c \
	daemon/store/script.h \
	daemon/store/script_reply.c \
	daemon/store/server_error.c \
	daemon/store/server_error.h \
	daemon/store/sentinel.c \
	daemon/store/sentinel.h \
	daemon/store/settings.c \
	daemon/store/settings.h \
	daemon/store/slots.c \
	daemon/store/slots.h \
	daemon/store/tls.h \
	daemon/store/url.c \
	daemon/store/url.h \
	daemon/store/watch.c \
	daemon/store/watch.h

# The scripts in Lua, and the blocks that they include. Each script becomes a string of C.
lua_scripts = \
	daemon/store/lua/acquire.lua \
	daemon/store/lua/acquire_slot.lua \
	daemon/store/lua/acquire_writer.lua \
	daemon/store/lua/break.lua \
	daemon/store/lua/cooldown.lua \
	daemon/store/lua/extend.lua \
	daemon/store/lua/join.lua \
	daemon/store/lua/leave.lua \
	daemon/store/lua/look.lua \
	daemon/store/lua/raise.lua \
	daemon/store/lua/release.lua \
	daemon/store/lua/release_slot.lua \
	daemon/store/lua/replace.lua \
	daemon/store/lua/serve.lua \
	daemon/store/lua/stay.lua
lua_blocks = \
	daemon/store/lua/blocks/announce.lua \
	daemon/store/lua/blocks/free_slots.lua \
	daemon/store/lua/blocks/give_turn.lua \
	daemon/store/lua/blocks/keep_fence.lua \
	daemon/store/lua/blocks/next_fence.lua \
	daemon/store/lua/blocks/pass_on.lua \
	daemon/store/lua/blocks/publish.lua \
	daemon/store/lua/blocks/queue.lua \
	daemon/store/lua/blocks/read_clock.lua \
	daemon/store/lua/blocks/read_lock.lua \
	daemon/store/lua/blocks/read_slots.lua \
	daemon/store/lua/blocks/shared_expiry.lua \
	daemon/store/lua/blocks/take_alone.lua \
	daemon/store/lua/blocks/tell.lua \
	daemon/store/lua/blocks/wait.lua
EXTRA_DIST += $(lua_scripts) $(lua_blocks) daemon/store/lua/embed.awk
nodist_daemon_store_libstore_a_SOURCES = daemon/store/lua_texts.c
CLEANFILES += daemon/store/lua_texts.c
daemon/store/lua_texts.c: $(lua_scripts) $(lua_blocks) daemon/store/lua/embed.awk
	$(AM_V_GEN)$(MKDIR_P) daemon/store && \
		$(AWK) -f $(srcdir)/daemon/store/lua/embed.awk \
			$(lua_scripts:%=$(srcdir)/%) > $@.tmp && mv $@.tmp $@

if HAVE_TLS
daemon_store_libstore_a_SOURCES += daemon/store/tls.c
endif
