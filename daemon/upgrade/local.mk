# SPDX-License-Identifier: MIT
# The loop runs the steps of an upgrade, and an upgrade runs the loop, so they share a library.
noinst_LIBRARIES += daemon/libserver.a
daemon_libserver_a_SOURCES = \
	daemon/server.c \
	daemon/server.h \
	daemon/upgrade/greeter.c \
	daemon/upgrade/greeter.h \
	daemon/upgrade/upgrade.c \
	daemon/upgrade/upgrade.h \
	daemon/upgrade/upgrade_load.c \
	daemon/upgrade/upgrade_save.c \
	daemon/upgrade/upgrade_state.h \
	daemon/upgrade/saved_fields.c \
	daemon/upgrade/saved_fields.h \
	daemon/upgrade/sweeper.c \
	daemon/upgrade/sweeper.h
