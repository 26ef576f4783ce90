/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UPGRADE_GREETER_H
#define REDMUTEXD_UPGRADE_GREETER_H
/*
 * An upgrade pauses the daemon to save and load the mutexes that were not written ahead (see
 * upgrade.h). With many mutexes, this can take a second. Meanwhile the greeter accepts clients,
 * and answers PING and HELLO. Other requests stay in their sockets, and the event loop does not
 * run, since the mutexes must not change.
 */
#include <stddef.h>

struct greeter;
struct server;

/*
 * With fewer mutexes than this there is no greeter: saving the mutexes takes less time than adding
 * the sockets of thousands of clients to an epoll set.
 */
constexpr int GREETER_MUTEXES_MIN = 10000;

/*
 * @n_mutexes: about how many are saved or loaded.
 * Return: NULL if that is below GREETER_MUTEXES_MIN.
 */
[[nodiscard]] struct greeter *greeter_new(struct server *server, size_t n_mutexes);
void greeter_free(struct greeter *greeter); /* accepts NULL */
/*
 * Accepts clients, and answers PING and HELLO. To be called every few milliseconds, but never
 * between loading a session and loading its calls.
 */
void greeter_work(void *greeter);

#endif
