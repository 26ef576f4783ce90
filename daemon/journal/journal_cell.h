/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_JOURNAL_CELL_H
#define REDMUTEXD_JOURNAL_JOURNAL_CELL_H
/*
 * An entry of the state file, and its layout in a cell. An entry describes one value that may be in
 * a store, in two parts: the claim has the value and the key, and the grant has the holder and the
 * lease. Each part has a text, which continues in other cells if it is long, and a commit word: a
 * checksum that is written last. journal_space.h writes entries to the file.
 */
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "core/data/holder.h"
#include "core/data/lease.h"
#include "core/mutex.h"

constexpr int JOURNAL_BOOT_SIZE = 8;
/* Has 80 bytes for the name, the key and the note together. */
constexpr int JOURNAL_CELL_SIZE = 320;
constexpr int JOURNAL_NAME_MAX = 255;
constexpr int JOURNAL_KEY_MAX = 255; /* a longer key is replaced by its hash */
/* Name plus key; if they are longer, the key is hashed. */
constexpr int JOURNAL_CLAIM_TEXT_MAX = 383;
constexpr int JOURNAL_NOTE_MAX = 256;
/* For struct journal_extra and its checksum, in all releases. */
constexpr int JOURNAL_EXTRA_MAX = 160;
constexpr int JOURNAL_GRANT_TEXT_MAX = JOURNAL_EXTRA_MAX + JOURNAL_NOTE_MAX;
constexpr int JOURNAL_TEXT_MAX = JOURNAL_CLAIM_TEXT_MAX + JOURNAL_GRANT_TEXT_MAX;
constexpr int JOURNAL_MORE_MAX = 2; /* the most cells that continue the text of an entry */

/* ------------------------------------------------------------------ layout */

/* Numbers have this machine's byte order: no other machine reads the file. */
struct journal_claim {
	uint64_t store_hash;
	char value[TOKEN_LEN];
	uint16_t name_bits; /* the name's length, and the bits JOURNAL_SHARED and JOURNAL_SLOTS */
	uint16_t key_len;   /* JOURNAL_KEY_HASHED: the text has the key's hash, not the key */
};

constexpr unsigned JOURNAL_SHARED = 0x8000; /* the value is a member of a shared lock */
/* Bits with the mutex's number of slots; 0: one, or not known. */
constexpr unsigned JOURNAL_SLOTS = 0x7f00;
constexpr int JOURNAL_SLOTS_SHIFT = 8;
#define JOURNAL_KEY_HASHED UINT16_MAX

struct journal_grant {
	unsigned char boot[JOURNAL_BOOT_SIZE];
	int64_t written_us, wall_us; /* time of writing, on CLOCK_BOOTTIME and on the wall clock */
	int64_t from_us, ttl_us;     /* the lease of the holder */
	int64_t claim_from_us, claim_ttl_us;
	int64_t granted_us;
	int64_t hold_until_us; /* 0: there is no hold */
	int64_t fence;
	union {
		uint64_t born;
		int64_t request_id; /* HOLDER_CONNECTION, unless struct journal_extra has it */
	};
	int32_t pid, asker_pid;
	uint32_t asker_uid;
	uint8_t kind, renew;
	uint8_t unsettled; /* bit 0; also JOURNAL_AT_QUORUM and journal_grant_extra_len() */
	uint8_t told_slot; /* the number of the slot times 2, plus 1 if EXPIRING was sent */
	char token[TOKEN_LEN];
	uint32_t note_len;
};

/*
 * The high bits of journal_grant.unsettled hold the size of the extra members, and a bit of
 * journal_grant.kind marks a child lock.
 */
constexpr int JOURNAL_AT_QUORUM = 2;
constexpr int JOURNAL_EXTRA_SHIFT = 3;
constexpr int JOURNAL_KIND_CHILD = 0x80;

/*
 * The members of a grant that most locks do not need. They follow the note, with a checksum of
 * their own. Trailing words of zeros are not stored, and missing words read as 0. So a new member
 * goes at the end, leaves no padding, and is 0 where it does not apply.
 */
struct journal_extra {
	uint64_t pid_namespace; /* HOLDER_PID: the inode of the namespace in which `pid` is valid */
	uint64_t proof;		/* see lock.proof */
	int64_t unseen_us;	/* see struct absent */
	uint64_t reclaim;	/* 1: see lock_options.reclaim */
	uint64_t extra_slots;	/* see claim.extra_slots */
	uint32_t nesting;	/* the bits of enum journal_nesting */
	int32_t job_pid;
	char parent[TOKEN_LEN]; /* of a child lock: its parent's token */
	uint32_t waited_s;	/* whole seconds, so that a short wait needs no extra */
	uint64_t renew;		/* replaces journal_grant.renew for a process without a known pid */
	int64_t command_pid;
	int64_t request_id;
	int64_t once_ms;
	uint64_t is_done; /* 1: see claim.is_done */
	int64_t period;
	int64_t late_ttl_ms; /* see slot_late_ttl_ms() */
};

enum journal_nesting {
	JOURNAL_JOB = 1 << 0,
	JOURNAL_ENDED = 1 << 1,
	JOURNAL_SHARED_CHILD = 1 << 2,
	JOURNAL_OUTLASTS_LOSS = 1 << 3,
	JOURNAL_FORGOTTEN = 1 << 4,
};

struct journal_cell {
	uint64_t claim_commit; /* 0: the cell is free; JOURNAL_MORE: it is a struct journal_more */
	uint64_t grant_commit; /* 0: there is no grant */
	uint64_t revoked;      /* equal to grant_commit: the lock was released */
	uint32_t more[JOURNAL_MORE_MAX]; /* cells that continue the text; 0: none */
	struct journal_claim claim;
	struct journal_grant grant;
	char text[80]; /* the name, the key, the note, the struct journal_extra */
};

/* A cell that continues the text of another one. */
struct journal_more {
	uint64_t mark;	/* JOURNAL_MORE */
	uint32_t owner; /* the cell whose text continues here */
	char text[JOURNAL_CELL_SIZE - 12];
};

/* The first word of a struct journal_more. A checksum is never 0 or JOURNAL_MORE. */
constexpr uint64_t JOURNAL_MORE = 1;

/* ------------------------------------------------------------------ writing */

/* The clock for the times in entries, and the id of the boot from which it counts. */
struct journal_now {
	struct clock *clock;		       /* CLOCK_BOOTTIME */
	unsigned char boot[JOURNAL_BOOT_SIZE]; /* differs after each boot of the machine */
	uint64_t pid_namespace;		       /* of this process; set by the journal */
};

/*
 * A checksum against damage, not forgery: only the daemon can write the file.
 * Return: never 0 or JOURNAL_MORE.
 */
uint64_t journal_checksum(const void *data, size_t size);
/* A hash that stands for a long key, or for the name of a store. */
uint64_t journal_hash(const char *text);

/*
 * Makes the claim for a value that may be stored at the mutex's key.
 * @text: out, JOURNAL_TEXT_MAX bytes of room
 */
void journal_claim_make(struct journal_claim *claim, char *text, const struct mutex *mutex,
			const char *value, bool shared);
/* Makes the grant from the holder and the lease of a lock. @text: out, JOURNAL_GRANT_TEXT_MAX bytes
 */
void journal_grant_make(struct journal_grant *grant, char *text, const struct journal_now *now,
			const struct lock *lock, int64_t late_ttl_ms);

/* The length of the name at the start of the claim's text. */
size_t journal_claim_name_len(const struct journal_claim *claim);
/* The length of the claim's text, after which the grant's text follows. */
size_t journal_claim_text_len(const struct journal_claim *claim);
/* The bytes after the note: the stored part of the struct journal_extra, and its checksum. */
size_t journal_grant_extra_len(const struct journal_grant *grant);
/* Marks the grant as having no struct journal_extra. */
void journal_grant_omit_extra(struct journal_grant *grant);
/* The length of the note and the bytes after it. */
size_t journal_grant_text_len(const struct journal_grant *grant);
/* The commit word of a valid claim. Its lengths must be valid: see journal_claim_has_lens(). */
uint64_t journal_claim_sum(const struct journal_claim *claim, const char *text);
/* The commit word of a valid grant. @claim_commit: of the claim to which it belongs */
uint64_t journal_grant_sum(const struct journal_grant *grant, uint64_t claim_commit,
			   const char *text);

/* ------------------------------------------------------------------ reading */

/* The state of an entry's lock. */
enum journal_state {
	JOURNAL_CLAIMED, /* never granted, but a late command may still store the value */
	JOURNAL_GRANTED,
	JOURNAL_REVOKED, /* released */
};

/* The contents of a cell. */
struct journal_entry {
	enum journal_state state;
	char name[JOURNAL_NAME_MAX + 1];
	char key[JOURNAL_KEY_MAX + 1]; /* empty: too long, so only the hash is known */
	uint64_t key_hash, store_hash; /* see journal_hash() */
	char value[TOKEN_SIZE];
	unsigned n_slots; /* number of slots; the value may be in any slot; 0: one, or unknown */
	bool shared;	  /* the value is a member of a shared lock */
	bool unsettled;

	/* The members below are valid if the lock was ever granted. Times use this boot's clock. */
	bool same_boot;
	/* Its store was a quorum. Releases up to 1.0.3 did not record that. */
	bool at_quorum;
	bool is_done; /* see claim.is_done */
	enum holder_kind kind;
	pid_t pid; /* HOLDER_PID; see struct holder_id */
	uint64_t born;
	uint64_t extra_slots;	/* see claim.extra_slots */
	uint64_t pid_namespace; /* HOLDER_PID; 0: as in the file's origin */
	int64_t unseen_us;	/* see struct absent */
	int64_t late_ttl_ms;	/* see claim.late_ttl_ms */
	struct lock lock;	/* for adopt_lock(), but without its owner */
	char note[JOURNAL_NOTE_MAX + 1];
	/* The token of the lock's parent; empty: none. No store has the value of a child's entry.
	 */
	char parent[TOKEN_SIZE];
	struct lease lease; /* the lease of the value in the store */
	bool lease_known;   /* false: the times can't be converted to the clock of this boot */
};

/* Are the lengths in the claim valid? Check this before you use any other member. */
bool journal_claim_has_lens(const struct journal_claim *claim);
bool journal_grant_has_lens(const struct journal_grant *grant);
/*
 * journal_cell_read - read the entry in a cell
 * @text: the text of the claim; the grant's text follows if its lengths are valid
 *
 * Return: false when the claim is invalid, or the grant is damaged and its lock was not released.
 */
bool journal_cell_read(const struct journal_cell *cell, const char *text,
		       const struct journal_now *now, struct journal_entry *entry);

#endif
