# SPDX-License-Identifier: MIT
noinst_PROGRAMS += tests/table/holder
tests_table_holder_LDADD = $(client_libs)
EXTRA_tests_table_holder_DEPENDENCIES = tests/test_clock_preload.so
noinst_PROGRAMS += tests/table/impolite
tests_table_impolite_LDADD = $(client_libs)
noinst_PROGRAMS += tests/table/keeper
tests_table_keeper_LDADD = $(client_libs)
noinst_PROGRAMS += tests/table/simple_holder
tests_table_simple_holder_LDADD = $(client_libs)
noinst_PROGRAMS += tests/table/worker
tests_table_worker_LDADD = $(client_libs)

TESTS += \
	tests/table/check_across.py \
	tests/table/check_after_work.py \
	tests/table/check_background.py \
	tests/table/check_backlog.py \
	tests/table/check_data.py \
	tests/table/check_goodbye.py \
	tests/table/check_hints.py \
	tests/table/check_holding.py \
	tests/table/check_impolite.py \
	tests/table/check_kept.py \
	tests/table/check_late_daemon.py \
	tests/table/check_limits.py \
	tests/table/check_margin.py \
	tests/table/check_marks.py \
	tests/table/check_new_daemon.py \
	tests/table/check_new_socket.py \
	tests/table/check_old_daemon.py \
	tests/table/check_outage.py \
	tests/table/check_remote_owner.py \
	tests/table/check_sandboxes.py \
	tests/table/check_scope.py \
	tests/table/check_simple.py \
	tests/table/check_start.py \
	tests/table/check_stop.py \
	tests/table/check_warnings.py
