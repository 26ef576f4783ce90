# SPDX-License-Identifier: MIT
# The loop runs the steps of an upgrade, and an upgrade runs the loop, so they share a library.
noinst_LIBRARIES += daemon/libserver.a
daemon_libserver_a_SOURCES = \
	daemon/server.c \
	daemon/server.h \
	daemon/upgrade/greeter.c \
	daemon/upgrade/greeter.h \
	daemon/upgrade/handover.c \
	daemon/upgrade/handover.h \
	daemon/upgrade/handover_load.c \
	daemon/upgrade/handover_save.c \
	daemon/upgrade/handover_state.h \
	daemon/upgrade/saved_fields.c \
	daemon/upgrade/saved_fields.h \
	daemon/upgrade/sweeper.c \
	daemon/upgrade/sweeper.h
