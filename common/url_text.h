/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_URL_TEXT_H
#define REDMUTEX_COMMON_URL_TEXT_H
/* The little that clients need to know about a store's URL. Only the daemon parses it. */

/* True if a text that was given as a socket is a URL. */
bool text_is_url(const char *text);

/* True if the text may contain a password. It need not be a valid URL. */
bool url_may_have_password(const char *url);

/*
 * url_make_absolute - put the working directory before each relative path in the URL's parameters
 *
 * Return: a copy, to be freed, or NULL if memory runs out.
 */
[[nodiscard]] char *url_make_absolute(const char *url);

#endif
