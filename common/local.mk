# SPDX-License-Identifier: MIT
noinst_LIBRARIES += common/libcommon.a
common_libcommon_a_SOURCES = \
	common/getent.c \
	common/getent.h \
	common/input.c \
	common/input.h \
	common/url_control.c \
	common/url_control.h \
	common/process.c \
	common/process.h \
	common/secrets.c \
	common/secrets.h \
	common/suggest.c \
	common/suggest.h \
	common/url_text.c \
	common/url_text.h \
	common/user_alias.c \
	common/user_alias.h \
	common/user_client.c \
	common/user_client.h \
	common/user_files.c \
	common/user_files.h \
	common/user_socket.c \
	common/user_socket.h
