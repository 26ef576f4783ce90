/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_ACCOUNT_H
#define REDMUTEXD_SERVE_ACCOUNT_H
/*
 * Each user has an account. The connections, requests and locks of the user's clients are charged
 * to it until they end. A lock is charged to the user who acquired it, even if
 * it is bound to another user's process. At a limit the daemon refuses the user's next requests, or
 * stops reading them. Root has an account without limits.
 */
#include <stddef.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "core/data/ledger.h"
#include "serve/cooldowns.h"
#include "util/keyed_hash.h"

struct conf;
struct record;
struct record_writer;
TAILQ_HEAD(session_list, session);

enum account_kind {
	ACCOUNT_CLIENTS,       /* connections; a closed one counts until its requests have ended */
	ACCOUNT_DESCRIPTORS,   /* descriptors that came with requests and are not used yet */
	ACCOUNT_LOCKS,	       /* locks that are being acquired, held or lingering */
	ACCOUNT_LASTING_LOCKS, /* locks that can outlive their connection; also in ACCOUNT_LOCKS */
	ACCOUNT_WAITERS,       /* requests that may wait for a mutex, and kept places */
	ACCOUNT_CALLS,	       /* all other requests that have not ended */
	ACCOUNT_COMMANDS,      /* open store commands of requests other than ACQUIRE */
	ACCOUNT_OUTPUT,	       /* bytes of memory for output that is not written to sockets yet */
	N_ACCOUNT_KINDS
};

/* The resources that one user has in use. The account exists while anything is charged to it. */
struct account {
	struct accounts *accounts;
	uid_t uid;
	size_t charged[N_ACCOUNT_KINDS], n_charged; /* per kind, and in total */
	/* Sessions that wait to run: idle ones, busy ones, and disconnected ones. See scheduler.h.
	 */
	struct session_list fresh, behind, closing;
	bool closed_last;	  /* the session that ran last was from `closing` */
	struct session_list held; /* sessions suspended until the user is below its limits */
	TAILQ_ENTRY(account)
	scheduler_entry; /* in server->scheduler.turns, while is_scheduled is set */
	bool is_scheduled;
	unsigned n_fresh_in_row; /* sessions of `fresh` that ran while one of `behind` waited */
	char *name; /* owned; the user's name, or the uid as text; NULL until it is needed */
	/* Owned. The groups of the user's last client that sent keep=; NULL: not known. */
	gid_t *groups;
	size_t n_groups;
	UT_hash_handle hh;
};

struct accounts {
	struct ledger ledger; /* lets the core charge locks and commands to users */
	struct conf *const *conf;
	struct account *by_uid;
	struct account *last; /* the last result of account_find(); or NULL */
	struct cooldowns cooldowns;
};

/* @conf: borrowed; points to the current configuration, which has the limits */
void accounts_init(struct accounts *accounts, struct conf *const *conf, struct clock *clock);
/* Frees all accounts, even if something is still charged to them. */
void accounts_deinit(struct accounts *accounts);

/* Finds or makes the user's account. account_credit() frees it when nothing is charged. */
struct account *account_find(struct accounts *accounts, uid_t uid);
void account_charge(struct account *account, enum account_kind kind, size_t n);
void account_credit(struct account *account, enum account_kind kind, size_t n);

/* Remembers a client's groups, so that a reload can check the user's kept places without it. */
void account_set_groups(struct account *account, const gid_t *groups, size_t n);

/* Is the user at the limit for this kind of charge? */
bool account_is_full(const struct account *account, enum account_kind kind);
/* Like account_is_full(). If true, also writes a message for the client to @why. */
bool account_refuses(const struct account *account, enum account_kind kind, char *why, size_t size);

/* For an upgrade: writes the cooldowns, and a record `group` for each group. */
void accounts_save(const struct accounts *accounts, struct record_writer *w);
/* After an upgrade: reads a record `group`, and adds that group to its user's account. */
void accounts_load_group(struct accounts *accounts, const struct record *record);

/* The user's name. Only /etc/passwd is read: a directory service could block the daemon. */
const char *account_name(struct account *account);

#endif
