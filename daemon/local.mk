# SPDX-License-Identifier: MIT
# The layers in link order, followed by the system libraries that they need.
core_libs = \
	daemon/core/libcore.a \
	daemon/util/libutil.a \
	common/libcommon.a \
	proto/libproto.a \
	$(LIBSYSTEMD_LIBS)
daemon_libs = \
	daemon/libserver.a \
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
	daemon/user/daemon.c \
	daemon/user/daemon.h \
	daemon/user/singleton.c \
	daemon/user/singleton.h \
	daemon/user/slots.c \
	daemon/user/slots.h \
	daemon/user/state.c \
	daemon/user/state.h
daemon_redmutexd_CPPFLAGS = $(AM_CPPFLAGS) -DSYSCONFDIR='"$(sysconfdir)"'
daemon_redmutexd_LDADD = $(daemon_libs)

man_MANS += daemon/redmutexd.8
EXTRA_DIST += daemon/redmutexd.8
