# SPDX-License-Identifier: MIT
# Compiled by `make check`, so that they do not rot; run by `make bench`.
bench_programs = \
	bench/bench_bare \
	bench/bench_command \
	bench/bench_daemon \
	bench/bench_direct \
	bench/bench_many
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
	bench/table \
	bench/url

# What is true now, in a table and in charts; BENCH_FLAGS=-w puts both into the tree.
bench: all-am $(bench_programs)
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/table $(BENCH_FLAGS)
	BUILD_DIR=$(abs_builddir) $(srcdir)/bench/charts $(BENCH_FLAGS)
.PHONY: bench
