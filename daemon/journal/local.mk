# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/journal/libjournal.a
daemon_journal_libjournal_a_SOURCES = \
	daemon/journal/journal.c \
	daemon/journal/journal_cell.c \
	daemon/journal/journal_drain.c \
	daemon/journal/journal_merge.c \
	daemon/journal/journal_origin.c \
	daemon/journal/journal_recover.c \
	daemon/journal/journal_space.c \
	daemon/journal/journal_v1.c \
	daemon/journal/mapping.c \
	daemon/journal/state_file.c
