# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/util/libutil.a
daemon_util_libutil_a_SOURCES = \
	daemon/util/alloc.c \
	daemon/util/keyed_hash.c \
	daemon/util/log.c \
	daemon/util/path_error.c \
	daemon/util/record.c \
	daemon/util/record_row.c \
	daemon/util/text.c \
	daemon/util/tree.c
