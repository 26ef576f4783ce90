# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/core/libcore.a
core_sources = \
	daemon/core/acquire.c \
	daemon/core/adopt.c \
	daemon/core/backlog.c \
	daemon/core/break.c \
	daemon/core/claim.c \
	daemon/core/claim_replies.c \
	daemon/core/cleanup.c \
	daemon/core/drain.c \
	daemon/core/drain_locks.c \
	daemon/core/extend.c \
	daemon/core/fairness.c \
	daemon/core/forgotten.c \
	daemon/core/goodbye.c \
	daemon/core/grace.c \
	daemon/core/grant.c \
	daemon/core/holder.c \
	daemon/core/host_queue.c \
	daemon/core/inspect.c \
	daemon/core/job.c \
	daemon/core/keys.c \
	daemon/core/listen.c \
	daemon/core/lock_end.c \
	daemon/core/margin.c \
	daemon/core/mirror.c \
	daemon/core/mutex.c \
	daemon/core/nest.c \
	daemon/core/next_action.c \
	daemon/core/once.c \
	daemon/core/order.c \
	daemon/core/park.c \
	daemon/core/placeholder.c \
	daemon/core/queue.c \
	daemon/core/release_again.c \
	daemon/core/released.c \
	daemon/core/removal_queue.c \
	daemon/core/renew.c \
	daemon/core/resume.c \
	daemon/core/section.c \
	daemon/core/sections.c \
	daemon/core/slot.c \
	daemon/core/state.c \
	daemon/core/store_command.c \
	daemon/core/table.c \
	daemon/core/take.c \
	daemon/core/task.c \
	daemon/core/timer.c \
	daemon/core/token.c \
	daemon/core/upgrade/mutex_load.c \
	daemon/core/upgrade/presave.c \
	daemon/core/upgrade/saved_fields.c \
	daemon/core/upgrade/table_load.c \
	daemon/core/upgrade/table_presave.c \
	daemon/core/upgrade/table_save.c \
	daemon/core/wait.c
daemon_core_libcore_a_SOURCES = $(core_sources)
