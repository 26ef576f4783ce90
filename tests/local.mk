# SPDX-License-Identifier: MIT
# The fragments are included even without Check: automake would leave the EXTRA_DIST of a false
# conditional out of the tarball.

# The few programs that Python tests run are noinst_PROGRAMS, so that pytest works after a plain `make`.

# Most tests start a daemon, clients and a redis-server.
LDADD = tests/libharness.a tests/libredisserver.a $(HIREDIS_LIBS) $(CHECK_LIBS)

include tests/proto/local.mk
include tests/util/local.mk
include tests/core/local.mk
include tests/store/local.mk
include tests/conf/local.mk
include tests/serve/local.mk
include tests/client/local.mk
include tests/python/local.mk
include tests/node/local.mk
include tests/packages/local.mk
include tests/table/local.mk
include tests/basics/local.mk
include tests/url/local.mk
include tests/service/local.mk
include tests/recipes/local.mk
include tests/security/local.mk
include tests/compat/local.mk
include tests/sim/local.mk
include tests/fuzz/local.mk
include tests/torture/local.mk
include tests/mistakes/local.mk
include tests/machines/local.mk
include tests/tree/local.mk

# Through a variable, since a literal "check-am:" would replace automake's rule.
check_rule = check-am
$(check_rule) check-fast: require-check
require-check:
if !HAVE_CHECK
	@echo "the tests need the Check library" >&2; \
		echo "hint: install it (Debian: check), and run configure again" >&2; exit 1
endif

# The tests that start no server.
fast_tests = $(proto_tests) $(util_tests) $(core_tests) $(conf_tests)
check-fast: $(BUILT_SOURCES)
	@$(MAKE) $(AM_MAKEFLAGS) check-TESTS TESTS="$(fast_tests)" \
		check_PROGRAMS="$(fast_tests)" check_LIBRARIES=

check-programs: require-check $(check_PROGRAMS) $(check_LIBRARIES)
.PHONY: check-fast check-programs require-check

LOG_DRIVER = $(top_srcdir)/tests/support/driver
# The tests that need the whole machine, and run alone. Some released programs have short timeouts, and the
# last two measure a client's latency under a load of their own.
exclusive_tests = \
	tests/client/check_large_tree.py \
	tests/compat/check_programs.py \
	tests/serve/check_greedy_user \
	tests/serve/check_limits
# scripts/test starts these first, in this order. The last line of a test's log has its time.
slow_tests = \
	tests/recipes/check_shop.py \
	tests/service/check_log.py \
	tests/store/check_sentinel \
	tests/table/check_goodbye.py \
	tests/service/check_loss.py \
	tests/table/check_simple.py \
	tests/packages/check_program.py \
	client/node/test/conformance.test.mjs \
	tests/client/check_run \
	tests/store/check_link \
	tests/client/check_waiting.py \
	tests/python/check_transcripts.py \
	tests/python/check_python.py \
	tests/tree/check_completion.py \
	tests/client/check_hang \
	tests/table/check_scope.py \
	tests/url/check_fleet.py \
	tests/torture/check_jobs.py \
	client/node/test/leases.test.mjs \
	tests/table/check_start.py \
	tests/table/check_outage.py \
	tests/tree/check_includes.sh \
	tests/machines/check_container_examples.py \
	tests/service/check_once_per.py \
	tests/sim/scripts/check_scripts \
	tests/tree/check_install.sh \
	tests/tree/check_examples.py \
	tests/tree/check_pkg_config.sh \
	tests/recipes/check_recipes.py \
	tests/sim/seeds.sh \
	tests/sim/mistakes.sh \
	tests/client/check_terminal.py \
	tests/torture/check_torture.py
AM_LOG_DRIVER_FLAGS = --exclusive '$(exclusive_tests)'

EXTRA_DIST += \
	$(srcdir)/tests/*/*.h \
	$(srcdir)/tests/*/*.js \
	$(srcdir)/tests/*/*.py \
	$(srcdir)/tests/*/*.sh \
	$(srcdir)/tests/*/*.txt \
	tests/conformance/transcripts \
	tests/conftest.py \
	tests/data \
	tests/packages/other_system \
	tests/run \
	tests/support/driver
