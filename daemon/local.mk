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
	daemon/history/libhistory.a \
	daemon/journal/libjournal.a \
	daemon/conf/libconf.a \
	daemon/store/libstore.a \
	$(core_libs) \
	$(LIBEVENT_LIBS) $(TLS_LIBS) $(HIREDIS_LIBS) $(INIH_LIBS)

sbin_PROGRAMS += daemon/redmutexd
daemon_redmutexd_SOURCES = \
	daemon/main.c \
	daemon/url/control.c \
	daemon/url/control.h \
	daemon/url/doorbell.c \
	daemon/url/doorbell.h \
	daemon/url/first_login.c \
	daemon/url/first_login.h \
	daemon/url/outer_job.c \
	daemon/url/outer_job.h \
	daemon/url/url_daemon.c \
	daemon/url/url_daemon.h \
	daemon/url/socket_files.c \
	daemon/url/socket_files.h \
	daemon/process/background.c \
	daemon/process/background.h \
	daemon/process/clock.c \
	daemon/process/clock.h \
	daemon/process/idle_exit.c \
	daemon/process/idle_exit.h \
	daemon/process/impersonate.c \
	daemon/process/impersonate.h \
	daemon/process/lifecycle.c \
	daemon/process/lifecycle.h \
	daemon/process/program.c \
	daemon/process/program.h \
	daemon/process/random.c \
	daemon/process/random.h \
	daemon/process/reload.c \
	daemon/process/reload.h \
	daemon/process/self_path.c \
	daemon/process/self_path.h \
	daemon/process/service_manager.c \
	daemon/process/service_manager.h \
	daemon/process/signals.c \
	daemon/process/signals.h \
	daemon/process/state_path.c \
	daemon/process/state_path.h \
	daemon/process/state_watch.c \
	daemon/process/state_watch.h \
	daemon/process/unknown_users.c \
	daemon/process/unknown_users.h \
	daemon/user/config_choice.c \
	daemon/user/config_choice.h \
	daemon/user/user_config.c \
	daemon/user/user_config.h \
	daemon/user/old_clients.c \
	daemon/user/old_clients.h \
	daemon/user/outdated.c \
	daemon/user/outdated.h \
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
