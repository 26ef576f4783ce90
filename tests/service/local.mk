# SPDX-License-Identifier: MIT
TESTS += \
	tests/service/check_cluster_replicas.py \
	tests/service/check_drain.py \
	tests/service/check_drain_jobs.py \
	tests/service/check_equal_ids.py \
	tests/service/check_failed_jobs.py \
	tests/service/check_forgotten.py \
	tests/service/check_grace.py \
	tests/service/check_interrupted_steps.py \
	tests/service/check_job_alerts.py \
	tests/service/check_job_metrics.py \
	tests/service/check_job_records.py \
	tests/service/check_kept_locks.py \
	tests/service/check_log.py \
	tests/service/check_loss.py \
	tests/service/check_max_age.py \
	tests/service/check_new_section.py \
	tests/service/check_new_server.py \
	tests/service/check_new_url.py \
	tests/service/check_not_run.py \
	tests/service/check_once.py \
	tests/service/check_once_per.py \
	tests/service/check_orphans.py \
	tests/service/check_plain_clients.py \
	tests/service/check_plain_replicas.py \
	tests/service/check_quorum_tries.py \
	tests/service/check_reloaded_url.py \
	tests/service/check_replica_outage.py \
	tests/service/check_risks.py \
	tests/service/check_schedule.py \
	tests/service/check_schedule_option.py \
	tests/service/check_sentinel_replicas.py \
	tests/service/check_sentinel_setups.py \
	tests/service/check_sentinel_verdicts.py \
	tests/service/check_stale_sentinels.py \
	tests/service/check_survival.py \
	tests/service/check_verdicts.py

noinst_PROGRAMS += tests/service/busy_holder
tests_service_busy_holder_LDADD = $(client_libs)
