/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_URL_SEARCH_H
#define REDMUTEX_LIB_URL_SEARCH_H
/*
 * The starter: finds the URL daemon, or starts one. All clients use this code.
 *
 * The control sockets for one scope and server are numbered from 0. The search asks each daemon
 * that listens on one, and starts a new daemon at the first free number if none serves the URL.
 */

#include "common/url_control.h"

struct rm_search;

/* Return: NULL if memory runs out. */
[[nodiscard]] struct rm_search *rm_search_new(const char *url);
/* Accepts NULL. */
void rm_search_free(struct rm_search *search);

/*
 * rm_search_run - continue a search
 * @block: wait for the final reply, or for the next notice
 *
 * Return: the final reply; the latest notice, after which the caller may call again; or NULL if
 * neither has come. The result belongs to the search, and is never URL_DAEMON_OTHER.
 */
const struct url_daemon_reply *rm_search_run(struct rm_search *search, bool block);

#endif
