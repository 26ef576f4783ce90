/* SPDX-License-Identifier: MIT */
/* Reads the members of replies into the structs of redmutex.h. */
#include "config.h"

#include "client/lib/decode.h"

#include <string.h>

#include "proto/name.h"

void rm_span_copy(struct span span, char *out, size_t size)
{
	size_t len = span.len < size ? span.len : size - 1;

	while (len > 0 && len < span.len && (span.at[len] & 0xc0) == 0x80)
		len--;
	memcpy(out, span.at, len);
	out[len] = '\0';
}

int64_t rm_reply_number(const struct reply *reply, enum member member, int64_t otherwise)
{
	int64_t number;

	return reply_find_number(reply, member, &number) ? number : otherwise;
}

int64_t rm_reply_ms(const struct reply *reply, enum member member, int64_t otherwise)
{
	return rm_min(rm_reply_number(reply, member, otherwise), PROTO_TTL_MAX_MS);
}

void rm_reply_text(const struct reply *reply, enum member member, char *out, size_t size)
{
	struct span value = reply_find(reply, member);

	if (value.len == 0 || percent_decode(value, out, size) < 0)
		out[0] = '\0';
}

uint64_t rm_reply_slot_mask(const struct reply *reply)
{
	const uint64_t mask = reply_find_slots(reply, MEMBER_SLOT_LIST);

	return mask != 0 ? mask : reply_find_slots(reply, MEMBER_SLOT);
}

void rm_reply_info(const struct reply *reply, const char *name, struct redmutex_info *info)
{
	struct span locked = reply_find(reply, MEMBER_LOCKED);
	struct span holder = reply_find(reply, MEMBER_HOLDER);
	struct span blocker = reply_find(reply, MEMBER_BLOCKER);

	*info = (struct redmutex_info)REDMUTEX_INFO_INIT;
	rm_span_copy(span_of(name), info->name, sizeof(info->name));
	rm_span_copy(span_of(name), info->short_name, sizeof(info->short_name));
	info->locked = span_equals(locked, "true")	? REDMUTEX_LOCKED
		       : span_equals(locked, "unknown") ? REDMUTEX_LOCKED_UNKNOWN
							: REDMUTEX_FREE;
	info->holder = span_equals(holder, "here")	  ? REDMUTEX_HOLDER_HERE
		       : span_equals(holder, "elsewhere") ? REDMUTEX_HOLDER_ELSEWHERE
							  : REDMUTEX_HOLDER_NONE;
	info->waiters = rm_reply_number(reply, MEMBER_WAITERS, -1);
	info->pid = rm_reply_number(reply, MEMBER_PID, -1);
	info->uid = rm_reply_number(reply, MEMBER_UID, -1);
	info->held_ms = rm_reply_ms(reply, MEMBER_HELD, -1);
	info->ttl_ms = rm_reply_ms(reply, MEMBER_TTL, -1);
	info->fence = rm_reply_number(reply, MEMBER_FENCE, -1);
	info->members = rm_reply_number(reply, MEMBER_MEMBERS, -1);
	info->mode = span_equals(reply_find(reply, MEMBER_MODE), "shared")
			     ? REDMUTEX_MODE_SHARED
			     : REDMUTEX_MODE_EXCLUSIVE;
	info->holders = rm_reply_number(reply, MEMBER_HOLDERS, -1);
	info->slots = rm_reply_number(reply, MEMBER_SLOTS, -1);
	info->taken = rm_reply_number(reply, MEMBER_TAKEN, -1);
	info->resting_ms = rm_reply_ms(reply, MEMBER_RESTING, -1);
	info->slot = rm_reply_number(reply, MEMBER_SLOT, -1);
	info->slot_mask = rm_reply_slot_mask(reply);
	info->take = rm_reply_number(reply, MEMBER_TAKE, -1);
	info->place = rm_reply_number(reply, MEMBER_PLACE, -1);
	info->waited_ms = rm_reply_ms(reply, MEMBER_WAITED, -1);
	info->away_ms = rm_reply_ms(reply, MEMBER_AWAY, -1);
	info->waiters_elsewhere = rm_reply_number(reply, MEMBER_WAITERS_ELSEWHERE, -1);
	info->ahead_elsewhere = rm_reply_number(reply, MEMBER_AHEAD_ELSEWHERE, -1);
	info->silent_ms = rm_reply_ms(reply, MEMBER_SILENT, -1);
	info->priority = rm_reply_number(reply, MEMBER_PRIORITY, -1);
	info->usual_ms = rm_reply_ms(reply, MEMBER_USUAL, -1);
	info->children = rm_reply_number(reply, MEMBER_CHILDREN, -1);
	info->blocker = span_equals(blocker, "ancestor")  ? REDMUTEX_BLOCKER_ANCESTOR
			: span_equals(blocker, "sibling") ? REDMUTEX_BLOCKER_SIBLING
			: span_equals(blocker, "larger")  ? REDMUTEX_BLOCKER_LARGER
							  : REDMUTEX_BLOCKER_OTHER;
	rm_reply_text(reply, MEMBER_COMM, info->comm, sizeof(info->comm));
	rm_reply_text(reply, MEMBER_NOTE, info->note, sizeof(info->note));
	rm_reply_text(reply, MEMBER_COMMAND, info->command, sizeof(info->command));
	rm_reply_text(reply, MEMBER_DIR, info->directory, sizeof(info->directory));
	rm_reply_text(reply, MEMBER_OWNER, info->owner, sizeof(info->owner));
	rm_reply_text(reply, MEMBER_HOST, info->host, sizeof(info->host));
	rm_reply_text(reply, MEMBER_USER, info->user, sizeof(info->user));
	rm_reply_text(reply, MEMBER_STORE, info->store, sizeof(info->store));
	rm_reply_text(reply, MEMBER_URL, info->url, sizeof(info->url));
	rm_reply_text(reply, MEMBER_KEY, info->key, sizeof(info->key));
	rm_reply_text(reply, MEMBER_FAILURE, info->failure, sizeof(info->failure));
}
