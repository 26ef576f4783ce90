/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_STATE_H
#define REDMUTEXD_USER_STATE_H
/*
 * Where a user's own daemon keeps its state file.
 *
 * When a daemon ends, the next one may start in another situation: a service with a /tmp of its
 * own, another login. It has to find the locks that are still held. So the file is in the home
 * that passwd(5) names, and depends neither on /tmp nor on $HOME.
 */
/*
 * user_state_file - the path of the state file
 * @socket_path: a user without a home, such as www-data, has the file beside this socket
 *
 * Return: to be freed. journal_open() tells if the file can't be used.
 */
char *user_state_file(const char *socket_path);

/*
 * Creates the directory of the file, and moves the state of a daemon of release 0.3.0 there. Exits
 * after an error if that directory is in /tmp and not this user's alone.
 */
void user_state_prepare(const char *path);

#endif
