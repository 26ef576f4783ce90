/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_ANSWER_H
#define REDMUTEXD_SERVE_ANSWER_H
/* Replies to requests that the core has carried out. */
struct lock;
struct lock_request;
struct reply_writer;

/* Called by the core for each finished request: sends the reply, and frees the call. */
void answer_request(struct lock_request *request);
/* Writes the options that the replies to ACQUIRE and RESUME have in common. */
void answer_write_terms(struct reply_writer *w, const struct lock *lock);

#endif
