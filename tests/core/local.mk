# SPDX-License-Identifier: MIT
# The core in a world that the test turns; other rooms' tests link it too.
check_LIBRARIES += tests/core/libcoreworld.a
tests_core_libcoreworld_a_SOURCES = tests/core/core_upgrade.c tests/core/core_world.c
core_world_libs = tests/core/libcoreworld.a $(core_libs) $(CHECK_LIBS)

core_tests = \
	tests/core/check_backlog \
	tests/core/check_key_conflicts \
	tests/core/check_cleanup \
	tests/core/check_crash \
	tests/core/check_drain \
	tests/core/check_fairness \
	tests/core/check_forgotten \
	tests/core/check_regressions \
	tests/core/check_host_queue \
	tests/core/check_leases \
	tests/core/check_goodbye \
	tests/core/check_load \
	tests/core/check_loss \
	tests/core/check_margin \
	tests/core/check_mutex \
	tests/core/check_nest \
	tests/core/check_next_action \
	tests/core/check_once \
	tests/core/check_order \
	tests/core/check_primitives \
	tests/core/check_batches \
	tests/core/check_queue \
	tests/core/check_recovery \
	tests/core/check_reload \
	tests/core/check_renew \
	tests/core/check_replicas \
	tests/core/check_resume \
	tests/core/check_save \
	tests/core/check_shared \
	tests/core/check_slots \
	tests/core/check_view
check_PROGRAMS += $(core_tests)
TESTS += $(core_tests)

tests_core_check_backlog_LDADD = $(core_world_libs)
tests_core_check_key_conflicts_LDADD = $(core_world_libs)
tests_core_check_cleanup_LDADD = $(core_world_libs)
tests_core_check_crash_LDADD = $(core_world_libs)
tests_core_check_drain_LDADD = $(core_world_libs)
tests_core_check_fairness_LDADD = $(core_world_libs)
tests_core_check_forgotten_LDADD = $(core_world_libs)
tests_core_check_regressions_LDADD = $(core_world_libs)
tests_core_check_host_queue_LDADD = $(core_world_libs)
tests_core_check_leases_LDADD = $(core_world_libs)
tests_core_check_goodbye_LDADD = $(core_world_libs)
tests_core_check_load_LDADD = $(core_world_libs)
tests_core_check_loss_LDADD = $(core_world_libs)
tests_core_check_margin_LDADD = $(core_world_libs)
tests_core_check_mutex_LDADD = $(core_world_libs)
tests_core_check_nest_LDADD = $(core_world_libs)
tests_core_check_next_action_LDADD = $(core_world_libs)
tests_core_check_once_LDADD = $(core_world_libs)
tests_core_check_order_LDADD = $(core_world_libs)
tests_core_check_primitives_LDADD = $(core_world_libs)
tests_core_check_batches_LDADD = $(core_world_libs)
tests_core_check_queue_LDADD = $(core_world_libs)
tests_core_check_recovery_LDADD = daemon/journal/libjournal.a $(core_world_libs)
tests_core_check_reload_LDADD = $(core_world_libs)
tests_core_check_renew_LDADD = $(core_world_libs)
tests_core_check_replicas_LDADD = $(core_world_libs)
tests_core_check_resume_LDADD = $(core_world_libs)
tests_core_check_save_LDADD = $(core_world_libs)
tests_core_check_shared_LDADD = $(core_world_libs)
tests_core_check_slots_LDADD = $(core_world_libs)
tests_core_check_view_LDADD = $(core_world_libs)

# The core once more, with a call in each basic block, so that a test can count its steps.
check_LIBRARIES += tests/core/libcountedcore.a
tests_core_libcountedcore_a_SOURCES = $(core_sources) daemon/util/tree.c
tests_core_libcountedcore_a_CFLAGS = $(AM_CFLAGS) -fsanitize-coverage=trace-pc

check_PROGRAMS += tests/core/check_cost
TESTS += tests/core/check_cost
tests_core_check_cost_LDADD = tests/core/libcoreworld.a tests/core/libcountedcore.a $(core_libs) $(CHECK_LIBS)
