# SPDX-License-Identifier: MIT
# The rooms, each before those that it uses, and what they are made with.
core_libs = \
	daemon/core/libcore.a \
	daemon/util/libutil.a \
	common/libcommon.a \
	proto/libproto.a \
	$(LIBSYSTEMD_LIBS)
daemon_libs = \
	daemon/server/libserver.a \
	daemon/serve/libserve.a \
	daemon/journal/libjournal.a \
	daemon/conf/libconf.a \
	daemon/store/libstore.a \
	$(core_libs) \
	$(LIBEVENT_LIBS) $(TLS_LIBS) $(HIREDIS_LIBS) $(INIH_LIBS)

sbin_PROGRAMS += daemon/redmutexd
daemon_redmutexd_SOURCES = \
	daemon/as_service.c \
	daemon/as_service.h \
	daemon/main.c \
	daemon/unknown_users.c \
	daemon/unknown_users.h \
	daemon/user_daemon.c \
	daemon/user_daemon.h \
	daemon/user_singleton.c \
	daemon/user_singleton.h \
	daemon/user_slots.c \
	daemon/user_slots.h \
	daemon/user_state.c \
	daemon/user_state.h
daemon_redmutexd_CPPFLAGS = $(AM_CPPFLAGS) -DSYSCONFDIR='"$(sysconfdir)"'
daemon_redmutexd_LDADD = $(daemon_libs)

man_MANS += daemon/redmutexd.8
EXTRA_DIST += daemon/redmutexd.8
