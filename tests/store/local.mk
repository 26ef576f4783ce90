# SPDX-License-Identifier: MIT

# A redis-server of a test's own; other rooms' tests link it too.
check_LIBRARIES += tests/libredisserver.a
tests_libredisserver_a_SOURCES = common/process.c tests/support/redis_server.c

check_LIBRARIES += tests/libstorefixture.a
tests_libstorefixture_a_SOURCES = tests/store/fake_redis.c tests/store/quorum_fixture.c tests/store/store_fixture.c \
	tests/support/stopwatch.c
store_fixture_libs = tests/libstorefixture.a tests/libredisserver.a $(daemon_libs) $(CHECK_LIBS)

store_tests = \
	tests/store/check_census \
	tests/store/check_cluster \
	tests/store/check_cluster_detect \
	tests/store/check_cluster_divisions \
	tests/store/check_cluster_lies \
	tests/store/check_cluster_moves \
	tests/store/check_liar \
	tests/store/check_link \
	tests/store/check_pipeline \
	tests/store/check_records \
	tests/store/check_redis \
	tests/store/check_refusals \
	tests/store/check_replicas \
	tests/store/check_resolve \
	tests/store/check_restricted \
	tests/store/check_sentinel \
	tests/store/check_sentinel_rules \
	tests/store/check_server \
	tests/store/check_stale \
	tests/store/check_tls \
	tests/store/check_url \
	tests/store/check_verbs \
	tests/store/check_watch \
	tests/store/check_work_result
check_PROGRAMS += $(store_tests)
TESTS += $(store_tests)

cluster_fixture = tests/store/cluster_fixture.c tests/store/cluster_fixture.h
tests_store_check_cluster_SOURCES = tests/store/check_cluster.c $(cluster_fixture)
tests_store_check_cluster_LDADD = $(store_fixture_libs)
tests_store_check_cluster_detect_SOURCES = tests/store/check_cluster_detect.c $(cluster_fixture)
tests_store_check_cluster_detect_LDADD = $(store_fixture_libs)
tests_store_check_cluster_divisions_SOURCES = tests/store/check_cluster_divisions.c $(cluster_fixture)
tests_store_check_cluster_divisions_LDADD = $(store_fixture_libs)
tests_store_check_cluster_lies_SOURCES = tests/store/check_cluster_lies.c $(cluster_fixture)
tests_store_check_cluster_lies_LDADD = $(store_fixture_libs)
tests_store_check_cluster_moves_SOURCES = tests/store/check_cluster_moves.c $(cluster_fixture)
tests_store_check_cluster_moves_LDADD = $(store_fixture_libs)
tests_store_check_census_LDADD = $(store_fixture_libs)
tests_store_check_liar_LDADD = $(store_fixture_libs)
tests_store_check_link_LDADD = $(store_fixture_libs)
tests_store_check_pipeline_LDADD = $(store_fixture_libs)
tests_store_check_records_LDADD = daemon/history/libhistory.a $(store_fixture_libs)
tests_store_check_redis_LDADD = $(store_fixture_libs)
tests_store_check_server_LDADD = $(store_fixture_libs)
tests_store_check_stale_LDADD = $(store_fixture_libs)
tests_store_check_patience_LDADD = $(store_fixture_libs)
tests_store_check_url_LDADD = $(store_fixture_libs)
tests_store_check_verbs_LDADD = $(store_fixture_libs)
tests_store_check_watch_LDADD = $(store_fixture_libs)
tests_store_check_work_result_LDADD = $(store_fixture_libs)
tests_store_check_refusals_LDADD = $(store_fixture_libs)
tests_store_check_replicas_LDADD = $(store_fixture_libs)
tests_store_check_resolve_LDADD = $(store_fixture_libs) -ldl
tests_store_check_restricted_LDADD = $(store_fixture_libs)
tests_store_check_tls_LDADD = $(store_fixture_libs)
tests_store_check_sentinel_LDADD = $(store_fixture_libs)
tests_store_check_sentinel_rules_LDADD = $(store_fixture_libs)

quorum_tests = \
	tests/store/check_fences \
	tests/store/check_majority \
	tests/store/check_patience \
	tests/store/check_quorum \
	tests/store/check_quorum_fences \
	tests/store/check_quorum_gaps \
	tests/store/check_quorum_removals \
	tests/store/check_quorum_slots
check_PROGRAMS += $(quorum_tests)
TESTS += $(quorum_tests)

tests_store_check_fences_LDADD = $(store_fixture_libs)
tests_store_check_majority_LDADD = $(store_fixture_libs)
tests_store_check_quorum_LDADD = $(store_fixture_libs)
tests_store_check_quorum_fences_LDADD = $(store_fixture_libs)
tests_store_check_quorum_gaps_LDADD = $(store_fixture_libs)
tests_store_check_quorum_removals_LDADD = $(store_fixture_libs)
tests_store_check_quorum_slots_LDADD = $(store_fixture_libs)

TESTS += tests/store/check_redlock.sh

clean-local: clean-redlock-peer
clean-redlock-peer:
	rm -rf tests/redlock_peer
