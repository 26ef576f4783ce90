# SPDX-License-Identifier: MIT
conf_tests = \
	tests/conf/check_conf \
	tests/conf/check_faults \
	tests/conf/check_url_settings \
	tests/conf/check_values
check_PROGRAMS += $(conf_tests)
TESTS += $(conf_tests) tests/conf/check_releases.sh

conf_fixture = tests/conf/conf_fixture.c
tests_conf_check_conf_SOURCES = tests/conf/check_conf.c $(conf_fixture)
tests_conf_check_conf_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_conf_check_faults_SOURCES = tests/conf/check_faults.c $(conf_fixture)
tests_conf_check_faults_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_conf_check_url_settings_SOURCES = tests/conf/check_url_settings.c $(conf_fixture)
tests_conf_check_url_settings_LDADD = $(daemon_libs) $(CHECK_LIBS)
tests_conf_check_values_SOURCES = tests/conf/check_values.c $(conf_fixture)
tests_conf_check_values_LDADD = $(daemon_libs) $(CHECK_LIBS)
