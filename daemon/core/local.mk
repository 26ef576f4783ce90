# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/core/libcore.a
core_sources = \
	daemon/core/adopt.c \
	daemon/core/data/backlog.c \
	daemon/core/data/claim.c \
	daemon/core/data/fairness.c \
	daemon/core/data/holder.c \
	daemon/core/data/keys.c \
	daemon/core/data/section.c \
	daemon/core/data/sections.c \
	daemon/core/data/store_command.c \
	daemon/core/data/timer.c \
	daemon/core/data/token.c \
	daemon/core/grants/claim_replies.c \
	daemon/core/grants/forgotten.c \
	daemon/core/grants/grant.c \
	daemon/core/grants/job.c \
	daemon/core/grants/lock_end.c \
	daemon/core/grants/nest.c \
	daemon/core/grants/next_action.c \
	daemon/core/grants/once.c \
	daemon/core/grants/renew.c \
	daemon/core/mirror.c \
	daemon/core/mutex.c \
	daemon/core/release_again.c \
	daemon/core/resume.c \
	daemon/core/slot/cleanup.c \
	daemon/core/slot/drain_locks.c \
	daemon/core/slot/grace.c \
	daemon/core/slot/host_queue.c \
	daemon/core/slot/listen.c \
	daemon/core/slot/margin.c \
	daemon/core/slot/order.c \
	daemon/core/slot/placeholder.c \
	daemon/core/slot/queue.c \
	daemon/core/slot/removal_queue.c \
	daemon/core/slot/slot.c \
	daemon/core/slot/take.c \
	daemon/core/slot/task.c \
	daemon/core/state/released.c \
	daemon/core/state/state.c \
	daemon/core/table.c \
	daemon/core/table_drain.c \
	daemon/core/upgrade/mutex_load.c \
	daemon/core/upgrade/presave.c \
	daemon/core/upgrade/saved_fields.c \
	daemon/core/upgrade/table_load.c \
	daemon/core/upgrade/table_presave.c \
	daemon/core/upgrade/table_save.c \
	daemon/core/verbs/acquire.c \
	daemon/core/verbs/break.c \
	daemon/core/verbs/extend.c \
	daemon/core/verbs/goodbye.c \
	daemon/core/verbs/inspect.c \
	daemon/core/verbs/park.c \
	daemon/core/verbs/wait.c
daemon_core_libcore_a_SOURCES = $(core_sources)
