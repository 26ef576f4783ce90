# SPDX-License-Identifier: MIT
compat_tests = \
	tests/compat/check_frozen.sh \
	tests/compat/check_interfaces.py \
	tests/compat/check_mixed_hosts.py \
	tests/compat/check_programs.py
TESTS += $(compat_tests)
EXTRA_DIST += tests/compat/machine

check_PROGRAMS += tests/compat/check_state_files
TESTS += tests/compat/check_state_files
tests_compat_check_state_files_LDADD = $(daemon_libs) $(CHECK_LIBS)
