# SPDX-License-Identifier: MIT
# bench/run uses these programs. `make check` compiles them too, so that they do not rot.
bench_programs = \
	bench/bench_bare \
	bench/bench_command \
	bench/bench_daemon \
	bench/bench_direct \
	bench/bench_library \
	bench/bench_many \
	bench/bench_relay \
	bench/bench_scaling \
	bench/library_cost
check_PROGRAMS += $(bench_programs)

bench_common = bench/load/bench.c
bench_bench_bare_SOURCES = bench/load/bench_bare.c $(bench_common)
bench_bench_bare_LDADD =
bench_bench_command_SOURCES = bench/load/bench_command.c $(bench_common)
bench_bench_command_LDADD =
bench_bench_daemon_SOURCES = bench/load/bench_daemon.c $(bench_common)
bench_bench_daemon_LDADD = proto/libproto.a
bench_bench_direct_SOURCES = bench/load/bench_direct.c $(bench_common)
bench_bench_direct_LDADD = $(HIREDIS_LIBS)
bench_bench_library_SOURCES = bench/load/bench_library.c $(bench_common)
bench_bench_library_LDADD = client/libredmutex.la
bench_bench_library_LDFLAGS = $(AM_LDFLAGS) -no-install
bench_bench_many_SOURCES = bench/load/bench_many.c $(bench_common)
bench_bench_many_LDADD = common/libcommon.a
bench_bench_relay_SOURCES = bench/load/bench_relay.c $(bench_common)
bench_bench_relay_LDADD =
bench_bench_scaling_SOURCES = bench/load/bench_scaling.c
bench_bench_scaling_LDADD = client/libredmutex.la
bench_bench_scaling_LDFLAGS = $(AM_LDFLAGS) -no-install
bench_library_cost_SOURCES = bench/load/library_cost.c
bench_library_cost_LDADD = client/libredmutex.la
bench_library_cost_LDFLAGS = $(AM_LDFLAGS) -no-install

EXTRA_DIST += \
	bench/application \
	bench/background-job \
	bench/bystander-latency \
	bench/chart \
	bench/command-overhead \
	bench/common.sh \
	bench/crash-recovery \
	bench/dead-replica \
	bench/distant-hosts \
	bench/drain \
	bench/first-lock \
	bench/fleet \
	bench/forgetting \
	bench/host-fairness \
	bench/job-records \
	bench/last-release \
	bench/lock-cost \
	bench/marks \
	bench/other-services \
	bench/redis-crash \
	bench/replicas \
	bench/run \
	bench/scaling \
	bench/stalls \
	bench/throughput \
	bench/upgrade-pauses \
	bench/url-memory

bench-programs: $(bench_programs) tests/test_clock_preload.so
.PHONY: bench-programs
