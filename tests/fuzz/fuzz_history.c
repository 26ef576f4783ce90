/* SPDX-License-Identifier: MIT */
/*
 * Lines of the shared history, and the states and records of jobs. Whatever is stored, clients get
 * well-formed items, and a job's state can be stored again.
 */
#include "config.h"

#include "fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "history/job_states.h"
#include "history/shared_entries.h"
#include "proto/line.h"
#include "proto/name.h"

static void check_entry(const struct shared_entry *entry)
{
	struct reply reply;

	CHECK(entry->order > 0 && entry->slot_no >= 1 && entry->slot_no <= PROTO_SLOTS_MAX);
	CHECK(name_valid(span_of(entry->name)) && strlen(entry->line) < HISTORY_LINE_MAX);
	for (const char *at = entry->line; *at; at++)
		CHECK(*at >= ' ' && *at <= '~');
	CHECK(reply_parse(span_of(entry->line), &reply));
	CHECK(reply.kind == REPLY_ITEM && reply.n_words == 1 && reply.tag.len == 0);
	CHECK(reply_find(&reply, MEMBER_COMMAND).len + reply_find(&reply, MEMBER_UID).len == 0);
}

static void check_job_state(struct span line)
{
	struct job_state state, again;
	char written[JOB_LINE_MAX];

	if (!job_state_parse(line, &state))
		return;
	CHECK(name_valid(span_of(state.name)));
	CHECK(job_state_parse((struct span){written, job_state_format(&state, written) - 1},
			      &again));
	CHECK(memcmp(&state, &again, sizeof(state)) == 0);
}

/* Whatever two records say, they can be merged and judged, and the result can be stored. */
static void check_records(struct span lines)
{
	struct job_state merged = {.name = "a"}, state;
	char written[JOB_LINE_MAX];

	while (lines.len > 0) {
		if (!job_state_parse_shared(span_take_until(&lines, '\n'), &state))
			continue;
		CHECK(name_valid(span_of(state.name)));
		job_record_merge(&merged.record, &state.record, INT64_C(1800000000000));
		for (int is_held = 0; is_held < 2; is_held++) {
			const struct job_verdict verdict =
				job_record_judge(&merged.record, is_held, INT64_C(1800000000000));

			CHECK(verdict.warning_ms >= 0 && verdict.warning_ms <= verdict.critical_ms);
		}
		CHECK(job_state_parse_shared(
			(struct span){written, job_state_format_shared(&merged, written) - 1},
			&state));
		CHECK(memcmp(&state, &merged, sizeof(state)) == 0);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *announced = strndup((const char *)data, size);
	struct shared_entries entries = {0};

	shared_entries_parse(&entries, (struct span){(const char *)data, size});
	shared_entries_sort(&entries);
	for (size_t i = 0; i < entries.n; i++) {
		check_entry(&entries.list[i]);
		CHECK(i == 0 || entries.list[i].order < entries.list[i - 1].order);
		shared_entries_supersede(&entries, &entries.list[i]);
		shared_entry_may_be_holder(&entries.list[i], announced);
	}
	shared_entries_deinit(&entries);
	CHECK(shared_success_parse((struct span){(const char *)data, size}).age_ms >= 0);
	check_job_state((struct span){(const char *)data, size});
	check_records((struct span){(const char *)data, size});
	free(announced);
	return 0;
}
