# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/server/libserver.a
daemon_server_libserver_a_SOURCES = \
	daemon/server/greeter.c \
	daemon/server/greeter.h \
	daemon/server/handover.c \
	daemon/server/handover.h \
	daemon/server/handover_load.c \
	daemon/server/handover_save.c \
	daemon/server/handover_state.h \
	daemon/server/saved_fields.c \
	daemon/server/saved_fields.h \
	daemon/server/server.c \
	daemon/server/server.h \
	daemon/server/sweeper.c \
	daemon/server/sweeper.h
