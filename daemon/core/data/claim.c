/* SPDX-License-Identifier: MIT */
/* The state of a value in a store. */
#include "config.h"

#include "core/data/claim.h"

#include "proto/basics.h"

void claim_forget(struct claim *claim)
{
	claim->value[0] = '\0';
	claim->journal_cell = 0;
	claim->slot_no = 0;
	claim->extra_slots = 0;
	claim->shared = claim->internal = false;
	claim->unsettled = claim->prolonged = claim->is_guess = claim->is_armed = false;
	claim->has_margin = claim->is_margin_due = false;
	claim->late_ttl_ms = 0;
	claim->hold_until_us = claim->longer_gone_us = claim->missing_us = 0;
	claim->is_done = false;
	claim->period = 0;
}

void claim_note_late_command(struct claim *claim, int64_t ttl_ms, int64_t now_us)
{
	if (!claim->late_ttl_ms || ttl_ms < claim->late_ttl_ms)
		claim->late_ttl_ms = ttl_ms;
	claim->late_since_us = now_us;
}

void claim_note_unsettled(struct claim *claim, int64_t ttl_ms, int64_t now_us)
{
	claim->unsettled = true;
	claim->unsettled_since_us = now_us;
	claim->lease = lease_make(now_us, ttl_ms * MS_US);
}

void claim_note_settled(struct claim *claim, int64_t sent_us)
{
	if (sent_us >= claim->late_since_us)
		claim->late_ttl_ms = 0;
	if (sent_us >= claim->unsettled_since_us)
		claim->unsettled = false;
}

int64_t claim_margin_ms(const struct claim *claim, int64_t ttl_ms)
{
	const struct lease lease = {.ttl_us = ttl_ms * MS_US};

	return claim->has_margin ? lease_notice_us(&lease) / MS_US : 0;
}

int64_t claim_expiry_us(const struct claim *claim)
{
	struct lease kept = claim->lease;

	kept.ttl_us += claim_margin_ms(claim, kept.ttl_us / MS_US) * MS_US;
	return lease_gone_us(&kept);
}

void claim_shorten(struct claim *claim, const struct lease *lease)
{
	claim->longer_gone_us = max_i64(claim->longer_gone_us, claim_expiry_us(claim));
	claim->lease = *lease;
	claim->prolonged = true;
}

void claim_cap(struct claim *claim, int64_t sent_us, int64_t ttl_ms)
{
	const struct lease lease = lease_make(sent_us, ttl_ms * MS_US);

	if (lease.end_us < claim->lease.end_us)
		claim_shorten(claim, &lease);
}

int64_t claim_gone_us(const struct claim *claim)
{
	if (claim->prolonged)
		return CLOCK_NEVER;
	return max_i64(claim_expiry_us(claim), claim->longer_gone_us) + SECOND_US;
}

int64_t claim_hold_left_us(const struct claim *claim, int64_t now_us)
{
	return max_i64(0, claim->hold_until_us - now_us);
}

void claim_make_cooldown(const struct claim *claim, struct entropy *entropy, char out[TOKEN_SIZE])
{
	if (claim->is_done)
		token_make_mark(entropy, claim->period, out);
	else
		token_make_cooldown(entropy, out);
}

int64_t claim_cooldown_ttl_ms(const char *cooldown, int64_t left_us)
{
	/* The next period has to begin on time, and the drift of a month is 22 minutes. */
	if (token_period(cooldown))
		return left_us / MS_US + 1;
	/* Other cooldowns must not end early, even if the store's clock is fast. */
	return (left_us + lease_drift_us(left_us)) / MS_US + 1;
}
