# SPDX-License-Identifier: MIT
client_tests = \
	tests/client/check_callbacks \
	tests/client/check_command \
	tests/client/check_newer_calls \
	tests/client/check_hang \
	tests/client/check_kill \
	tests/client/check_lease \
	tests/client/check_library \
	tests/client/check_reconnect \
	tests/client/check_run \
	tests/client/check_run_signals \
	tests/client/check_service \
	tests/client/check_threads
check_PROGRAMS += $(client_tests)
TESTS += $(client_tests)

# A scripted daemon, and helpers for shell commands.
check_LIBRARIES += tests/client/libclientworld.a
tests_client_libclientworld_a_SOURCES = tests/client/client_script.c tests/client/client_shell.c

client_world_libs = tests/client/libclientworld.a $(LDADD)
tests_client_check_command_LDADD = $(client_world_libs) -lutil
tests_client_check_kill_LDADD = $(client_world_libs)
tests_client_check_run_LDADD = $(client_world_libs)
tests_client_check_run_signals_LDADD = $(client_world_libs)
tests_client_check_callbacks_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_callbacks_LINK = $(libtool_link)
tests_client_check_reconnect_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_reconnect_LINK = $(libtool_link)
tests_client_check_lease_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_lease_LINK = $(libtool_link)
tests_client_check_library_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_library_LINK = $(libtool_link)
tests_client_check_newer_calls_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_newer_calls_LINK = $(libtool_link)
tests_client_check_hang_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_hang_LINK = $(libtool_link)
tests_client_check_service_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_service_LINK = $(libtool_link)
tests_client_check_threads_LDADD = client/libredmutex.la $(client_world_libs)
tests_client_check_threads_LINK = $(libtool_link)

# Built with the header of the last release, which its name selects.
old_header_tests = tests/client/check_old_1.2.0
check_SCRIPTS = $(old_header_tests)
TESTS += $(old_header_tests)
CLEANFILES += $(old_header_tests)
EXTRA_DIST += tests/client/check_old.c

old_header = $(@:tests/client/check_old_%=tests/data/redmutex-%/redmutex.h)
old_header_libs = client/libredmutex.la tests/client/libclientworld.a tests/libharness.a
$(old_header_tests): tests/client/check_old.c tests/support/suite.h $(old_header_libs)
	$(AM_V_CC)$(COMPILE) -DOLD_HEADER='"$(old_header)"' -c -o $@.$(OBJEXT) $(srcdir)/tests/client/check_old.c
	$(AM_V_CCLD)$(libtool_link) $@.$(OBJEXT) $(old_header_libs) $(CHECK_LIBS) $(LIBS)

noinst_PROGRAMS += tests/client/resuming_holder
tests_client_resuming_holder_LDADD = $(client_libs)

noinst_PROGRAMS += tests/client/periods
tests_client_periods_SOURCES = tests/client/periods.c client/cli/time_zone.c $(calendar_sources)
tests_client_periods_LDADD = common/libcommon.a proto/libproto.a

# Programs that these tests run.
noinst_PROGRAMS += examples/order tests/client/order_pool
check_PROGRAMS += tests/client/event_service
examples_order_CPPFLAGS = -I$(top_srcdir)/client/lib
examples_order_LDADD = client/libredmutex.la
examples_order_LINK = $(libtool_link)
tests_client_event_service_LDADD = client/libredmutex.la $(LIBEVENT_LIBS)
tests_client_event_service_LINK = $(libtool_link)
tests_client_order_pool_LDADD = client/libredmutex.la
tests_client_order_pool_LINK = $(libtool_link)

client_scripts = \
	tests/client/check_situations.py \
	tests/client/check_slow_grants.py \
	tests/client/check_calendar.py \
	tests/client/check_golden.py \
	tests/client/check_jobs.py \
	tests/client/check_detached.py \
	tests/client/check_log.py \
	tests/client/check_large_tree.py \
	tests/client/check_queue.py \
	tests/client/check_status.py \
	tests/client/check_restart.py \
	tests/client/check_run_ends.py \
	tests/client/check_state_loss.py \
	tests/client/check_nested.py \
	tests/client/check_stopped_jobs.py \
	tests/client/check_suspended.py \
	tests/client/check_symbols.sh \
	tests/client/check_user.py \
	tests/client/check_user_config.py \
	tests/client/check_user_releases.py \
	tests/client/check_user_sandboxes.py \
	tests/client/check_waiting.py
TESTS += $(client_scripts)
EXTRA_DIST += tests/client/golden
