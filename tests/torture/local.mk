# SPDX-License-Identifier: MIT
# Promises under fire: an hour by `../tests/torture/run --seconds 3600` in the build directory.
noinst_PROGRAMS += tests/torture/client
tests_torture_client_SOURCES = tests/torture/client.c
tests_torture_client_LDADD = $(client_libs)
noinst_PROGRAMS += tests/torture/default_holder
tests_torture_default_holder_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/client/lib
tests_torture_default_holder_LDADD = $(client_libs)

TESTS += \
	tests/torture/check_jobs.py \
	tests/torture/check_redis_crashes.py \
	tests/torture/check_reloads.py \
	tests/torture/check_restarts.py \
	tests/torture/check_stops.py \
	tests/torture/check_torture.py
EXTRA_DIST += \
	tests/torture/jobs \
	tests/torture/linearizable \
	tests/torture/linearizable.go \
	tests/torture/moment \
	tests/torture/run \
	tests/torture/worker
