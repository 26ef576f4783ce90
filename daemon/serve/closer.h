/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_CLOSER_H
#define REDMUTEXD_SERVE_CLOSER_H
/*
 * Closes what clients have sent, outside the event loop. A client can make close(2) block:
 *
 * - The last close of a socket with SO_LINGER waits, also if that socket is still unread inside
 *   another one. A signal ends this wait, so a timer interrupts each close.
 * - Each close of a file waits for its FUSE server, and no signal helps. So each user's descriptors
 *   have their own thread, which runs only while there are any.
 *
 * Descriptors that were never received can only block in the first way. So one more thread is
 * enough for the connections of all users.
 */
#include <stddef.h>
#include <sys/types.h>

/* Takes over a descriptor that this user has sent. */
void closer_add(uid_t uid, int fd);
/* True if no more descriptors may be received from this user. */
bool closer_is_full(uid_t uid);

/* Takes over a connection whose input has ended, and discards that input. */
void closer_add_connection(int fd);
/* True if no more connections may be accepted for now. */
bool closer_is_congested(void);

/* Closes a listening socket at once, whatever its waiting connections contain. */
void closer_close_listener(int fd);

/*
 * Waits briefly until everything is closed. Otherwise execve(2) would block.
 * Return: false with a message in @why.
 */
bool closer_finish(char *why, size_t size);

#endif
