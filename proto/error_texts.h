/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_ERROR_TEXTS_H
#define REDMUTEX_PROTO_ERROR_TEXTS_H
/*
 * The only parts of error texts that clients look for. Released clients and daemons contain these
 * strings, so they must never change. All other text is for people, and may be reworded.
 */

/* Separates the problem from its remedy, which redmutex(1) prints on a line of its own. */
#define PROTO_TEXT_HINT "; hint: "

/*
 * ERR syntax: the daemon does not know an option of this verb; it may be older than the client.
 * The text begins with this phrase, a colon, a space, and the option's key in double quotes.
 */
#define PROTO_TEXT_UNKNOWN_OPTION "option not taken here"

/* ERR unknown_mutex: the name is unusable, and adding a section for it would not help. */
#define PROTO_TEXT_OTHER_NAME "take another name"

/*
 * ERR deadlock: the whole text, if nesting would help. redmutex(1) then suggests --nested. It is
 * the default text in errors.def.
 */
#define PROTO_TEXT_ENCLOSED "the lock is held by an enclosing command"

/* EVENT WARNING: the reply to an ACQUIRE will be late, because of a grace period. */
#define PROTO_TEXT_GRACE "so that an earlier holder can stop"

/* ERR already_locked, ERR unlock_fail and failure=: the key holds the data of another program. */
#define PROTO_TEXT_NO_LOCK " instead of a lock"
/* In front of that phrase, if the data is a string with an expiry, which force=yes would delete. */
#define PROTO_TEXT_EXPIRING_STRING "string that may be data"

/* ERR already_locked, for an ACQUIRE with longest=: the whole text, if this has ended the wait. */
#define PROTO_TEXT_OTHER_SCHEDULE "another schedule has succeeded in this period"

/* ERR limit: begins the text if a drain has held the request back. */
#define PROTO_TEXT_DRAINED "this host is drained"

/* Begins the last part of the hint in a URL daemon's notice that its first login is not over. */
#define PROTO_TEXT_WAIT_LONGER "to wait longer"

/* Begins the warning that `redmutex url-socket` prints while that login continues. */
#define PROTO_TEXT_STILL_WAITING "still waiting for "

/* Begins a warning of DAEMON status, which `redmutex log` shows, too. */
#define PROTO_TEXT_NO_HISTORY "cannot write the shared history"

#endif
