/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_SESSION_END_H
#define REDMUTEXD_SERVE_SESSION_END_H
/*
 * How a session ends: its client closes one direction or both, sends QUIT, or is dropped. The
 * session is freed after its locks are released and the core has finished its calls (promise 4).
 *
 *	QUIT			end of input		client is gone		daemon drops it
 *	session_quit()		session_hang_up()	session_gone() *	session_kill() *
 *	session_release()		|			|			|
 *		|			|			|			|
 *		+-----------------------+-----------------------+			|
 *					| all requests are answered			|
 *				session_finish() *					|
 *					| the last reply is written			|
 *				session_close() <---------------------------------------+
 *					| the core has finished all calls
 *				session_reap()
 *
 * Each function with a star calls drop_locks(). A client can go or be dropped at any point before
 * session_close(), so drop_locks() can run more than once for a session.
 */
#include "serve/state.h"

/* Answers the call with an error, and withdraws its request. May free the call. */
void call_refuse(struct call *call, enum proto_error error, const char *text);
/* Answers the call with CANCELLED, or with its result if that is ready. May free the call. */
void call_cancel(struct call *call);
/* The client has closed its sending side: cancels waiting requests, and carries out the others. */
void session_hang_up(struct session *session);
/* The client is gone: releases its locks at once, and cancels requests that are still open. */
void session_gone(struct session *session);
/* Checks the socket. If the client has disconnected, calls session_hang_up() or session_gone(). */
void session_look_for_hang_up(struct session *session);
/* Begins a QUIT, and cancels waiting requests. The answer comes when the locks are released. */
void session_quit(struct session *session, struct call *call);
/*
 * Releases the connection's locks for QUIT.
 * Return: false if the time slice is over. The caller must then call it again.
 */
bool session_release(struct session *session);
/* Ends the open GOODBYE, if there is one, without a reply. */
void session_end_goodbye(struct session *session);
/* Ends a session without open requests: releases its locks, and closes after the last reply. */
void session_finish(struct session *session);
/* Closes the socket. No request may be open. session_reap() frees the session later. */
void session_close(struct session *session);
/* Closes the session at once, even with open requests. Must not be called from inside the core. */
void session_kill(struct session *session);
/* Frees a closed session. Return: false if the core has not finished all of its calls. */
bool session_reap(struct session *session);

#endif
