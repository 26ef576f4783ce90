# SPDX-License-Identifier: MIT
# The loop runs the steps of an upgrade, and an upgrade runs the loop, so they share a library.
noinst_LIBRARIES += daemon/libserver.a
daemon_libserver_a_SOURCES = \
	daemon/server.c \
	daemon/server_recover.c \
	daemon/server_stop.c \
	daemon/upgrade/greeter.c \
	daemon/upgrade/saved_fields.c \
	daemon/upgrade/sweeper.c \
	daemon/upgrade/upgrade.c \
	daemon/upgrade/upgrade_load.c \
	daemon/upgrade/upgrade_save.c
