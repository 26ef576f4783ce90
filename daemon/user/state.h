/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_STATE_H
#define REDMUTEXD_USER_STATE_H
/*
 * Where a user's own daemon keeps its state file.
 *
 * The next daemon has to find the locks that are still held, even if it starts from another login,
 * or in a service with its own /tmp. So the file is in the home directory that passwd(5) names, and
 * depends neither on /tmp nor on $HOME.
 */
/*
 * user_state_file - the path of the state file
 * @socket_path: a user without a home, such as www-data, has the file beside this socket
 *
 * Return: to be freed. journal_open() tells if the file can't be used.
 */
char *user_state_file(const char *socket_path);

/*
 * Creates the directory of the state file, and moves a state file of release 0.3.0 there. Logs an
 * error and exits if that directory is in /tmp and not private to this user.
 */
void user_state_prepare(const char *path);

#endif
