/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_RESUME_H
#define REDMUTEXD_SERVE_RESUME_H
/* The sessions' side of locks that survive a restart. core/resume.h has the rules. */
#include "proto/reply.h"
#include "serve/state.h"

/*
 * session_open_proof - create the proof for a HELLO with resume=yes
 * @proof: out: its number
 *
 * Return: its descriptor, for session_send_proof(); -1 if the request was refused.
 */
int session_open_proof(struct session *session, struct span tag, uint64_t *proof);
/* Ends the reply to HELLO in @w and sends it with @fd, or else refuses the request. Closes @fd. */
void session_send_proof(struct session *session, struct span tag, struct reply_writer *w, int fd,
			uint64_t proof);

/* Handles a HELLO with resume=yes proof=no. Return: false if the request was refused. */
bool session_resume_by_token(struct session *session, struct span tag);

/* Answers RESUME. @lock: NULL if the token is not known */
void session_resume_lock(struct session *session, struct span tag, struct lock *lock);

/* Closes each connection whose locks can stay for the next daemon, without answering it. */
void sessions_part(struct server *server);

#endif
