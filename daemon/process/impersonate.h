/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_IMPERSONATE_H
#define REDMUTEXD_PROCESS_IMPERSONATE_H

/*
 * impersonate_service - assume the user, groups and mounts of redmutexd.service
 * @conf_path: the configuration to be checked. If it is NULL, it is set to that of the service.
 *
 * Without this, root's `redmutexd -t` would accept files that the service can't read. Does nothing
 * if the caller is not root, if the configuration is not the service's, or if systemd does not know
 * the service.
 * Return: the name of the service's user, or NULL if this process has kept its user.
 */
const char *impersonate_service(const char **conf_path);

/* Sets CREDENTIALS_DIRECTORY to that of the running service, unless it is already set. */
void impersonate_credentials(void);

#endif
