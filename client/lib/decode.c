/* SPDX-License-Identifier: MIT */
/* Reads the members of replies into the structs of redmutex.h. */
#include "config.h"

#include "client/lib/decode.h"

#include <string.h>

#include "proto/basics.h"
#include "proto/percent.h"

void rm_span_copy(struct span span, char *out, size_t size)
{
	size_t len = span.len < size ? span.len : size - 1;

	while (len > 0 && len < span.len && (span.at[len] & 0xc0) == 0x80)
		len--;
	if (len > 0) /* a missing member has no address */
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
	return min_i64(rm_reply_number(reply, member, otherwise), PROTO_TTL_MAX_MS);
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

/* The members that go into a field of struct redmutex_info as they are. */
static const struct info_field {
	enum member member;
	enum { AS_NUMBER, AS_MS, AS_TEXT } type;
	size_t offset, size;
} info_fields[] = {
#define FIELD(name) offsetof(struct redmutex_info, name), sizeof(((struct redmutex_info *)0)->name)
	{MEMBER_WAITERS, AS_NUMBER, FIELD(waiters)},
	{MEMBER_PID, AS_NUMBER, FIELD(pid)},
	{MEMBER_UID, AS_NUMBER, FIELD(uid)},
	{MEMBER_HELD, AS_MS, FIELD(held_ms)},
	{MEMBER_TTL, AS_MS, FIELD(ttl_ms)},
	{MEMBER_FENCE, AS_NUMBER, FIELD(fence)},
	{MEMBER_MEMBERS, AS_NUMBER, FIELD(members)},
	{MEMBER_HOLDERS, AS_NUMBER, FIELD(holders)},
	{MEMBER_SLOTS, AS_NUMBER, FIELD(slots)},
	{MEMBER_TAKEN, AS_NUMBER, FIELD(taken)},
	{MEMBER_RESTING, AS_MS, FIELD(resting_ms)},
	{MEMBER_SLOT, AS_NUMBER, FIELD(slot)},
	{MEMBER_TAKE, AS_NUMBER, FIELD(take)},
	{MEMBER_PLACE, AS_NUMBER, FIELD(place)},
	{MEMBER_WAITED, AS_MS, FIELD(waited_ms)},
	{MEMBER_AWAY, AS_MS, FIELD(away_ms)},
	{MEMBER_WAITERS_ELSEWHERE, AS_NUMBER, FIELD(waiters_elsewhere)},
	{MEMBER_AHEAD_ELSEWHERE, AS_NUMBER, FIELD(ahead_elsewhere)},
	{MEMBER_SILENT, AS_MS, FIELD(silent_ms)},
	{MEMBER_PRIORITY, AS_NUMBER, FIELD(priority)},
	{MEMBER_USUAL, AS_MS, FIELD(usual_ms)},
	{MEMBER_CHILDREN, AS_NUMBER, FIELD(children)},
	{MEMBER_COMM, AS_TEXT, FIELD(comm)},
	{MEMBER_NOTE, AS_TEXT, FIELD(note)},
	{MEMBER_COMMAND, AS_TEXT, FIELD(command)},
	{MEMBER_DIR, AS_TEXT, FIELD(directory)},
	{MEMBER_OWNER, AS_TEXT, FIELD(owner)},
	{MEMBER_HOST, AS_TEXT, FIELD(host)},
	{MEMBER_USER, AS_TEXT, FIELD(user)},
	{MEMBER_STORE, AS_TEXT, FIELD(store)},
	{MEMBER_URL, AS_TEXT, FIELD(url)},
	{MEMBER_KEY, AS_TEXT, FIELD(key)},
	{MEMBER_FAILURE, AS_TEXT, FIELD(failure)},
#undef FIELD
};

static void read_field(const struct reply *reply, const struct info_field *field,
		       struct redmutex_info *info)
{
	void *at = (char *)info + field->offset;

	if (field->type == AS_TEXT)
		rm_reply_text(reply, field->member, at, field->size);
	else if (field->type == AS_MS)
		*(int64_t *)at = rm_reply_ms(reply, field->member, -1);
	else
		*(int64_t *)at = rm_reply_number(reply, field->member, -1);
}

/* The members whose value is one of a few words. An absent or unknown word becomes 0. */
static const struct {
	enum member member;
	int value;
	const char *word;
} keywords[] = {
	{MEMBER_DONE, 1, "yes"},
	{MEMBER_LOST, 1, "yes"},
	{MEMBER_LOCKED, REDMUTEX_LOCKED, "true"},
	{MEMBER_LOCKED, REDMUTEX_LOCKED_UNKNOWN, "unknown"},
	{MEMBER_HOLDER, REDMUTEX_HOLDER_HERE, "here"},
	{MEMBER_HOLDER, REDMUTEX_HOLDER_ELSEWHERE, "elsewhere"},
	{MEMBER_MODE, REDMUTEX_MODE_SHARED, "shared"},
	{MEMBER_BLOCKER, REDMUTEX_BLOCKER_ANCESTOR, "ancestor"},
	{MEMBER_BLOCKER, REDMUTEX_BLOCKER_SIBLING, "sibling"},
	{MEMBER_BLOCKER, REDMUTEX_BLOCKER_LARGER, "larger"},
	{MEMBER_BLOCKER, REDMUTEX_BLOCKER_GRACE, "grace"},
	{MEMBER_BLOCKER, REDMUTEX_BLOCKER_DRAIN, "drain"},
};

static int read_keyword(const struct reply *reply, enum member member)
{
	const struct span word = reply_find(reply, member);

	for (size_t i = 0; i < ARRAY_SIZE(keywords); i++)
		if (keywords[i].member == member && span_equals(word, keywords[i].word))
			return keywords[i].value;
	return 0;
}

void rm_reply_info(const struct reply *reply, const char *name, struct redmutex_info *info)
{
	*info = (struct redmutex_info)REDMUTEX_INFO_INIT;
	rm_span_copy(span_of(name), info->name, sizeof(info->name));
	rm_span_copy(span_of(name), info->short_name, sizeof(info->short_name));
	for (size_t i = 0; i < ARRAY_SIZE(info_fields); i++)
		read_field(reply, &info_fields[i], info);
	info->locked = read_keyword(reply, MEMBER_LOCKED);
	info->holder = read_keyword(reply, MEMBER_HOLDER);
	info->mode = read_keyword(reply, MEMBER_MODE);
	info->blocker = read_keyword(reply, MEMBER_BLOCKER);
	info->done = read_keyword(reply, MEMBER_DONE);
	info->lost = read_keyword(reply, MEMBER_LOST);
	info->slot_mask = rm_reply_slot_mask(reply);
}
