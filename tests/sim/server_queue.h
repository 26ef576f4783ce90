/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_SERVER_QUEUE_H
#define REDMUTEXD_TESTS_SIM_SERVER_QUEUE_H
/*
 * The queue of hosts of a simulated server, as daemon/store/redis/lua/functions/queue/queue.lua
 * keeps it. For a command without queuing.on, these functions behave as if the queue were empty.
 */
#include "server.h"

/* Call this where the script calls open_queue(), and hosts_answer() after the command. */
void hosts_open(struct sim_server *server, struct server_call *call);
void hosts_answer(struct sim_server *server, struct server_call *call);

bool hosts_any(struct sim_server *server, const struct server_call *call);
bool hosts_is_first(struct sim_server *server, const struct server_call *call);
bool hosts_is_own_turn(const struct server_call *call, const struct sim_key *key);
/* May the sender take this key: a free one, or one with a turn? */
bool hosts_may_take(struct sim_server *server, const struct server_call *call,
		    const struct sim_key *key);
/* Ends a gap that has begun, since somebody has taken the key. */
void hosts_end_gap(struct sim_server *server, const struct server_call *call);
void hosts_enter(struct sim_server *server, const struct server_call *call);
/* Takes the sender out. If it was the first or @had_turn, the next host gets the message. */
void hosts_leave(struct sim_server *server, const struct server_call *call,
		 enum store_message message, bool had_turn);
/* Return: whether a host listens. */
bool hosts_tell_first(struct sim_server *server, const struct server_call *call,
		      enum store_message message);
/* Gives the free key of the command, or each of its free slots, to the first host. */
void hosts_serve(struct sim_server *server, struct server_call *call);
/* Gives a turn as hand_over.lua does, without hosts_open(). Return: whether that was possible. */
bool hosts_hand_over(struct sim_server *server, struct server_call *call);
/* Lets a queue without hosts expire soon. */
void hosts_expire_if_empty(struct sim_server *server, const struct server_call *call);
/* Carries out a SERVE with queuing.advice, as advise.lua does. */
void hosts_advise(struct sim_server *server, struct server_call *call);
/* Is the mutex left free for programs outside the queue? */
bool hosts_is_gap_open(const struct sim_server *server, int key);

#endif
