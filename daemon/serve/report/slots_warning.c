/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/slots_warning.h"

#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "proto/error_texts.h"
#include "proto/line.h"
#include "proto/number.h"
#include "serve/call.h"
#include "serve/session_output.h"

/* Return: the slots= of a holder's announcement, if it differs from the mutex's; otherwise 0. */
static unsigned announced_slots(const struct mutex *mutex, const char *announced)
{
	static const char key[] = " slots=";
	const char *at = announced ? strstr(announced, key) : NULL;
	struct span rest = span_of(at ? at + strlen(key) : "");
	int64_t n;

	if (!number_parse(word_next(&rest), 1, STORE_SLOTS_MAX, &n))
		return 0;
	return n == mutex_n_slots(mutex) ? 0 : (unsigned)n;
}

static unsigned rival_slots(const struct mutex *mutex, const struct lock_request *request)
{
	unsigned n = 0;

	if (request->kind != REQUEST_INFO)
		return request->rival_n_slots;
	for (unsigned i = 0; i < request->n_slot_infos && n == 0; i++)
		if (!request->slots[i].here)
			n = announced_slots(mutex, request->slots[i].holder);
	return n > 0 || view_first_lock(mutex) ? n : announced_slots(mutex, request->holder);
}

void slots_warning_send(const struct call *call, const struct mutex *mutex,
			const struct lock_request *request)
{
	const unsigned n = rival_slots(mutex, request);
	struct session *session = call->session;
	char text[160];
	uint64_t bit;

	/* Scripts without tags usually take the next line for their reply. */
	if (n == 0 || call_tag(call).len == 0)
		return;
	bit = UINT64_C(1) << keyed_hash(mutex->name, strlen(mutex->name)) % 64;
	if (session->slots_warned & bit)
		return;
	session->slots_warned |= bit;
	snprintf(text, sizeof(text),
		 "another holder has slots=%u, but this host has slots=%u" PROTO_TEXT_HINT
		 "use the same number on all hosts",
		 n, mutex_n_slots(mutex));
	session_warn(session, mutex, text);
}
