# SPDX-License-Identifier: MIT
util_tests = \
	tests/util/check_hash \
	tests/util/check_job_record \
	tests/util/check_path_error \
	tests/util/check_record \
	tests/util/check_tree
check_PROGRAMS += $(util_tests)
TESTS += $(util_tests)

tests_util_check_hash_LDADD = $(core_libs) $(CHECK_LIBS)
tests_util_check_job_record_LDADD = daemon/history/libhistory.a $(core_libs) $(CHECK_LIBS)
tests_util_check_path_error_LDADD = $(core_libs) $(CHECK_LIBS)
tests_util_check_record_LDADD = $(core_libs) $(CHECK_LIBS)
tests_util_check_tree_LDADD = $(core_libs) $(CHECK_LIBS)
