/* SPDX-License-Identifier: MIT */
/* Converts locks to cells of the state file, and back. */
#include "config.h"

#include "journal/journal_cell.h"

#include <assert.h>
#include <string.h>
#include <time.h>

#include "core/data/absent.h"
#include "core/data/clock.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "proto/name.h"
#include "proto/proto.h"

static_assert(sizeof(struct journal_cell) == JOURNAL_CELL_SIZE,
	      "struct size must equal JOURNAL_CELL_SIZE");
static_assert(sizeof(struct journal_more) == JOURNAL_CELL_SIZE,
	      "struct size must equal JOURNAL_CELL_SIZE");
static_assert(sizeof(((struct journal_cell *)0)->text) +
			      JOURNAL_MORE_MAX * sizeof(((struct journal_more *)0)->text) >=
		      JOURNAL_CLAIM_TEXT_MAX + JOURNAL_NOTE_MAX,
	      "too few cells for the longest claim and note");
static_assert(sizeof(struct journal_extra) + sizeof(uint64_t) <= JOURNAL_EXTRA_MAX,
	      "JOURNAL_EXTRA_MAX is too small");
static_assert((int)PROTO_NAME_MAX <= JOURNAL_NAME_MAX,
	      "JOURNAL_NAME_MAX must be at least PROTO_NAME_MAX");
/* Padding has undefined values, so data under a checksum must have none. */
static_assert(sizeof(struct journal_claim) == 8 + TOKEN_LEN + 4,
	      "checksummed structs must not contain padding");
static_assert(sizeof(struct journal_grant) == JOURNAL_BOOT_SIZE + 10 * 8 + 4 * 4 + TOKEN_LEN + 4,
	      "checksummed structs must not contain padding");

/* ------------------------------------------------------------------ checksums */

static uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
	return hash ^ hash >> 29;
}

static uint64_t add(uint64_t hash, const void *data, size_t size)
{
	const unsigned char *bytes = data;
	uint64_t word;

	for (; size >= sizeof(word); bytes += sizeof(word), size -= sizeof(word)) {
		memcpy(&word, bytes, sizeof(word));
		hash = mix(hash, word);
	}
	word = 0;
	memcpy(&word, bytes, size);
	return mix(hash, word);
}

/* The last steps of MurmurHash3, after which each input bit affects the whole hash. */
static uint64_t finish(uint64_t hash)
{
	hash = (hash ^ hash >> 33) * UINT64_C(0xff51afd7ed558ccd);
	hash = (hash ^ hash >> 33) * UINT64_C(0xc4ceb9fe1a85ec53);
	hash ^= hash >> 33;
	return hash > JOURNAL_MORE ? hash : JOURNAL_MORE + 1;
}

constexpr uint64_t SEED = 0x2545f4914f6cdd1d;

uint64_t journal_checksum(const void *data, size_t size)
{
	return finish(add(mix(SEED, size), data, size));
}

uint64_t journal_hash(const char *text)
{
	return journal_checksum(text, strlen(text));
}

size_t journal_claim_name_len(const struct journal_claim *claim)
{
	return claim->name_bits & ~(JOURNAL_SHARED | JOURNAL_SLOTS);
}

size_t journal_claim_text_len(const struct journal_claim *claim)
{
	return journal_claim_name_len(claim) +
	       (claim->key_len == JOURNAL_KEY_HASHED ? sizeof(uint64_t) : claim->key_len);
}

uint64_t journal_claim_sum(const struct journal_claim *claim, const char *text)
{
	return finish(add(add(SEED, claim, sizeof(*claim)), text, journal_claim_text_len(claim)));
}

size_t journal_grant_extra_len(const struct journal_grant *grant)
{
	return (size_t)(grant->unsettled >> JOURNAL_EXTRA_SHIFT) * sizeof(uint64_t);
}

void journal_grant_omit_extra(struct journal_grant *grant)
{
	grant->unsettled &= 1 | JOURNAL_AT_QUORUM;
}

size_t journal_grant_text_len(const struct journal_grant *grant)
{
	return grant->note_len + journal_grant_extra_len(grant);
}

uint64_t journal_grant_sum(const struct journal_grant *grant, uint64_t claim_commit,
			   const char *text)
{
	return finish(
		add(add(mix(SEED, claim_commit), grant, sizeof(*grant)), text, grant->note_len));
}

/* ------------------------------------------------------------------ writing */

void journal_claim_make(struct journal_claim *claim, char *text, const struct mutex *mutex,
			const char *value, bool shared)
{
	const char *name = view_name(mutex), *key = view_key(mutex)->key;
	const size_t name_len = strlen(name), key_len = strlen(key);
	const bool fits =
		key_len <= JOURNAL_KEY_MAX && name_len + key_len <= JOURNAL_CLAIM_TEXT_MAX;
	const uint64_t key_hash = fits ? 0 : journal_hash(key);
	const unsigned n_keys = view_n_keys(mutex);

	assert(name_len <= JOURNAL_NAME_MAX);
	claim->store_hash = journal_hash(view_store(mutex)->name);
	memcpy(claim->value, value, sizeof(claim->value));
	claim->name_bits = (uint16_t)(name_len | (shared ? JOURNAL_SHARED : 0) |
				      (n_keys > 1 ? n_keys << JOURNAL_SLOTS_SHIFT : 0));
	claim->key_len = key_hash ? JOURNAL_KEY_HASHED : (uint16_t)key_len;
	memcpy(text, name, name_len);
	if (key_hash)
		memcpy(text + name_len, &key_hash, sizeof(key_hash));
	else
		memcpy(text + name_len, key, key_len);
}

static int64_t wall_now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * SECOND_US + now.tv_nsec / 1000;
}

/* Appends @extra to the grant's note, without trailing words of zeros. */
static void extra_write(struct journal_grant *grant, char *text, const struct journal_extra *extra)
{
	uint64_t words[sizeof(*extra) / sizeof(uint64_t) + 1];
	size_t n = sizeof(*extra) / sizeof(uint64_t);

	memcpy(words, extra, sizeof(*extra));
	while (n > 0 && words[n - 1] == 0)
		n--;
	if (n == 0)
		return;
	words[n] = journal_checksum(words, n * sizeof(*words));
	n++;
	memcpy(text + grant->note_len, words, n * sizeof(*words));
	grant->unsettled |= (uint8_t)(n << JOURNAL_EXTRA_SHIFT);
}

/* Return: all zeros unless the owner is a process that a later daemon can recognize. */
static struct holder_id process_id(const struct holder *owner, const struct journal_now *now)
{
	if (owner->kind != HOLDER_PID || (owner->pid <= 0 && !owner->born))
		return (struct holder_id){0};
	if (owner->pid <= 0)
		return (struct holder_id){.born = owner->born, .pid = -1};
	return (struct holder_id){
		.pid_namespace = now->pid_namespace, .born = owner->born, .pid = owner->pid};
}

/*
 * A process without a known pid is found by its proof. Failing that, it is recorded as nobody, so
 * that the lease ends its lock unless the reader can find the process by `born`.
 */
static enum holder_kind recorded_kind(const struct lock *lock, const struct holder_id *id)
{
	if (lock->owner->kind != HOLDER_PID || id->pid > 0)
		return lock->owner->kind;
	return lock->proof ? HOLDER_CONNECTION : HOLDER_NOBODY;
}

void journal_grant_make(struct journal_grant *grant, char *text, const struct journal_now *now,
			const struct lock *lock, int64_t late_ttl_ms)
{
	const struct claim *stands = view_lock_claim(lock);
	const struct absent *absent = holder_absence(lock->owner);
	const struct holder_id id = absent ? absent->id : process_id(lock->owner, now);
	const enum holder_kind kind = recorded_kind(lock, &id);
	struct journal_extra extra = {
		.nesting = (lock->job ? JOURNAL_JOB : 0) | (lock->ended ? JOURNAL_ENDED : 0) |
			   (lock->outlasts_loss ? JOURNAL_OUTLASTS_LOSS : 0) |
			   (lock->is_forgotten ? JOURNAL_FORGOTTEN : 0) |
			   (lock->parent && lock->shared ? JOURNAL_SHARED_CHILD : 0),
		.job_pid = lock->job_pid,
		.command_pid = lock->command_pid,
		.extra_slots = view_lock_claim(lock)->extra_slots,
		.waited_s = (uint32_t)(lock->waited_ms / 1000),
		.pid_namespace = id.pid_namespace,
		.proof = lock->proof,
		.request_id = lock->request_id,
		.once_ms = lock->once_ms,
		.is_done = stands->is_done,
		.period = lock->period,
		.late_ttl_ms = late_ttl_ms,
		.unseen_us = absent ? absent->unseen_us : 0,
		.reclaim = lock->reclaim && kind == HOLDER_PID,
		.renew = lock->renew && kind == HOLDER_NOBODY && id.born,
	};

	if (lock->parent)
		memcpy(extra.parent, lock->parent->token, TOKEN_LEN);
	*grant = (struct journal_grant){
		.written_us = clock_now_us(now->clock),
		/* Only a hold, or a lock without a holder, outlives a reboot and needs this. */
		.wall_us = kind == HOLDER_NOBODY || lock->hold_until_us ? wall_now_us() : 0,
		.from_us = lock->lease.from_us,
		.ttl_us = lock->lease.ttl_us,
		.claim_from_us = stands->lease.from_us,
		.claim_ttl_us = stands->lease.ttl_us,
		.granted_us = lock->granted_us,
		.hold_until_us = lock->hold_until_us,
		.fence = lock->fence,
		.born = kind == HOLDER_CONNECTION ? 0 : id.born,
		.pid = kind == HOLDER_PID ? id.pid : 0,
		.asker_pid = lock->credentials.pid,
		.asker_uid = lock->credentials.uid,
		.kind = (uint8_t)(kind | (lock->parent ? JOURNAL_KIND_CHILD : 0)),
		.renew = lock->renew && kind != HOLDER_NOBODY,
		.unsettled = stands->unsettled,
		.told_slot = (uint8_t)(2 * lock->slot_no + lock->expiring_sent),
		.note_len = lock->note ? (uint32_t)strnlen(lock->note, JOURNAL_NOTE_MAX) : 0,
	};
	if (store_is_quorum(view_store(lock->mutex)))
		grant->unsettled |= JOURNAL_AT_QUORUM;
	/* In the extra, an id costs a second cell. A job has an extra anyway. */
	if (lock->owner->kind == HOLDER_CONNECTION && !lock->job) {
		grant->request_id = extra.request_id;
		extra.request_id = 0;
	}
	memcpy(grant->boot, now->boot, sizeof(grant->boot));
	memcpy(grant->token, lock->token, sizeof(grant->token));
	if (lock->note)
		memcpy(text, lock->note, grant->note_len);
	extra_write(grant, text, &extra);
}

/* ------------------------------------------------------------------ reading */

static bool lock_chars_valid(const char *token)
{
	return token_valid((struct span){token, TOKEN_LEN});
}

bool journal_claim_has_lens(const struct journal_claim *claim)
{
	return journal_claim_text_len(claim) <= JOURNAL_CLAIM_TEXT_MAX &&
	       (claim->key_len <= JOURNAL_KEY_MAX || claim->key_len == JOURNAL_KEY_HASHED);
}

bool journal_grant_has_lens(const struct journal_grant *grant)
{
	return grant->note_len <= JOURNAL_NOTE_MAX &&
	       journal_grant_extra_len(grant) <= JOURNAL_EXTRA_MAX;
}

static unsigned mutex_slots_of(const struct journal_claim *claim)
{
	return (claim->name_bits & JOURNAL_SLOTS) >> JOURNAL_SLOTS_SHIFT;
}

static bool claim_valid(const struct journal_cell *cell, const char *text)
{
	const struct journal_claim *claim = &cell->claim;
	const size_t name_len = journal_claim_name_len(claim);

	return cell->claim_commit == journal_claim_sum(claim, text) &&
	       mutex_slots_of(claim) <= STORE_SLOTS_MAX &&
	       name_valid((struct span){text, name_len}) && lock_chars_valid(claim->value) &&
	       (claim->key_len == JOURNAL_KEY_HASHED ||
		!memchr(text + name_len, '\0', claim->key_len));
}

static void claim_read(const struct journal_claim *claim, const char *text,
		       struct journal_entry *entry)
{
	const size_t name_len = journal_claim_name_len(claim);

	memcpy(entry->name, text, name_len);
	entry->shared = (claim->name_bits & JOURNAL_SHARED) != 0;
	entry->n_slots = mutex_slots_of(claim);
	if (claim->key_len == JOURNAL_KEY_HASHED) {
		memcpy(&entry->key_hash, text + name_len, sizeof(entry->key_hash));
	} else {
		memcpy(entry->key, text + name_len, claim->key_len);
		entry->key_hash = journal_hash(entry->key);
	}
	memcpy(entry->value, claim->value, TOKEN_LEN);
	entry->store_hash = claim->store_hash;
}

/* Accepts each time that can really occur, but none so large that later sums could overflow. */
static bool time_valid(int64_t us)
{
	const int64_t limit_us = INT64_C(1) << 60;

	return us > -limit_us && us < limit_us;
}

static bool lease_valid(int64_t from_us, int64_t ttl_us)
{
	return time_valid(from_us) && ttl_us > 0 && ttl_us <= PROTO_TTL_MAX_MS * MS_US;
}

static enum holder_kind grant_kind(const struct journal_grant *grant)
{
	return (enum holder_kind)(grant->kind & ~JOURNAL_KIND_CHILD);
}

/* @extra: out; zeroed by the caller. Return: false if it is damaged. */
static bool extra_read(const struct journal_grant *grant, const char *text,
		       struct journal_extra *extra)
{
	const char *stored = text + grant->note_len;
	size_t len = journal_grant_extra_len(grant);
	uint64_t checksum;

	if (len == 0)
		return !(grant->kind & JOURNAL_KIND_CHILD);
	len -= sizeof(checksum);
	memcpy(&checksum, stored + len, sizeof(checksum));
	memcpy(extra, stored, len < sizeof(*extra) ? len : sizeof(*extra));
	return checksum == journal_checksum(stored, len);
}

/* Was the grant written completely, and for the claim in the same cell? */
static bool grant_is_committed(const struct journal_cell *cell, const char *text)
{
	return cell->grant_commit != 0 && journal_grant_has_lens(&cell->grant) &&
	       cell->grant_commit == journal_grant_sum(&cell->grant, cell->claim_commit, text);
}

static bool grant_times_valid(const struct journal_grant *grant)
{
	const bool has_leases = lease_valid(grant->from_us, grant->ttl_us) &&
				lease_valid(grant->claim_from_us, grant->claim_ttl_us);
	const bool has_written = grant->written_us >= 0 && time_valid(grant->written_us);
	const bool has_wall = grant->wall_us >= 0 && time_valid(grant->wall_us);
	const bool has_granted =
		grant->granted_us <= grant->written_us && time_valid(grant->granted_us);

	if (!has_leases || !has_written || !has_wall)
		return false;
	return has_granted && time_valid(grant->hold_until_us);
}

static bool grant_holder_valid(const struct journal_grant *grant)
{
	return grant_kind(grant) <= HOLDER_NOBODY &&
	       (grant_kind(grant) != HOLDER_PID || grant->pid > 0);
}

static bool grant_valid(const struct journal_cell *cell, const char *text)
{
	const struct journal_grant *grant = &cell->grant;

	if (!grant_is_committed(cell, text) || !grant_times_valid(grant) ||
	    !grant_holder_valid(grant))
		return false;
	if (grant->told_slot / 2 > STORE_SLOTS_MAX || grant->fence < 0 ||
	    !lock_chars_valid(grant->token))
		return false;
	return !memchr(text, '\0', grant->note_len) &&
	       extra_read(grant, text, &(struct journal_extra){0});
}

/*
 * Computes the offset that converts the times of an entry to this boot's clock.
 * Return: false if they can't be converted, for example since the wall clock was set back.
 */
static bool time_shift(const struct journal_now *now, const struct journal_grant *grant,
		       bool same_boot, int64_t *shift_us)
{
	const int64_t now_us = clock_now_us(now->clock);
	int64_t elapsed_us;

	if (same_boot) {
		*shift_us = 0;
		return grant->written_us <= now_us;
	}
	elapsed_us = wall_now_us() - grant->wall_us;
	*shift_us = now_us - elapsed_us - grant->written_us;
	return grant->wall_us > 0 && elapsed_us >= 0;
}

static void grant_read(const struct journal_now *now, const struct journal_grant *grant,
		       const char *text, struct journal_entry *entry)
{
	struct journal_extra extra = {0};
	int64_t shift_us;

	extra_read(grant, text, &extra);
	if (grant_kind(grant) == HOLDER_CONNECTION && !extra.request_id)
		extra.request_id = grant->request_id;
	entry->same_boot = memcmp(grant->boot, now->boot, sizeof(grant->boot)) == 0;
	entry->lease_known = time_shift(now, grant, entry->same_boot, &shift_us);
	entry->lease = lease_make(grant->claim_from_us + shift_us, grant->claim_ttl_us);
	entry->kind = grant_kind(grant);
	entry->pid = grant->pid;
	entry->born = entry->kind == HOLDER_CONNECTION ? 0 : grant->born;
	entry->extra_slots = extra.extra_slots;
	entry->is_done = extra.is_done != 0;
	entry->pid_namespace = extra.pid_namespace;
	entry->unseen_us = time_valid(extra.unseen_us) ? max_i64(extra.unseen_us, 0) : 0;
	entry->late_ttl_ms = min_i64(extra.late_ttl_ms & INT64_MAX, LEASE_MAX_MS);
	entry->unsettled = (grant->unsettled & 1) != 0;
	entry->at_quorum = (grant->unsettled & JOURNAL_AT_QUORUM) != 0;
	entry->lock = (struct lock){
		.fence = grant->fence,
		.lease = lease_make(grant->from_us + shift_us, grant->ttl_us),
		.renew = grant->renew != 0,
		.proof = extra.proof & INT64_MAX,
		.request_id = extra.request_id & INT64_MAX,
		.once_ms = min_i64(extra.once_ms & INT64_MAX, PROTO_TTL_MAX_MS),
		.period = extra.period & INT64_MAX,
		.reclaim = extra.reclaim != 0,
		.expiring_sent = (grant->told_slot & 1) != 0,
		.job = (extra.nesting & JOURNAL_JOB) != 0,
		.job_pid = extra.job_pid,
		.command_pid = (pid_t)(extra.command_pid & INT32_MAX),
		.waited_ms = extra.waited_s * INT64_C(1000),
		.ended = (extra.nesting & JOURNAL_ENDED) != 0,
		.outlasts_loss = (extra.nesting & JOURNAL_OUTLASTS_LOSS) != 0,
		.is_forgotten = (extra.nesting & JOURNAL_FORGOTTEN) != 0,
		.shared = (extra.nesting & JOURNAL_SHARED_CHILD) != 0,
		.slot_no = grant->told_slot / 2,
		.granted_us = grant->granted_us + shift_us,
		.hold_until_us = grant->hold_until_us ? grant->hold_until_us + shift_us : 0,
		.credentials = {.pid = grant->asker_pid, .uid = grant->asker_uid},
	};
	if (entry->kind == HOLDER_NOBODY && grant->born) { /* see recorded_kind() */
		entry->kind = HOLDER_PID;
		entry->pid = -1;
		entry->lock.renew = extra.renew != 0;
	}
	memcpy(entry->lock.token, grant->token, TOKEN_LEN);
	memcpy(entry->parent, extra.parent, TOKEN_LEN);
	memcpy(entry->note, text, grant->note_len);
}

bool journal_cell_read(const struct journal_cell *cell, const char *text,
		       const struct journal_now *now, struct journal_entry *entry)
{
	const char *grant_text = text + journal_claim_text_len(&cell->claim);
	const bool is_claimed = claim_valid(cell, text);
	const bool is_granted = is_claimed && grant_valid(cell, grant_text);

	/* A damaged grant hides who holds the lock. Reject the entry, unless it was released. */
	if (!is_claimed ||
	    (!is_granted && cell->grant_commit != 0 && cell->revoked != cell->grant_commit))
		return false;
	*entry = (struct journal_entry){.state = JOURNAL_CLAIMED, .unsettled = true};
	claim_read(&cell->claim, text, entry);
	if (is_granted) {
		grant_read(now, &cell->grant, grant_text, entry);
		entry->state =
			cell->revoked == cell->grant_commit ? JOURNAL_REVOKED : JOURNAL_GRANTED;
	}
	return true;
}
