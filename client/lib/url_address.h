/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_URL_ADDRESS_H
#define REDMUTEX_LIB_URL_ADDRESS_H
/* Where the control sockets of URL daemons are. */

#include "common/url_control.h"

/*
 * rm_url_daemon_scope - identify the processes that a container runtime or systemd ends with this
 * one
 *
 * A daemon serves only these. Otherwise the end of one unit could kill the daemon of another, whose
 * programs would continue without their locks.
 */
uint64_t rm_url_daemon_scope(void);

/*
 * rm_url_daemon_prefix - the path of the control sockets that may serve a URL, without a number
 *
 * Creates the directory if necessary.
 * Return: false if there is no writable place for it.
 */
bool rm_url_daemon_prefix(uint64_t scope, const char *url, char prefix[URL_DAEMON_PATH_SIZE]);

/*
 * The control socket of the daemon of an enclosing `redmutex run`.
 * Return: false if there is none.
 */
bool rm_url_daemon_of_job(char path[URL_DAEMON_PATH_SIZE]);

#endif
