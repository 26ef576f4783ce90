# SPDX-License-Identifier: MIT
# Compiled by `make check`, so that they do not rot; run by `make bench`.
bench_programs = \
	bench/bench_bare \
	bench/bench_command \
	bench/bench_crowd \
	bench/bench_daemon \
	bench/bench_direct \
	bench/bench_many \
	bench/bench_wake
check_PROGRAMS += $(bench_programs)

bench_bench_bare_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_bare.c
bench_bench_bare_LDADD =

bench_bench_command_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_command.c
bench_bench_command_LDADD =

bench_bench_crowd_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_crowd.c
bench_bench_crowd_LDADD =

bench_bench_daemon_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_daemon.c
bench_bench_daemon_LDADD = proto/libproto.a

bench_bench_direct_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_direct.c
bench_bench_direct_LDADD = $(HIREDIS_LIBS)

bench_bench_many_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_many.c
bench_bench_many_LDADD =

bench_bench_wake_SOURCES = \
	bench/bench.c \
	bench/bench.h \
	bench/bench_wake.c
bench_bench_wake_LDADD = $(HIREDIS_LIBS)

EXTRA_DIST += \
	bench/RESULTS.md \
	bench/bench_redis_py \
	bench/bench_redlock.js \
	bench/chart \
	bench/charts \
	bench/command \
	bench/common.sh \
	bench/counts \
	bench/counts.txt \
	bench/flood \
	bench/fleet \
	bench/hosts \
	bench/pauses \
	bench/peers \
	bench/peers_host.js \
	bench/recovery \
	bench/rows \
	bench/run \
	bench/scale \
	bench/table \
	bench/url

# What is true now, in a table and in charts; BENCH_FLAGS=-w puts both into the tree.
bench: all-am $(bench_programs)
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/table $(BENCH_FLAGS)
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/charts $(BENCH_FLAGS)

# Where the time goes, and what grows with clients and locks: takes longer.
bench-more: all-am $(bench_programs)
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/run
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/rows
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/command
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/scale
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/pauses
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/url
.PHONY: bench bench-more
