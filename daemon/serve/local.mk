# SPDX-License-Identifier: MIT
noinst_LIBRARIES += daemon/serve/libserve.a
daemon_serve_libserve_a_SOURCES = \
	daemon/serve/account.c \
	daemon/serve/account.h \
	daemon/serve/answer.c \
	daemon/serve/answer.h \
	daemon/serve/buffer.c \
	daemon/serve/buffer.h \
	daemon/serve/call.c \
	daemon/serve/call.h \
	daemon/serve/command.c \
	daemon/serve/command.h \
	daemon/serve/env.h \
	daemon/serve/gauges.c \
	daemon/serve/gauges.h \
	daemon/serve/list.c \
	daemon/serve/list.h \
	daemon/serve/listener.c \
	daemon/serve/listener.h \
	daemon/serve/describe.c \
	daemon/serve/describe.h \
	daemon/serve/metrics.c \
	daemon/serve/metrics.h \
	daemon/serve/owner.c \
	daemon/serve/owner.h \
	daemon/serve/fd_passing.c \
	daemon/serve/fd_passing.h \
	daemon/serve/peer.c \
	daemon/serve/peer.h \
	daemon/serve/server_sections.c \
	daemon/serve/server_sections.h \
	daemon/serve/session.c \
	daemon/serve/session.h \
	daemon/serve/session_end.c \
	daemon/serve/session_end.h \
	daemon/serve/session_output.c \
	daemon/serve/session_output.h \
	daemon/serve/socket_path.c \
	daemon/serve/socket_path.h \
	daemon/serve/state.h \
	daemon/serve/stats.c \
	daemon/serve/stats.h \
	daemon/serve/scheduler.c \
	daemon/serve/scheduler.h
