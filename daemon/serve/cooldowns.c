/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/cooldowns.h"

#include <stdio.h>
#include <stdlib.h>

#include "conf/conf.h"
#include "proto/error_texts.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"
#include "util/log.h"
#include "util/record.h"

constexpr int REDIS_LIMIT_FACTOR = 50; /* times max_locks_per_user */
constexpr int WARNING_PERCENT = 80;
constexpr int ROUNDING_STEPS = 64; /* see round_end_us() */
constexpr int WARNING_SIZE = 256;

constexpr int64_t LOG_INTERVAL_US = 3600 * SECOND_US;

/* The records of an upgrade have these numbers. */
enum cooldown_kind {
	COOLDOWN_REMEMBERED, /* in Redis, and the daemon keeps its mutex */
	COOLDOWN_FORGOTTEN,  /* only in Redis */
	COOLDOWN_LOCAL,
	N_COOLDOWN_KINDS
};

enum usage_level { USAGE_LOW, USAGE_HIGH, USAGE_FULL, N_USAGE_LEVELS };

/* Cooldowns of one user and kind that end at the same time. */
struct cooldown_group {
	struct cooldown_user *user;
	enum cooldown_kind kind;
	size_t n;
	int64_t until_us;
	struct timer timer;
	UT_hash_handle hh;
};

/* Exists while the user has a cooldown. */
struct cooldown_user {
	struct cooldowns *cooldowns;
	uid_t uid;
	size_t n[N_COOLDOWN_KINDS];
	struct cooldown_group *groups[N_COOLDOWN_KINDS]; /* owned; uthash, by until_us */
	int64_t next_log_us[2][N_USAGE_LEVELS];		 /* by is_local, and by level */
	UT_hash_handle hh;
};

/* ------------------------------------------------------------------ counting */

static struct cooldown_user *user_find(const struct cooldowns *cooldowns, uid_t uid)
{
	struct cooldown_user *user;

	HASH_FIND(hh, cooldowns->users, &uid, sizeof(uid), user);
	return user;
}

static struct cooldown_user *user_find_or_add(struct cooldowns *cooldowns, uid_t uid)
{
	struct cooldown_user *user = user_find(cooldowns, uid);

	if (user)
		return user;
	user = xcalloc(1, sizeof(*user));
	user->cooldowns = cooldowns;
	user->uid = uid;
	HASH_ADD(hh, cooldowns->users, uid, sizeof(uid), user);
	return user;
}

static void user_free_if_unused(struct cooldown_user *user)
{
	for (int kind = 0; kind < N_COOLDOWN_KINDS; kind++)
		if (user->groups[kind])
			return;
	HASH_DELETE(hh, user->cooldowns->users, user);
	free(user);
}

static void group_end(struct timer *timer)
{
	struct cooldown_group *group = container_of(timer, struct cooldown_group, timer);
	struct cooldown_user *user = group->user;

	user->n[group->kind] -= group->n;
	HASH_DELETE(hh, user->groups[group->kind], group);
	free(group);
	user_free_if_unused(user);
}

static void user_count(struct cooldown_user *user, enum cooldown_kind kind, int64_t until_us,
		       size_t n)
{
	struct cooldown_group *group;

	HASH_FIND(hh, user->groups[kind], &until_us, sizeof(until_us), group);
	if (!group) {
		group = xcalloc(1, sizeof(*group));
		group->user = user;
		group->kind = kind;
		group->until_us = until_us;
		timer_init(&group->timer, group_end);
		timer_set(&user->cooldowns->timers, &group->timer, until_us);
		HASH_ADD(hh, user->groups[kind], until_us, sizeof(until_us), group);
	}
	group->n += n;
	user->n[kind] += n;
}

/* Runs before each use of the counts, so the event loop need not wake up when a cooldown ends. */
static void drop_ended(struct cooldowns *cooldowns)
{
	timers_run(&cooldowns->timers, clock_now_us(cooldowns->clock), SIZE_MAX);
}

/*
 * Rounds an end up by at most 1 / ROUNDING_STEPS of the remaining time. Any number of cooldowns
 * with a similar length then needs about a hundred groups.
 */
static int64_t round_end_us(int64_t until_us, int64_t now_us)
{
	const int64_t max_step_us = (until_us - now_us) / ROUNDING_STEPS;
	int64_t step_us = 1;

	while (2 * step_us <= max_step_us)
		step_us *= 2;
	return (until_us + step_us - 1) / step_us * step_us;
}

/* ------------------------------------------------------------------ limits */

static size_t n_used(const struct cooldown_user *user, bool is_local)
{
	if (is_local)
		return user->n[COOLDOWN_LOCAL];
	return user->n[COOLDOWN_REMEMBERED] + user->n[COOLDOWN_FORGOTTEN];
}

static size_t n_allowed(const struct cooldown_user *user, bool is_local)
{
	const size_t max_locks = (*user->cooldowns->conf)->max_locks_per_user;

	return is_local ? max_locks : max_locks * REDIS_LIMIT_FACTOR;
}

static enum usage_level level_of(const struct cooldown_user *user, bool is_local)
{
	const uint64_t n = n_used(user, is_local);
	const uint64_t limit = n_allowed(user, is_local);

	if (user->uid == 0)
		return USAGE_LOW;
	if (n >= limit)
		return USAGE_FULL;
	return n * 100 >= limit * WARNING_PERCENT ? USAGE_HIGH : USAGE_LOW;
}

static const char *noun_of(bool is_local)
{
	return is_local ? "local cooldowns" : "cooldowns in Redis";
}

static void write_warning(const struct cooldown_user *user, bool is_local, char text[WARNING_SIZE])
{
	const bool is_full = level_of(user, is_local) == USAGE_FULL;

	snprintf(text, WARNING_SIZE,
		 "uid %u has %zu of %zu allowed %s, so its locks with 'once' or 'hold' %s "
		 "refused" PROTO_TEXT_HINT "raise max_locks_per_user",
		 (unsigned)user->uid, n_used(user, is_local), n_allowed(user, is_local),
		 noun_of(is_local), is_full ? "are" : "may soon be");
}

static void log_usage(struct cooldown_user *user, bool is_local)
{
	const int64_t now_us = clock_now_us(user->cooldowns->clock);
	const enum usage_level level = level_of(user, is_local);
	char text[WARNING_SIZE];

	if (level == USAGE_LOW || now_us < user->next_log_us[is_local][level])
		return;
	user->next_log_us[is_local][level] = now_us + LOG_INTERVAL_US;
	write_warning(user, is_local, text);
	log_warning("%s", text);
}

static enum cooldown_kind next_kind(const struct cooldown_user *user, bool is_local)
{
	if (is_local)
		return COOLDOWN_LOCAL;
	if (user->n[COOLDOWN_REMEMBERED] < (*user->cooldowns->conf)->max_locks_per_user)
		return COOLDOWN_REMEMBERED;
	return COOLDOWN_FORGOTTEN;
}

bool cooldowns_add(struct cooldowns *cooldowns, uid_t uid, bool is_local, int64_t until_us)
{
	struct cooldown_user *user;
	enum cooldown_kind kind;

	if (cooldowns->forgets_all)
		return false;
	if (uid == 0)
		return true; /* nothing depends on this count */
	drop_ended(cooldowns);
	user = user_find_or_add(cooldowns, uid);
	kind = next_kind(user, is_local);
	if (kind == COOLDOWN_FORGOTTEN)
		until_us = round_end_us(until_us, clock_now_us(cooldowns->clock));
	user_count(user, kind, until_us, 1);
	log_usage(user, is_local);
	return kind != COOLDOWN_FORGOTTEN;
}

bool cooldowns_refuse(struct cooldowns *cooldowns, uid_t uid, bool is_local, char *why, size_t size)
{
	struct cooldown_user *user;

	drop_ended(cooldowns);
	user = user_find(cooldowns, uid);
	if (!user || level_of(user, is_local) != USAGE_FULL)
		return false;
	log_usage(user, is_local);
	snprintf(why, size,
		 "max_locks_per_user: limit reached for uid %u (%zu %s, left by 'once' or 'hold')",
		 (unsigned)uid, n_used(user, is_local), noun_of(is_local));
	return true;
}

static void report_usage(const struct cooldown_user *user, bool is_local, cooldown_warning_fn *fn,
			 void *arg)
{
	char text[WARNING_SIZE];

	if (level_of(user, is_local) == USAGE_LOW)
		return;
	write_warning(user, is_local, text);
	fn(arg, user->uid, text);
}

void cooldowns_warnings(struct cooldowns *cooldowns, cooldown_warning_fn *fn, void *arg)
{
	drop_ended(cooldowns);
	for (const struct cooldown_user *user = cooldowns->users; user; user = user->hh.next) {
		report_usage(user, true, fn, arg);
		report_usage(user, false, fn, arg);
	}
}

/* ------------------------------------------------------------------ beginning and end */

void cooldowns_init(struct cooldowns *cooldowns, struct conf *const *conf, struct clock *clock)
{
	*cooldowns = (struct cooldowns){.conf = conf, .clock = clock};
	timers_init(&cooldowns->timers);
}

void cooldowns_deinit(struct cooldowns *cooldowns)
{
	timers_run(&cooldowns->timers, CLOCK_NEVER, SIZE_MAX);
	timers_deinit(&cooldowns->timers);
}

void cooldowns_save(const struct cooldowns *cooldowns, struct record_writer *w)
{
	for (size_t i = 1; i <= cooldowns->timers.n; i++) {
		const struct cooldown_group *group =
			container_of(cooldowns->timers.heap[i], const struct cooldown_group, timer);

		record_begin(w, "cooldowns");
		record_put_number(w, "uid", group->user->uid);
		record_put_number(w, "kind", group->kind);
		record_put_number(w, "until_us", group->until_us);
		record_put_number(w, "n", (int64_t)group->n);
		record_end(w);
	}
}

void cooldowns_load(struct cooldowns *cooldowns, const struct record *record)
{
	const int64_t uid = record_number_within(record, "uid", 0, UINT32_MAX, 0);
	const int64_t kind = record_number_within(record, "kind", 0, N_COOLDOWN_KINDS - 1, 0);
	const int64_t until_us = record_number_within(record, "until_us", 0, CLOCK_NEVER - 1, 0);
	const int64_t n = record_number_within(record, "n", 1, INT32_MAX, 1);

	user_count(user_find_or_add(cooldowns, (uid_t)uid), (enum cooldown_kind)kind, until_us,
		   (size_t)n);
}
