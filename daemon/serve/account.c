/* SPDX-License-Identifier: MIT */
/* Accounts of users, and their limits. */
#include "config.h"

#include "serve/account.h"

#include <assert.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conf/conf.h"
#include "util/alloc.h"
#include "util/record.h"

/*
 * The number of open requests at which the daemon reads no more from a user. It is above the
 * default of max_waiters_per_user, the limit for open store commands. So if a store hangs, the user
 * gets errors from that lower limit, and the daemon keeps reading the user's requests.
 */
constexpr int CALLS_MAX = 4096;

/* The configuration key that limits each kind, and the name of the kind in messages. */
static const struct {
	const char *key, *what;
} kinds[N_ACCOUNT_KINDS] = {
	[ACCOUNT_CLIENTS] = {"max_clients_per_user", "connections"},
	[ACCOUNT_DESCRIPTORS] = {"max_locks_per_client", "passed file descriptors"},
	[ACCOUNT_LOCKS] = {"max_locks_per_user", "locks"},
	[ACCOUNT_LASTING_LOCKS] = {"max_locks_per_client", "detached locks"},
	[ACCOUNT_WAITERS] = {"max_waiters_per_user", "waiting requests and kept positions"},
	[ACCOUNT_COMMANDS] = {"max_waiters_per_user", "pending store requests"},
	/* ACCOUNT_CALLS and ACCOUNT_OUTPUT need no text: at their limits, reading just stops. */
};

static size_t limit_of(const struct conf *conf, enum account_kind kind)
{
	switch (kind) {
	case ACCOUNT_CLIENTS:
		return conf->max_clients_per_user ? conf->max_clients_per_user : SIZE_MAX;
	case ACCOUNT_LOCKS:
		return conf->max_locks_per_user;
	case ACCOUNT_DESCRIPTORS:
	case ACCOUNT_LASTING_LOCKS:
		return conf->max_locks_per_client;
	case ACCOUNT_WAITERS:
	case ACCOUNT_COMMANDS:
		return conf->max_waiters_per_user;
	case ACCOUNT_OUTPUT:
		return conf->max_output_bytes_per_user;
	default:
		return CALLS_MAX;
	}
}

struct account *account_find(struct accounts *accounts, uid_t uid)
{
	struct account *account = accounts->last;

	if (account && account->uid == uid)
		return account;
	HASH_FIND(hh, accounts->by_uid, &uid, sizeof(uid), account);
	if (!account) {
		account = xcalloc(1, sizeof(*account));
		account->accounts = accounts;
		account->uid = uid;
		TAILQ_INIT(&account->fresh);
		TAILQ_INIT(&account->behind);
		TAILQ_INIT(&account->closing);
		TAILQ_INIT(&account->held);
		HASH_ADD(hh, accounts->by_uid, uid, sizeof(uid), account);
	}
	accounts->last = account;
	return account;
}

static void account_free(struct account *account)
{
	struct accounts *accounts = account->accounts;

	if (accounts->last == account)
		accounts->last = NULL;
	HASH_DELETE(hh, accounts->by_uid, account);
	free(account->name);
	free(account->groups);
	free(account);
}

void account_charge(struct account *account, enum account_kind kind, size_t n)
{
	account->charged[kind] += n;
	account->n_charged += n;
}

void account_credit(struct account *account, enum account_kind kind, size_t n)
{
	assert(account->charged[kind] >= n);
	account->charged[kind] -= n;
	account->n_charged -= n;
	if (account->n_charged == 0)
		account_free(account);
}

/* ------------------------------------------------------------------ groups */

void account_set_groups(struct account *account, const gid_t *groups, size_t n)
{
	account->groups = xrealloc(account->groups, n, sizeof(*groups));
	account->n_groups = n;
	memcpy(account->groups, groups, n * sizeof(*groups));
}

static void save_groups(const struct account *account, struct record_writer *w)
{
	for (size_t i = 0; i < account->n_groups; i++) {
		record_begin(w, "group");
		record_put_number(w, "uid", account->uid);
		record_put_number(w, "gid", account->groups[i]);
		record_end(w);
	}
}

void accounts_save(const struct accounts *accounts, struct record_writer *w)
{
	for (const struct account *account = accounts->by_uid; account; account = account->hh.next)
		save_groups(account, w);
	cooldowns_save(&accounts->cooldowns, w);
}

void accounts_load_group(struct accounts *accounts, const struct record *record)
{
	struct account *account = account_find(
		accounts, (uid_t)record_number_within(record, "uid", 0, UINT32_MAX, 0));

	account->groups = xrealloc(account->groups, account->n_groups + 1, sizeof(gid_t));
	account->groups[account->n_groups++] =
		(gid_t)record_number_within(record, "gid", 0, UINT32_MAX, 0);
}

/* ------------------------------------------------------------------ limits */

bool account_is_full(const struct account *account, enum account_kind kind)
{
	const struct conf *conf = *account->accounts->conf;

	return account->uid != 0 && account->charged[kind] >= limit_of(conf, kind);
}

bool account_refuses(const struct account *account, enum account_kind kind, char *why, size_t size)
{
	if (!account_is_full(account, kind))
		return false;
	snprintf(why, size, "%s: limit reached for uid %u (%zu %s)", kinds[kind].key,
		 (unsigned)account->uid, account->charged[kind], kinds[kind].what);
	return true;
}

/* ------------------------------------------------------------------ for the core */

static enum account_kind kind_of(enum charge what)
{
	if (what == CHARGE_COMMAND)
		return ACCOUNT_COMMANDS;
	return what == CHARGE_PLACE ? ACCOUNT_WAITERS : ACCOUNT_LOCKS;
}

static bool ledger_charge(struct ledger *ledger, const struct credentials *credentials,
			  enum charge what, char *why)
{
	struct accounts *accounts = container_of(ledger, struct accounts, ledger);
	struct account *account = account_find(accounts, credentials->uid);
	const enum account_kind kind = kind_of(what);

	if (why && account_refuses(account, kind, why, REQUEST_TEXT_SIZE))
		return false;
	account_charge(account, kind, 1);
	account_charge(account, ACCOUNT_LASTING_LOCKS, what == CHARGE_LASTING_LOCK);
	return true;
}

static void ledger_credit(struct ledger *ledger, const struct credentials *credentials,
			  enum charge what)
{
	struct accounts *accounts = container_of(ledger, struct accounts, ledger);
	struct account *account = account_find(accounts, credentials->uid);

	if (what == CHARGE_LASTING_LOCK)
		account_credit(account, ACCOUNT_LASTING_LOCKS, 1);
	account_credit(account, kind_of(what), 1);
}

static void ledger_inherit(struct ledger *ledger, const struct credentials *credentials,
			   enum charge what, uint32_t n)
{
	struct accounts *accounts = container_of(ledger, struct accounts, ledger);
	struct account *account = account_find(accounts, credentials->uid);

	account_charge(account, ACCOUNT_LOCKS, n);
	account_charge(account, ACCOUNT_LASTING_LOCKS, what == CHARGE_LASTING_LOCK ? n : 0);
}

static bool ledger_add_cooldown(struct ledger *ledger, const struct credentials *credentials,
				bool is_local, int64_t until_us)
{
	struct accounts *accounts = container_of(ledger, struct accounts, ledger);

	return cooldowns_add(&accounts->cooldowns, credentials->uid, is_local, until_us);
}

static const struct ledger_class ledger_class = {
	.charge = ledger_charge,
	.give_back = ledger_credit,
	.inherit = ledger_inherit,
	.add_cooldown = ledger_add_cooldown,
};

void accounts_init(struct accounts *accounts, struct conf *const *conf, struct clock *clock)
{
	*accounts = (struct accounts){.ledger = {&ledger_class}, .conf = conf};
	cooldowns_init(&accounts->cooldowns, conf, clock);
}

void accounts_deinit(struct accounts *accounts)
{
	struct account *account, *next;

	cooldowns_deinit(&accounts->cooldowns);
	HASH_ITER (hh, accounts->by_uid, account, next)
		account_free(account);
}

/* ------------------------------------------------------------------ names */

const char *account_name(struct account *account)
{
	struct passwd *entry;
	FILE *file;

	if (account->name)
		return account->name;
	file = fopen("/etc/passwd", "re");
	while (file && (entry = fgetpwent(file))) {
		if (entry->pw_uid == account->uid) {
			account->name = xstrdup(entry->pw_name);
			break;
		}
	}
	if (file)
		fclose(file);
	if (!account->name)
		account->name = xasprintf("%u", (unsigned)account->uid);
	return account->name;
}
