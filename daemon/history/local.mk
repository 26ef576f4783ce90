# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/history/libhistory.a
daemon_history_libhistory_a_SOURCES = \
	daemon/history/history.c \
	daemon/history/history_file.c \
	daemon/history/job_record.c \
	daemon/history/job_states.c \
	daemon/history/shared_entries.c \
	daemon/history/work_result.c
