# SPDX-License-Identifier: MIT
# The core a second time, with its deliberate mistakes, and a world to run it in.
check_LIBRARIES += tests/sim/libfaultycore.a
tests_sim_libfaultycore_a_SOURCES = $(core_sources)
tests_sim_libfaultycore_a_CPPFLAGS = $(AM_CPPFLAGS) -DCORE_MISTAKES

check_PROGRAMS += tests/sim/sim
tests_sim_sim_SOURCES = \
	daemon/store/message.c \
	daemon/store/quorum/advice.c \
	daemon/store/quorum/decide.c \
	daemon/store/quorum/history.c \
	daemon/store/quorum/placement.c \
	daemon/store/quorum/quorum.c \
	daemon/store/quorum/scan.c \
	daemon/store/quorum/slots.c \
	daemon/store/quorum/watch.c \
	daemon/store/slots.c \
	tests/sim/client.c \
	tests/sim/daemon.c \
	tests/sim/event.c \
	tests/sim/fleet.c \
	tests/sim/jobs.c \
	tests/sim/main.c \
	tests/sim/nodes.c \
	tests/sim/oracle.c \
	tests/sim/oracle_grants.c \
	tests/sim/oracle_loss.c \
	tests/sim/oracle_nest.c \
	tests/sim/oracle_notices.c \
	tests/sim/oracle_once.c \
	tests/sim/oracle_order.c \
	tests/sim/oracle_requests.c \
	tests/sim/oracle_waits.c \
	tests/sim/restart.c \
	tests/sim/server.c \
	tests/sim/server_call.c \
	tests/sim/server_queue.c \
	tests/sim/store.c \
	tests/sim/trace.c \
	tests/sim/upgrade.c \
	tests/sim/world.c
tests_sim_sim_CPPFLAGS = $(AM_CPPFLAGS) -DCORE_MISTAKES -I$(srcdir)/tests/sim
tests_sim_sim_LDADD = tests/sim/libfaultycore.a daemon/util/libutil.a proto/libproto.a $(LIBSYSTEMD_LIBS)

# One machine with the store of `url = local:`: several slots at once, and kept places.
check_PROGRAMS += tests/sim/machine
tests_sim_machine_SOURCES = \
	daemon/store/memory.c \
	daemon/store/slots.c \
	tests/sim/machine.c \
	tests/sim/machine_checks.c
tests_sim_machine_CPPFLAGS = $(tests_sim_sim_CPPFLAGS)
tests_sim_machine_LDADD = $(tests_sim_sim_LDADD)

TESTS += tests/sim/machine tests/sim/seeds.sh tests/sim/mistakes.sh

# The simulated server, compared with the scripts in a real Redis.
check_PROGRAMS += tests/sim/scripts/check_scripts
TESTS += tests/sim/scripts/check_scripts
tests_sim_scripts_check_scripts_SOURCES = \
	tests/sim/scripts/check_scripts.c \
	tests/sim/scripts/random_op.c \
	tests/sim/scripts/random_op.h \
	tests/sim/scripts/real_side.c \
	tests/sim/scripts/side.h \
	tests/sim/scripts/simulated_side.c \
	tests/sim/server.c \
	tests/sim/server_call.c \
	tests/sim/server_queue.c
tests_sim_scripts_check_scripts_LDADD = tests/libredisserver.a $(daemon_libs) $(CHECK_LIBS)

tests/wall_clock_preload.so: tests/sim/scripts/wall_clock_preload.c
	$(AM_V_CCLD)$(MKDIR_P) tests && $(CC) -O1 -Wall -Wextra -shared -fPIC \
		-o $@ $(top_srcdir)/tests/sim/scripts/wall_clock_preload.c
EXTRA_tests_sim_scripts_check_scripts_DEPENDENCIES = tests/wall_clock_preload.so
EXTRA_DIST += tests/sim/scripts/wall_clock_preload.c
CLEANFILES += tests/wall_clock_preload.so
