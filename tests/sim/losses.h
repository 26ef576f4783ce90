/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_LOSSES_H
#define REDMUTEXD_TESTS_SIM_LOSSES_H
/*
 * With --losses, the server often crashes, and returns empty or with older data. Most holders have
 * outlasts_loss, and continue their work after a loss. losses.c causes the crashes, and
 * oracle_forgotten.c checks the promises of core/grants/forgotten.h.
 */
#include "server.h"

/* ------------------------------------------------------------------ losses.c */
/* These two adapt a world's traits, and then its settings. The second also starts the crashes. */
void losses_choose_traits(struct world *world);
void losses_begin(struct world *world);
void losses_end(struct world *world);
/* The server has carried out this command. */
void losses_note_command(struct world *world, const struct server_call *call);

/* ------------------------------------------------------------------ oracle_forgotten.c */
/* Checks a grant, and follows its holder's work from then on. */
void oracle_work_granted(const struct sim_lock *held);
/* The holder is told that its key is gone. It works on, and releases the lock later. */
void oracle_work_lost(const struct sim_lock *held);
void oracle_work_released(const struct sim_request *release);
/* The client's connection or its process has ended. */
void oracle_work_owner_ended(const struct client *client, enum holder_kind kind);
/* The process that holds this forgotten lock; NULL: there is none. */
struct holder *oracle_work_find_owner(struct daemon *daemon, const char *token);

/* Has the daemon a forgotten lock of that mutex, and trouble in comparing it with the server? */
bool oracle_work_is_trusted(const struct sim_request *request);
/* The server is about to return without its data. */
void oracle_work_crashing(struct world *world);
/* The key has lost a value, or has got one from a snapshot, through no fault of a daemon. */
void oracle_work_disturbed(struct world *world, int at_key, bool is_crash);
/* The server has loaded the key's counter from a snapshot. */
void oracle_work_counter_loaded(struct world *world, int at_key);
void oracle_work_note_command(struct world *world, const struct server_call *call);
/* The daemon gets a message on the key's loss channel. */
void oracle_work_heard(struct daemon *daemon, int key, enum store_message message);
/* Called at the end of each turn. */
void oracle_work_check(struct daemon *daemon);
void oracle_work_free_all(struct world *world);

#endif
