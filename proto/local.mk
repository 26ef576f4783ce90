# SPDX-License-Identifier: MIT
noinst_LIBRARIES += proto/libproto.a
proto_libproto_a_SOURCES = \
	proto/chars.c \
	proto/line.c \
	proto/name.c \
	proto/number.c \
	proto/percent.c \
	proto/proto.c \
	proto/reply.c \
	proto/request.c
