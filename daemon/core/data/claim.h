/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_CLAIM_H
#define REDMUTEXD_CORE_DATA_CLAIM_H
/*
 * A claim is a value of this daemon that a store has, or may still get. These functions apply the
 * effects of a lost command to a claim: in the running daemon, after an upgrade and after a crash.
 */
#include <stdint.h>

#include "core/data/lease.h"
#include "core/data/token.h"

/* Clients see the fence claim.fence * FENCE_STEP + claim.passes_in_lease. */
constexpr int FENCE_STEP = 1024;
/* A mark (once.h) without a period lasts at least this long, so that all waiters get to see it. */
constexpr int64_t MARK_MIN_US = 5 * SECOND_US;

struct claim {
	char value[TOKEN_SIZE]; /* empty: there is no claim */
	bool shared;		/* value is a member of a shared lock */
	/* No client knows the value: locks under the claim have tokens of their own. */
	bool internal;
	bool unsettled; /* a late command may store the value again after it was removed */
	/*
	 * The key may expire later than the lease ends: the answer to an EXTEND was lost, or a
	 * shorter lease was set.
	 */
	bool prolonged;
	bool has_margin;    /* commands make the value outlast its lease: see margin.h */
	bool is_margin_due; /* with has_margin: no such command has been confirmed yet */
	bool is_done; /* the holder has reported success, so the cooldown is a mark: see once.h */
	/* It was made under another url, and this store has not confirmed it: see adopt.h. */
	bool is_guess;
	bool is_armed; /* a comparison has armed the fence counter: see grace.h */
	/* Number of the slot, from 1 on; 0: the mutex has no slots, or the number is not known. */
	unsigned slot_no;
	uint32_t journal_cell; /* journal entry of the value, see env.h; 0: none */
	/* How often the lock was passed to a local client under this fence, see promise 9. */
	unsigned passes_in_lease;
	uint64_t extra_slots; /* with take=: the slots besides slot_no; bit 0 is slot 1 */
	struct lease lease;   /* promised by the store; each lock has a separate lease */
	int64_t ttl_ms;	      /* ttl that the last command set, or that the next one will set */
	int64_t fence;	      /* from the store; clients see another number, see FENCE_STEP */
	/* The send time of the last command that confirmed that the store has the value. */
	int64_t confirmed_us;
	/* Since when the store could restore the value, see forgotten.h; 0: it is not missing. */
	int64_t missing_us;
	/* When an earlier, longer lease expires, on a member of a quorum that still has it. */
	int64_t longer_gone_us;
	/* The end of the hold: other clients are kept out until then; 0: no hold. */
	int64_t hold_until_us;
	int64_t period; /* with is_done: the period of the mark; 0: none */
	/* Only the answer to a command that was sent after this time can clear `unsettled`. */
	int64_t unsettled_since_us;
	/*
	 * The shortest ttl that a late command may still give the key; 0: there is none. Meanwhile
	 * no reader and no EXTEND of a renewed lock gets a longer lease. That lasts for up to a
	 * minute if Redis forbids CLIENT KILL, or if an upgrade or a restart has interrupted the
	 * command.
	 */
	int64_t late_ttl_ms;
	/* Only the answer to a command that was sent after this time can clear late_ttl_ms. */
	int64_t late_since_us;
};

static inline bool claim_stands(const struct claim *claim)
{
	return claim->value[0] != '\0';
}

/* All slots that the claim takes; bit 0 is slot 1. 0: the mutex has no slots. */
static inline uint64_t claim_slot_mask(const struct claim *claim)
{
	return claim->slot_no ? UINT64_C(1) << (claim->slot_no - 1) | claim->extra_slots : 0;
}

/* The number of slots that the claim takes. A mutex without slots counts as one slot. */
static inline unsigned claim_n_slots(const struct claim *claim)
{
	return claim->extra_slots ? 1 + (unsigned)__builtin_popcountll(claim->extra_slots) : 1;
}

/* Clears the claim. ttl_ms and fence stay, for the next claim. */
void claim_forget(struct claim *claim);
/* Notes that a command which sets the expiry to ttl_ms was not answered. */
void claim_note_late_command(struct claim *claim, int64_t ttl_ms, int64_t now_us);
/* Notes that a lost ACQUIRE may still be carried out, and restarts the claim's lease at now_us. */
void claim_note_unsettled(struct claim *claim, int64_t ttl_ms, int64_t now_us);
/* Notes that no command from before sent_us can be carried out any more. */
void claim_note_settled(struct claim *claim, int64_t sent_us);
/* Replaces the lease by one that ends earlier. */
void claim_shorten(struct claim *claim, const struct lease *lease);
/* Shortens the lease: a command that was sent at sent_us may have set the expiry to ttl_ms. */
void claim_cap(struct claim *claim, int64_t sent_us, int64_t ttl_ms);
/* How much longer than ttl_ms a command makes the store keep the value. */
int64_t claim_margin_ms(const struct claim *claim, int64_t ttl_ms);
/* When the claim's lease and its margin are over by every clock. */
int64_t claim_expiry_us(const struct claim *claim);
/* The time by which the key has expired, if no EXTEND is open; CLOCK_NEVER: not known. */
int64_t claim_gone_us(const struct claim *claim);
/* How much of the hold is left; 0: it is over. */
int64_t claim_hold_left_us(const struct claim *claim, int64_t now_us);
/* Writes the value that replaces the claim for the rest of its hold. */
void claim_make_cooldown(const struct claim *claim, struct entropy *entropy, char out[TOKEN_SIZE]);
/* The ttl for a value from claim_make_cooldown(), if @left_us of the hold are left. */
int64_t claim_cooldown_ttl_ms(const char *cooldown, int64_t left_us);

#endif
