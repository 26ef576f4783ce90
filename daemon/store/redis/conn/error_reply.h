/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_ERROR_REPLY_H
#define REDMUTEXD_STORE_REDIS_CONN_ERROR_REPLY_H
/*
 * A server's error, with and without the secrets that it may repeat. A password can also be an
 * ordinary word or a part of a host name, so masking it may change what the error means.
 */
struct login;

constexpr int ERROR_REPLY_SIZE = 512;

/* Both texts have the same length. */
struct error_reply {
	char raw[ERROR_REPLY_SIZE];   /* for decisions; never log it or send it to a client */
	char shown[ERROR_REPLY_SIZE]; /* for messages */
};

/*
 * error_reply_read - make both texts of an error
 * @text: as received; masked in place, so that the reply itself is safe to show
 *
 * Neither text has the arguments that a server echoes after "unknown command", or the digest and
 * line of a script.
 */
void error_reply_read(struct error_reply *error, char *text, const struct login *login);

/* Replaces the password and possible tokens with asterisks, and unprintable characters with `?`. */
void error_reply_mask(char *text, const struct login *login);

#endif
