# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/serve/libserve.a
daemon_serve_libserve_a_SOURCES = \
	daemon/serve/account.c \
	daemon/serve/admission.c \
	daemon/serve/answer.c \
	daemon/serve/buffer.c \
	daemon/serve/call.c \
	daemon/serve/cooldowns.c \
	daemon/serve/closer.c \
	daemon/serve/fd_passing.c \
	daemon/serve/goodbye.c \
	daemon/serve/holders/detached_warning.c \
	daemon/serve/holders/enclosing.c \
	daemon/serve/holders/lineage.c \
	daemon/serve/holders/owner.c \
	daemon/serve/holders/peer.c \
	daemon/serve/holders/proof.c \
	daemon/serve/holders/survivors.c \
	daemon/serve/holders/unread_proofs.c \
	daemon/serve/listener.c \
	daemon/serve/report/debug_log.c \
	daemon/serve/report/describe.c \
	daemon/serve/report/elsewhere.c \
	daemon/serve/report/gauges.c \
	daemon/serve/report/key_walk.c \
	daemon/serve/report/list.c \
	daemon/serve/report/lock_log.c \
	daemon/serve/report/log_query.c \
	daemon/serve/report/log_verbs.c \
	daemon/serve/report/metrics.c \
	daemon/serve/report/outage_warning.c \
	daemon/serve/report/risks.c \
	daemon/serve/report/shared_history.c \
	daemon/serve/report/slots_warning.c \
	daemon/serve/report/stats.c \
	daemon/serve/report/status.c \
	daemon/serve/resume.c \
	daemon/serve/scheduler.c \
	daemon/serve/server_sections.c \
	daemon/serve/session.c \
	daemon/serve/session_end.c \
	daemon/serve/session_output.c \
	daemon/serve/socket_path.c \
	daemon/serve/stop_notice.c \
	daemon/serve/unconfirmed.c \
	daemon/serve/user_daemon.c \
	daemon/serve/verbs.c
