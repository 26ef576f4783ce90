/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_URL_H
#define REDMUTEX_LIB_URL_H
/* A connection that was opened with a URL: its daemon is the private daemon for that URL. */
#include "client/lib/internal.h"

/* Sets rm->url, and rm->path to a buffer for the daemon's socket. Return: false: out of memory. */
bool rm_url_init(struct redmutex *rm, const char *url);
/* Frees rm->url, which may be NULL. */
void rm_url_deinit(struct redmutex *rm);

/*
 * rm_url_connect - connect to the daemon, and start it if there is none
 * @block: false: fail while the daemon logs in; rm_url_is_starting() is true then
 *
 * Return: 0, with rm->fd; or an error, with its text and errno set.
 */
int rm_url_connect(struct redmutex *rm, bool block);
bool rm_url_is_starting(const struct redmutex *rm);

/* Return: the lines for redmutex_warnings(), to be freed; NULL: there are no new ones. */
char *rm_url_take_warnings(struct redmutex *rm);

#endif
