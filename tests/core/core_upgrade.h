/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_CORE_UPGRADE_H
#define REDMUTEXD_TESTS_CORE_UPGRADE_H
/*
 * Upgrades in the simulated time of core_world.h: the table is saved and freed, and a new table
 * loads the records. Clients and requests get new addresses, so tests refer to them by number.
 */
#include "core/upgrade/table_presave.h"
#include "core_world.h"
#include "util/record.h"

enum { UPGRADE_CLIENTS = 8, UPGRADE_REQUESTS = 8 };

void upgrade_begin(void);
void upgrade_end(void);

struct client *client_of(int i);
struct call *call_of(int i);
/* Client i acquires the free mutex with request i. */
void upgrade_hold(int i);
/* Asserts that the request was answered with this outcome. */
void expect_done(int i, enum outcome outcome);

/* Upgrades to a new process. It compares the locks with the store, which still has them. */
void upgrade(void);
/* The same, but the new configuration has this key for "m". */
void upgrade_to(const char *key);

/* The single steps of an upgrade. The caller frees the writer. */
void upgrade_save(struct record_writer *writer);
/* Begins the records, and writes all that can be written ahead. upgrade_save_rest() ends them. */
void upgrade_save_ahead(struct record_writer *writer, void *index, uint32_t n_entries);
/* Return: the offset of the first record that was not written ahead. */
size_t upgrade_save_rest(struct record_writer *writer);
/* Ends the writing ahead. */
void upgrade_give_up(void);
/* Finds text in the saved records, which do not end with a NUL. Return: NULL if it is not found. */
char *upgrade_find(const struct record_writer *writer, const char *text);
/* Ends the old process as execve(2) does: clients get no answers. Frees the table. */
void upgrade_end_process(void);
bool upgrade_load(const char *data, size_t len, char *why, size_t size);
/*
 * Like upgrade_load(), but held mutexes may be put off until table_take_over(). The data has to
 * stay valid until upgrade_n_released is 1.
 */
void upgrade_load_later(const char *data, size_t len);
/* The same with the index of a presave. @rest_at: from upgrade_save_rest() */
bool upgrade_load_indexed(const struct table_presave *presave, size_t rest_at);
/* How often the core called release() and pause() of struct table_finder. */
extern unsigned upgrade_n_released;
extern unsigned upgrade_n_pauses;
/* The reason that the core gave to fail(); "": none. */
extern char upgrade_fault[160];

#endif
