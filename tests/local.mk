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
		check_PROGRAMS="$(fast_tests)" check_LIBRARIES= check_SCRIPTS=

.PHONY: check-fast require-check

LOG_DRIVER = $(top_srcdir)/tests/support/driver
# The tests that need the whole machine, and run alone. check_situations.py has a pool that fills all processors. Some
# released programs have short timeouts, and the last two measure a client's latency under a load of their own.
# check_state_loss.py limits the descriptors in transit, which Linux counts for all processes of a user together.
exclusive_tests = \
	tests/client/check_large_tree.py \
	tests/client/check_situations.py \
	tests/client/check_state_loss.py \
	tests/compat/check_programs.py \
	tests/serve/check_greedy_user \
	tests/serve/check_limits
AM_LOG_DRIVER_FLAGS = --exclusive '$(exclusive_tests)'

# `scripts/test --all` starts with these, which take several minutes each. The last line of a test's log has its time.
longest_tests = \
	tests/table/check_impolite.py \
	tests/recipes/check_recipes.py \
	tests/table/check_stop.py \
	tests/service/check_sentinel_replicas.py \
	tests/serve/check_alerts.py \
	tests/service/check_cluster_replicas.py \
	tests/python/check_transcripts.py \
	tests/sim/seeds.sh \
	tests/table/check_margin.py

# scripts/test leaves these out unless it has --all: checks of the source tree, packages, earlier releases, floods and
# long tables. They are patterns of make.
extended_tests = \
	client/node/test/conformance.test.mjs \
	client/node/test/leases.test.mjs \
	client/node/test/runtimes.test.mjs \
	client/node/test/url.test.mjs \
	client/node/test/user.test.mjs \
	tests/client/check_all_hosts.py \
	tests/client/check_calendar.py \
	tests/client/check_detached.py \
	tests/client/check_hang \
	tests/client/check_large_tree.py \
	tests/client/check_list_cost.py \
	tests/client/check_old_% \
	tests/client/check_restart.py \
	tests/client/check_run_ends.py \
	tests/client/check_situations.py \
	tests/client/check_stopped_jobs.py \
	tests/client/check_suspended.py \
	tests/client/check_user.py \
	tests/client/check_user_releases.py \
	tests/client/check_user_sandboxes.py \
	tests/client/check_waiting.py \
	tests/compat/% \
	tests/conformance/check_pairs.py \
	tests/core/check_cost \
	tests/machines/% \
	tests/packages/% \
	tests/python/check_install.sh \
	tests/python/check_queues.py \
	tests/python/check_redis_py.py \
	tests/python/check_reentry.py \
	tests/python/check_resume.py \
	tests/python/check_surroundings.py \
	tests/python/check_transcripts.py \
	tests/python/check_user_daemon.py \
	tests/python/check_user_search.py \
	tests/recipes/% \
	tests/serve/check_alerts.py \
	tests/serve/check_churn.py \
	tests/serve/check_cooldown_limits \
	tests/serve/check_fleet.py \
	tests/serve/check_full_disk.py \
	tests/serve/check_greedy_user \
	tests/serve/check_limits \
	tests/serve/check_reconnects.py \
	tests/serve/check_shared \
	tests/serve/check_signals \
	tests/serve/check_upgrade_changes \
	tests/serve/check_upgrade_load \
	tests/service/check_cluster_replicas.py \
	tests/service/check_failed_jobs.py \
	tests/service/check_job_% \
	tests/service/check_forgotten.py \
	tests/service/check_kept_locks.py \
	tests/service/check_log.py \
	tests/service/check_grace.py \
	tests/service/check_loss.py \
	tests/service/check_max_age.py \
	tests/service/check_new_url.py \
	tests/service/check_once.py \
	tests/service/check_once_per.py \
	tests/service/check_orphans.py \
	tests/service/check_plain_clients.py \
	tests/service/check_plain_replicas.py \
	tests/service/check_replica_outage.py \
	tests/service/check_risks.py \
	tests/service/check_schedule.py \
	tests/service/check_sentinel_replicas.py \
	tests/service/check_sentinel_setups.py \
	tests/service/check_sentinel_verdicts.py \
	tests/service/check_stale_sentinels.py \
	tests/service/check_survival.py \
	tests/service/check_verdicts.py \
	tests/sim/mistakes.sh \
	tests/sim/scripts/check_scripts \
	tests/sim/seeds.sh \
	tests/store/check_cluster_divisions \
	tests/store/check_fences \
	tests/store/check_redlock.sh \
	tests/store/check_tls \
	tests/table/check_across.py \
	tests/table/check_after_work.py \
	tests/table/check_backlog.py \
	tests/table/check_data.py \
	tests/table/check_goodbye.py \
	tests/table/check_hints.py \
	tests/table/check_kept.py \
	tests/table/check_late_daemon.py \
	tests/table/check_limits.py \
	tests/table/check_marks.py \
	tests/table/check_outage.py \
	tests/table/check_remote_owner.py \
	tests/table/check_sandboxes.py \
	tests/table/check_scope.py \
	tests/table/check_simple.py \
	tests/table/check_start.py \
	tests/table/check_stop.py \
	tests/table/check_warnings.py \
	tests/torture/check_jobs.py \
	tests/torture/check_redis_crashes.py \
	tests/torture/check_reloads.py \
	tests/torture/check_restarts.py \
	tests/torture/check_stops.py \
	tests/tree/% \
	tests/url/check_fleet.py \
	tests/url/check_late_redis.py \
	tests/url/check_login.py \
	tests/url/check_releases.py \
	tests/url/check_rivals.py \
	tests/url/check_tools.py \
	tests/url/check_wrong_port.py

# scripts/test builds only the selected programs, and the check_PROGRAMS that these variables name for them.
tests_client_check_service_runs = tests/client/event_service
tests_fuzz_run_sh_runs = $(fuzz_targets)
tests_sim_mistakes_sh_runs = tests/mistakes/failover tests/mistakes/machine tests/mistakes/sim
tests_sim_seeds_sh_runs = tests/sim/sim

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
	tests/support/driver \
	tests/systemd/holder.c
