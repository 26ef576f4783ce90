/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_GREETER_H
#define REDMUTEXD_SERVER_GREETER_H
/*
 * An upgrade saves and loads the mutexes that are not quiet. With many of them, this can take a
 * second. Meanwhile the greeter accepts clients, and answers PING and HELLO. Other requests wait in
 * their sockets, and other events in the event loop, since the mutexes must not change.
 */
#include <stddef.h>

struct greeter;
struct server;

/*
 * With fewer mutexes there is no greeter. Saving them takes less time than watching the sockets of
 * thousands of clients.
 */
enum { GREETER_MUTEXES_MIN = 10000 };

/* @n_mutexes: an estimate. Return: NULL: so few mutexes need no greeter */
struct greeter *greeter_new(struct server *server, size_t n_mutexes);
void greeter_free(struct greeter *greeter); /* accepts NULL */
/* To be called every few milliseconds, but not when a session is loaded and its calls are not. */
void greeter_work(void *greeter);

#endif
