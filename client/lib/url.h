/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_URL_H
#define REDMUTEX_LIB_URL_H
/* A connection that was opened with a URL, and so uses the URL daemon. */
#include "client/lib/internal.h"

/*
 * Sets rm->url, and rm->path to a buffer for the daemon's socket.
 * Return: false if memory runs out.
 */
bool rm_url_init(struct redmutex *rm, const char *url,
		 const struct redmutex_connect_options *options);
/* Frees rm->url, which may be NULL. */
void rm_url_deinit(struct redmutex *rm);

/*
 * rm_url_connect - connect to the daemon, and start it if there is none
 * @block: false: fail while the daemon logs in; rm_url_is_starting() is true then
 * @wanted_us: until when requests wait for their locks, and so for a login
 *
 * Return: 0, with rm->fd; or an error, with its text and errno set.
 */
int rm_url_connect(struct redmutex *rm, bool block, int64_t wanted_us);
bool rm_url_is_starting(const struct redmutex *rm);
/* True if only @wanted_us keeps the login going. Then even a blocking attempt has returned. */
bool rm_url_is_overdue(const struct redmutex *rm);
/*
 * Return: true, once for each login, if the user should hear that it takes long. Even a blocking
 * attempt returns for that, and is to be repeated.
 */
bool rm_url_take_login_warning(struct redmutex *rm, char text[RM_TEXT_SIZE]);
/* Stops waiting for the login, if there is any. */
void rm_url_give_up(struct redmutex *rm);

/* Return: the lines for redmutex_warnings(), to be freed, or NULL if there are no new ones. */
[[nodiscard]] char *rm_url_take_warnings(struct redmutex *rm);

#endif
