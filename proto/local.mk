# SPDX-License-Identifier: MIT
noinst_LIBRARIES += proto/libproto.a
proto_libproto_a_SOURCES = \
	proto/line.c \
	proto/name.c \
	proto/proto.c \
	proto/reply.c \
	proto/request.c
