/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_SERVICE_MANAGER_H
#define REDMUTEXD_PROCESS_SERVICE_MANAGER_H
/* Talks to systemd: readiness, the watchdog and socket activation. Without it, all are no-ops. */
#include "conf/conf.h"
#include "process/program.h"

void service_notify_ready(void);
void service_notify_reloading(void);
void service_notify_stopping(void);

/* Starts the watchdog's timer, and feeds it at once: an upgrade may have left it unfed. */
void service_watchdog_start(struct program *program);
void service_watchdog_feed(const struct program *program);

/*
 * Return: the socket that the service manager has passed, -1 if there is none, or -2 after logging
 * why it is unusable.
 */
int service_socket_take(void);
/* Warns if that socket's mode or group differs from the configuration. */
void service_socket_check(int fd, const struct conf *conf);

#endif
