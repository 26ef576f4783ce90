# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/conf/libconf.a
daemon_conf_libconf_a_CPPFLAGS = \
	$(AM_CPPFLAGS) -DSAMPLE_CONF='"$(docdir)/examples/redmutexd.ini"'
daemon_conf_libconf_a_SOURCES = \
	daemon/conf/conf.c \
	daemon/conf/conf_check.c \
	daemon/conf/conf_dump.c \
	daemon/conf/conf_file.c \
	daemon/conf/conf_files.c \
	daemon/conf/conf_ids.c \
	daemon/conf/conf_load.c \
	daemon/conf/conf_notes.c \
	daemon/conf/conf_read.c \
	daemon/conf/conf_table.c \
	daemon/conf/conf_types.c \
	daemon/conf/conf_url.c \
	daemon/conf/conf_value.c
