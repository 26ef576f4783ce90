# SPDX-License-Identifier: MIT
noinst_LIBRARIES += common/libcommon.a
common_libcommon_a_SOURCES = \
	common/getent.c \
	common/input.c \
	common/old_daemon.c \
	common/process.c \
	common/secrets.c \
	common/suggest.c \
	common/trusted_file.c \
	common/url_control.c \
	common/url_text.c \
	common/user_client.c \
	common/user_files.c \
	common/user_socket.c
