# SPDX-License-Identifier: MIT
# One Makefile for the whole tree. Each folder has a fragment that adds to the lists below.

ACLOCAL_AMFLAGS = -I m4
AM_CPPFLAGS = -I$(top_srcdir) -I$(top_srcdir)/daemon $(COMPAT_CPPFLAGS)
AM_CFLAGS = -std=gnu11 -pthread -Wall -Wextra $(WARNING_CFLAGS) -Wshadow -Wstrict-prototypes \
	-Wmissing-prototypes -fvisibility=hidden \
	$(LIBEVENT_CFLAGS) $(HIREDIS_CFLAGS) $(TLS_CFLAGS) $(INIH_CFLAGS) \
	$(LIBSYSTEMD_CFLAGS) $(CHECK_CFLAGS)
AM_LDFLAGS = -Wl,--as-needed
ARFLAGS = cr
# libtool is slow, and of use only where our shared library is made or linked with.
LINK = $(CCLD) $(AM_CFLAGS) $(CFLAGS) $(AM_LDFLAGS) $(LDFLAGS) -o $@
libtool_link = $(LIBTOOL) $(AM_V_lt) --tag=CC $(AM_LIBTOOLFLAGS) $(LIBTOOLFLAGS) --mode=link $(LINK)

bin_PROGRAMS =
sbin_PROGRAMS =
lib_LTLIBRARIES =
noinst_LIBRARIES =
noinst_PROGRAMS =
EXTRA_PROGRAMS =
EXTRA_LIBRARIES =
noinst_HEADERS = compat/sys/queue.h
include_HEADERS =
pkgconfig_DATA =
pkgconfigdir = $(libdir)/pkgconfig
man_MANS =
check_PROGRAMS =
check_LIBRARIES =
TESTS =
EXTRA_DIST =
CLEANFILES =
DISTCLEANFILES =
BUILT_SOURCES =

# What tests find in their environment, besides srcdir. Fragments may add to it.
AM_TESTS_ENVIRONMENT = \
	CC='$(CC)'; export CC; \
	CPPFLAGS='$(LIBEVENT_CFLAGS) $(HIREDIS_CFLAGS) $(INIH_CFLAGS) $(CPPFLAGS)'; export CPPFLAGS;

dist_doc_DATA = \
	NEWS.md \
	README.md \
	SECURITY.md \
	doc/coming-from.md \
	doc/compatibility.md \
	doc/containers.md \
	doc/jobs.md \
	doc/monitoring.md \
	doc/node.md \
	doc/performance.md \
	doc/python.md \
	doc/troubleshooting.md
EXTRA_DIST += \
	.ci/run \
	.clang-format \
	.clang-tidy \
	.codespellrc \
	.flake8 \
	CONTRIBUTING.md \
	LICENSE \
	doc/architecture.md \
	doc/limits.md \
	doc/testing.md \
	mypy.ini \
	scripts/common.sh \
	scripts/compile-commands \
	scripts/coverage \
	scripts/debs \
	scripts/deps \
	doc/model/counterparts \
	doc/model/lock.pml \
	scripts/fuzz \
	scripts/model \
	scripts/mutants \
	scripts/package \
	scripts/quickstart \
	scripts/release \
	scripts/static \
	scripts/test

include proto/local.mk
include common/local.mk
include daemon/util/local.mk
include daemon/core/local.mk
include daemon/store/local.mk
include daemon/conf/local.mk
include daemon/journal/local.mk
include daemon/history/local.mk
include daemon/serve/local.mk
include daemon/upgrade/local.mk
include daemon/local.mk
include client/local.mk
include client/python/local.mk
include client/node/local.mk
include etc/local.mk
include systemd/local.mk
include systemd/user/local.mk
include bench/local.mk
include tests/local.mk

# The tests of what works on bytes from outside and on pointers, once more under valgrind.
VALGRIND_TESTS = \
	$(proto_tests) \
	$(util_tests) \
	$(core_tests) \
	tests/client/check_library \
	tests/client/check_threads
VALGRIND_FLAGS = --quiet --error-exitcode=1 --leak-check=full --errors-for-leak-kinds=definite,indirect
check-valgrind: all-am
	@test -n "$(VALGRIND)" || { echo "valgrind is not installed" >&2; exit 1; }
	@CK_FORK=no CK_TIMEOUT_MULTIPLIER=20 $(MAKE) check TESTS="$(VALGRIND_TESTS)" \
		LOG_COMPILER="$(SHELL) ./libtool --mode=execute $(VALGRIND) $(VALGRIND_FLAGS)"
.PHONY: check-valgrind

# All tests of a build with --enable-sanitizers, which makes them several times slower: the random
# ones do a tenth, and those go that look at pages, for mistakes that are no fault of memory, or at
# nothing of this build but what other tests do too. Less of what was freed is kept in memory than by
# default, since at each end leaks are looked for in it.
# Where nothing is started, all tests of a program share a process: each new one costs 0.1 s.
SANITIZED_NOT = -e tests/tree/ -e tests/sim/mistakes -e tests/client/check_flock \
	-e 'tests/python/check_(install|lint|types)' -e tests/conformance/check_python -e tests/node/
UNFORKED_TESTS = \
	$(proto_tests) \
	$(util_tests) \
	$(core_tests) \
	tests/conf/check_conf \
	tests/store/check_quorum \
	tests/store/check_url
check-sanitized: all-am
	@tests=`echo $(TESTS) | tr ' ' '\n' | grep -vE $(SANITIZED_NOT) | \
		grep -vxF "$$(echo $(UNFORKED_TESTS) | tr ' ' '\n')" | tr '\n' ' '`; \
	export FUZZ_PERCENT=10 SIM_SEEDS=1-200 SIM_NODES_SEEDS=1-30 CK_TIMEOUT_MULTIPLIER=4 \
		ASAN_OPTIONS=quarantine_size_mb=16; status=0; \
	CK_FORK=no $(MAKE) check TESTS="$(UNFORKED_TESTS)" || status=1; \
	$(MAKE) check TESTS="$$tests" || status=1; \
	exit $$status
.PHONY: check-sanitized

# Under a real systemd; where that can't be it says why, which is no failure.
check-systemd: all-am
	@status=0; $(srcdir)/tests/systemd-nspawn.sh || status=$$?; \
	test $$status = 0 || test $$status = 77 || exit $$status
.PHONY: check-systemd
