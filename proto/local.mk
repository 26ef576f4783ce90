# SPDX-License-Identifier: MIT
noinst_LIBRARIES += proto/libproto.a
proto_libproto_a_SOURCES = \
	proto/chars.h \
	proto/error_texts.h \
	proto/errors.def \
	proto/line.c \
	proto/line.h \
	proto/lock_options.h \
	proto/members.def \
	proto/name.c \
	proto/name.h \
	proto/options.def \
	proto/proto.c \
	proto/proto.h \
	proto/reply.c \
	proto/reply.h \
	proto/request.c \
	proto/request.h \
	proto/span.h \
	proto/verbs.def

man_MANS += proto/redmutex-protocol.7
EXTRA_DIST += proto/redmutex-protocol.7
