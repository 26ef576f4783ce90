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
	$(LIBEVENT_LIBS) $(TLS_LIBS) $(HIREDIS_LIBS) $(INIH_LIBS) -lrt

sbin_PROGRAMS += daemon/redmutexd
daemon_redmutexd_SOURCES = \
	daemon/main.c \
	daemon/process/background.c \
	daemon/process/clock.c \
	daemon/process/core_dumps.c \
	daemon/process/identity.c \
	daemon/process/idle_exit.c \
	daemon/process/impersonate.c \
	daemon/process/lifecycle.c \
	daemon/process/new_sections.c \
	daemon/process/program.c \
	daemon/process/random.c \
	daemon/process/reload.c \
	daemon/process/root_files.c \
	daemon/process/self_path.c \
	daemon/process/service_manager.c \
	daemon/process/signals.c \
	daemon/process/state_path.c \
	daemon/process/state_watch.c \
	daemon/process/unknown_users.c \
	daemon/url/control.c \
	daemon/url/doorbell.c \
	daemon/url/first_login.c \
	daemon/url/outer_job.c \
	daemon/url/socket_files.c \
	daemon/url/url_daemon.c \
	daemon/url/zombies.c \
	daemon/user/config_choice.c \
	daemon/user/outdated.c \
	daemon/user/singleton.c \
	daemon/user/slots.c \
	daemon/user/state.c \
	daemon/user/upgrade_failure.c \
	daemon/user/user_config.c
daemon_redmutexd_CPPFLAGS = $(AM_CPPFLAGS) -DSYSCONFDIR='"$(sysconfdir)"'
daemon_redmutexd_LDADD = $(daemon_libs)
