# SPDX-License-Identifier: MIT
# A daemon of a test's own, and clients for it; the tests of other layers link it too.
check_LIBRARIES += tests/libharness.a
tests_libharness_a_SOURCES = \
	common/process.c \
	tests/support/harness.c \
	tests/support/hosts.c \
	tests/support/stopwatch.c \
	tests/support/test_clock.c

# Without the user's flags, which may include a sanitizer: scripts that the daemon starts load it too.
tests/test_clock_preload.so: tests/support/test_clock_preload.c tests/support/test_clock.h
	$(AM_V_CCLD)$(MKDIR_P) tests && $(CC) -std=gnu23 -I. -I$(top_srcdir) -O1 -Wall -Wextra -shared -fPIC \
		-o $@ $(top_srcdir)/tests/support/test_clock_preload.c
EXTRA_tests_libharness_a_DEPENDENCIES = tests/test_clock_preload.so
EXTRA_DIST += tests/support/test_clock_preload.c
CLEANFILES += tests/test_clock_preload.so

serve_tests = \
	tests/serve/check_access \
	tests/serve/check_accounts \
	tests/serve/check_connections \
	tests/serve/check_cooldown_limits \
	tests/serve/check_crash \
	tests/serve/check_daemon \
	tests/serve/check_faults \
	tests/serve/check_upgrade \
	tests/serve/check_upgrade_changes \
	tests/serve/check_upgrade_load \
	tests/serve/check_hold \
	tests/serve/check_hosts \
	tests/serve/check_journal \
	tests/serve/check_saved_fields \
	tests/serve/check_key_conflicts \
	tests/serve/check_limits \
	tests/serve/check_lineage \
	tests/serve/check_login \
	tests/serve/check_greedy_user \
	tests/serve/check_group_cache \
	tests/serve/check_metrics \
	tests/serve/check_modes \
	tests/serve/check_clock \
	tests/serve/check_origin \
	tests/serve/check_foreign_locks \
	tests/serve/check_overrides \
	tests/serve/check_owners \
	tests/serve/check_pidfd \
	tests/serve/check_protocol \
	tests/serve/check_secrets \
	tests/serve/check_separate_stores \
	tests/serve/check_shared \
	tests/serve/check_slots \
	tests/serve/check_signals \
	tests/serve/check_store \
	tests/serve/check_systemd
check_PROGRAMS += $(serve_tests)
TESTS += $(serve_tests) tests/serve/check_nested.py tests/serve/check_churn.py tests/serve/check_history.py

fleet_tests = tests/client/check_all_hosts.py tests/serve/check_fleet.py tests/serve/check_reboot.py
TESTS += $(fleet_tests)
TESTS += tests/client/check_list_cost.py
TESTS += tests/serve/check_large_jobs.py
TESTS += tests/serve/check_alerts.py
TESTS += tests/serve/check_reconnects.py
TESTS += tests/serve/check_tls.py
TESTS += tests/serve/check_unconfirmed.py
TESTS += tests/serve/check_full_disk.py
TESTS += tests/serve/check_debug_log.py
TESTS += tests/serve/check_socket_creation.py
TESTS += tests/serve/check_root_files.py
TESTS += tests/serve/check_reload_effects.py

# Whatever CFLAGS says, these need -g to report their lines.
TESTS += tests/serve/check_failures.py
tests_serve_check_failures_py_runs = tests/core/failing_tests tests/serve/failing_tests
check_PROGRAMS += $(tests_serve_check_failures_py_runs)
tests_core_failing_tests_CFLAGS = $(AM_CFLAGS) -g
tests_core_failing_tests_LDADD = $(core_world_libs)
tests_serve_failing_tests_CFLAGS = $(AM_CFLAGS) -g

tests_serve_check_journal_LDADD = daemon/journal/libjournal.a $(core_world_libs)
tests_serve_check_saved_fields_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_serve_check_clock_LDADD = $(LDADD) $(daemon_libs)
tests_serve_check_lineage_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_serve_check_origin_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_serve_check_group_cache_SOURCES = tests/serve/check_group_cache.c daemon/process/clock.c daemon/process/random.c
tests_serve_check_group_cache_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_serve_check_group_cache_LINK = $(LINK) -Wl,--wrap=calloc,--wrap=free
tests_serve_check_faults_SOURCES = tests/serve/check_faults.c tests/serve/proxy.c tests/store/fake_redis.c
tests_serve_check_faults_LDADD = $(LDADD) $(daemon_libs)
upgrades = tests/serve/upgrades.c tests/serve/upgrades.h
tests_serve_check_upgrade_SOURCES = tests/serve/check_upgrade.c $(upgrades)
tests_serve_check_upgrade_changes_SOURCES = tests/serve/check_upgrade_changes.c $(upgrades)
tests_serve_check_upgrade_load_SOURCES = tests/serve/check_upgrade_load.c $(upgrades)
tests_serve_check_limits_SOURCES = tests/serve/bystander.c tests/serve/check_limits.c
tests_serve_check_greedy_user_SOURCES = tests/serve/bystander.c tests/serve/check_greedy_user.c
