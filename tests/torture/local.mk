# SPDX-License-Identifier: MIT
# Promises under fire: an hour by `../tests/torture/run --seconds 3600` in the build directory.
noinst_PROGRAMS += tests/torture/client
tests_torture_client_SOURCES = tests/torture/client.c
tests_torture_client_LDADD = $(client_libs)

TESTS += tests/torture/check_jobs.py tests/torture/check_restarts.py tests/torture/check_torture.py
EXTRA_DIST += \
	tests/torture/jobs \
	tests/torture/linearizable \
	tests/torture/linearizable.go \
	tests/torture/moment \
	tests/torture/run \
	tests/torture/worker

# The daemon once more, with the deliberate mistakes of daemon/core/mistakes_outside.def that the
# torture has to notice. Built by faults.sh only.
EXTRA_PROGRAMS += tests/torture/faultyd
tests_torture_faultyd_SOURCES = \
	$(daemon_redmutexd_SOURCES) \
	$(daemon_journal_libjournal_a_SOURCES) \
	$(daemon_serve_libserve_a_SOURCES) \
	$(daemon_server_libserver_a_SOURCES) \
	$(daemon_store_libstore_a_SOURCES) \
	tests/torture/mistake_on.c
tests_torture_faultyd_CPPFLAGS = $(daemon_redmutexd_CPPFLAGS) -DDAEMON_MISTAKES
tests_torture_faultyd_LDADD = $(daemon_libs)
CLEANFILES += tests/torture/faultyd
