# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/util/libutil.a
daemon_util_libutil_a_SOURCES = \
	daemon/util/alloc.c \
	daemon/util/alloc.h \
	daemon/util/histogram.h \
	daemon/util/keyed_hash.c \
	daemon/util/keyed_hash.h \
	daemon/util/log.c \
	daemon/util/log.h \
	daemon/util/path_error.c \
	daemon/util/path_error.h \
	daemon/util/record.c \
	daemon/util/record.h \
	daemon/util/record_row.c \
	daemon/util/record_row.h \
	daemon/util/spares.h \
	daemon/util/text.c \
	daemon/util/text.h \
	daemon/util/thread.h \
	daemon/util/tree.c \
	daemon/util/tree.h
