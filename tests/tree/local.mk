# SPDX-License-Identifier: MIT
# What holds for the tree as a whole.
tree_tests = \
	tests/tree/check_compiler.py \
	tests/tree/check_completion.py \
	tests/tree/check_debian_news.py \
	tests/tree/check_dist.sh \
	tests/tree/check_entries.sh \
	tests/tree/check_examples.py \
	tests/tree/check_imports.py \
	tests/tree/check_includes.sh \
	tests/tree/check_install.sh \
	tests/tree/check_jobs.py \
	tests/tree/check_manuals.sh \
	tests/tree/check_monitoring.py \
	tests/tree/check_notice.py \
	tests/tree/check_own_machine.py \
	tests/tree/check_pages.sh \
	tests/tree/check_pkg_config.sh \
	tests/tree/check_release.sh \
	tests/tree/check_rows.sh \
	tests/tree/check_runners.py \
	tests/tree/check_tables.py \
	tests/tree/check_types.sh \
	tests/client/check_flock.py \
	tests/client/check_terminal.py \
	tests/tree/check_units.sh
TESTS += $(tree_tests)
AM_TESTS_ENVIRONMENT += CXX='$(CXX)'; export CXX;
