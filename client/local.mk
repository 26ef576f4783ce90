# SPDX-License-Identifier: MIT
# The library and the command line on top of its public header.

include_HEADERS += client/lib/redmutex.h
lib_LTLIBRARIES += client/libredmutex.la

# CURRENT:REVISION:AGE, at each release:
#   1. The code changed at all since the last one: REVISION + 1.
#   2. Something was added to, removed from or changed in redmutex.h: CURRENT + 1, REVISION = 0.
#   3. Something was added, and nothing else: AGE + 1.
#   4. Something was removed or changed: AGE = 0, and a new section in libredmutex.sym.
# release	libredmutex	soname
# 1.0.8		10:8:10		libredmutex.so.0
# 1.1.0		11:0:11		libredmutex.so.0
# 1.2.0		12:0:12		libredmutex.so.0
# 1.3.0		13:0:13		libredmutex.so.0
REDMUTEX_VERSION_INFO = 13:0:13

library_sources = \
	client/lib/all.c \
	client/lib/await.c \
	client/lib/calls.c \
	client/lib/check.c \
	client/lib/connection.c \
	client/lib/decode.c \
	client/lib/dispatch.c \
	client/lib/drain.c \
	client/lib/encode.c \
	client/lib/entry.c \
	client/lib/error.c \
	client/lib/goodbye.c \
	client/lib/history.c \
	client/lib/index.c \
	client/lib/input.c \
	client/lib/kept.c \
	client/lib/lease.c \
	client/lib/lifelines.c \
	client/lib/loop.c \
	client/lib/nesting.c \
	client/lib/output.c \
	client/lib/reply.c \
	client/lib/request.c \
	client/lib/resume.c \
	client/lib/simple.c \
	client/lib/spawn.c \
	client/lib/status.c \
	client/lib/structs.c \
	client/lib/synchronize.c \
	client/lib/system.c \
	client/lib/threads.c \
	client/lib/too_old.c \
	client/lib/url.c \
	client/lib/url_address.c \
	client/lib/url_search.c \
	client/lib/user.c \
	client/lib/user_start.c \
	client/lib/warning.c \
	client/lib/watch.c
client_libredmutex_la_SOURCES = $(library_sources) $(common_libcommon_a_SOURCES) \
	$(proto_libproto_a_SOURCES)
# Flags of its own keep its objects apart from those of the programs.
client_libredmutex_la_CFLAGS = $(AM_CFLAGS)
client_libredmutex_la_CPPFLAGS = $(AM_CPPFLAGS) -DSBINDIR='"$(sbindir)"'
client_libredmutex_la_LDFLAGS = -no-undefined -version-info $(REDMUTEX_VERSION_INFO) \
	-Wl,--version-script=$(top_srcdir)/client/lib/libredmutex.sym
client_libredmutex_la_DEPENDENCIES = $(top_srcdir)/client/lib/libredmutex.sym
client_libredmutex_la_LINK = \
	AR='$(AR)' CC="$(CC) $(CFLAGS) $(PARTIAL_LINK_FLAGS) -w -fno-sanitize=all" \
	$(SHELL) $(top_srcdir)/client/lib/link.sh client/.libs/libredmutex.a \
	$(libtool_link) $(client_libredmutex_la_LDFLAGS)
EXTRA_DIST += client/lib/libredmutex.sym client/lib/link.sh

# An upgrade leaves the earlier library. If that stayed, ldconfig would prefer it to a package's.
remove-old-libraries:
	rm -f "$(DESTDIR)$(libdir)"/libredmutex.so.0.*
.PHONY: remove-old-libraries

client/redmutex.pc: $(top_srcdir)/client/lib/redmutex.pc.in config.status
	$(AM_V_GEN)$(MKDIR_P) client && cd $(top_builddir) && ./config.status --file=$@:$<
pkgconfig_DATA += client/redmutex.pc
EXTRA_DIST += client/lib/redmutex.pc.in
CLEANFILES += client/redmutex.pc

# The program has the same inside: so it needs no library of ours at run time, and starts fast.
noinst_LIBRARIES += client/libclient.a
client_libclient_a_SOURCES = $(library_sources)
client_libclient_a_CPPFLAGS = $(client_libredmutex_la_CPPFLAGS)
client_libs = client/libclient.a common/libcommon.a proto/libproto.a

bin_PROGRAMS += client/redmutex
include client/cli/local.mk
client_redmutex_SOURCES = $(command_sources)
client_redmutex_LDADD = $(client_libs)
# `run` forks: what is bound before is not looked up again in each of its processes.
client_redmutex_LDFLAGS = $(AM_LDFLAGS) -Wl,-z,now
if STATIC_COMMAND
client_redmutex_SOURCES += client/cli/static_nss.c
client_redmutex_LDFLAGS += -Wc,-static-pie -Wl,--wrap=getgrgid,--wrap=getpwuid,--wrap=getpwuid_r
endif

# Both programs in one file, which scripts/static links with musl: `make client/redmutex-single`.
EXTRA_PROGRAMS += client/redmutex-single
EXTRA_LIBRARIES += client/libsingle-command.a client/libsingle-daemon.a
client_libsingle_command_a_SOURCES = $(command_sources) $(library_sources)
client_libsingle_command_a_CPPFLAGS = $(client_libredmutex_la_CPPFLAGS) -DSINGLE -Dmain=redmutex_main
client_libsingle_command_a_CFLAGS = $(AM_CFLAGS) -Wno-missing-prototypes
client_libsingle_daemon_a_SOURCES = $(daemon_redmutexd_SOURCES)
client_libsingle_daemon_a_CPPFLAGS = $(daemon_redmutexd_CPPFLAGS) -Dmain=redmutexd_main
client_libsingle_daemon_a_CFLAGS = $(AM_CFLAGS) -Wno-missing-prototypes
client_redmutex_single_SOURCES = client/single.c
client_redmutex_single_LDADD = client/single-command.o client/libsingle-daemon.a $(daemon_libs)
# The command becomes one object that exports only its main(), so its names can't clash with the daemon's.
client/single-command.o: client/libsingle-command.a
	$(AM_V_GEN)$(CC) $(CFLAGS) $(PARTIAL_LINK_FLAGS) -r -nostdlib -o $@.tmp \
		-Wl,--whole-archive client/libsingle-command.a && \
		`$(CC) -print-prog-name=objcopy` --keep-global-symbol=redmutex_main $@.tmp $@ && rm $@.tmp

# bash loads a completion by the name of its command.
bashcompletiondir = $(datadir)/bash-completion/completions
nodist_bashcompletion_DATA = client/completion/redmutex
dist_zshcompletion_DATA = client/completion/_redmutex
dist_fishcompletion_DATA = client/completion/redmutex.fish
client/completion/redmutex: client/completion/redmutex.bash
	$(AM_V_GEN)$(MKDIR_P) client/completion && cp $(srcdir)/client/completion/redmutex.bash $@
EXTRA_DIST += client/completion/install_dir.sh client/completion/redmutex.bash
CLEANFILES += client/completion/redmutex
