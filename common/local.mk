# SPDX-License-Identifier: MIT
noinst_LIBRARIES += common/libcommon.a
common_libcommon_a_SOURCES = \
	common/input.c \
	common/input.h \
	common/user_socket.c \
	common/user_socket.h
