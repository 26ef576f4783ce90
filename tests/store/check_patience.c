/* SPDX-License-Identifier: MIT */
/*
 * The schedule of probes, for one daemon and for a simulated fleet.
 *
 * The simulated server works like Redis: it takes all input that has arrived, and handles it in
 * order. The first step of each connection is expensive, even if the connection was closed
 * meanwhile. The daemons follow conn.c and link.c: a handshake waits, and a command times out.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/data/clock.h"
#include "proto/basics.h"
#include "store/redis/conn/patience.h"
#include "tests/support/suite.h"

enum {
	TIMEOUT_MS = 1000,
	TICK_MS = 100,
	JITTER_MS = 500,
	RENEWAL_MS = 20000,
	DAY_MS = 86400000,
	HANDSHAKE_STEPS = 3,
	DAEMONS_MAX = 3000,
	QUEUE_SIZE = 1 << 20,
};

/* ------------------------------------------------------------------ one daemon */

/* Return: the longest time between two probes while the server is silent for @outage_ms. */
static int64_t longest_interval_ms(struct patience *patience, const struct patience_facts *facts,
				   int64_t outage_ms)
{
	int64_t longest_ms = 0;
	int64_t probed_ms = 0;

	for (int64_t now_ms = TIMEOUT_MS; now_ms <= outage_ms; now_ms += TIMEOUT_MS) {
		longest_ms = max_i64(longest_ms, now_ms - probed_ms);
		if (patience_note_timeout(patience, TIMEOUT_MS, facts))
			probed_ms = now_ms;
	}
	return longest_ms;
}

static const struct {
	struct patience_facts facts;
	int64_t outage_ms, interval_ms;
} outages[] = {
	{{.n_clients = 2}, 60000, 1000},
	{{.n_clients = 2, .expects_wave = true}, 60000, 1000},
	{{.n_clients = 2}, DAY_MS, 1000},
	{{.n_clients = 40}, 40000, 2000},
	{{.n_clients = 300}, 5000, 4000},
	{{.n_clients = 300, .expects_wave = true}, 8000, 8000},
	{{.n_clients = INT64_MAX}, 40000, 8000},
	{{.n_clients = 0}, DAY_MS, 8000},
	{{.n_clients = 300}, DAY_MS, 8000},
	{{.n_clients = 300, .expects_wave = true}, DAY_MS, 8000},
	{{.n_clients = 300, .lease_ms = 300000}, 300000, 8000},
	{{.n_clients = 300, .lease_ms = 60000}, 60000, 6000},
	{{.n_clients = 300, .lease_ms = 10000}, 40000, 8000},
};

START_TEST(a_silent_server_is_probed_in_time)
{
	struct patience patience = {0};

	ck_assert_int_eq(longest_interval_ms(&patience, &outages[_i].facts, outages[_i].outage_ms),
			 outages[_i].interval_ms);
}
END_TEST

START_TEST(a_late_answer_earns_time_only_for_its_connection)
{
	const struct patience_facts facts = {.n_clients = 2};
	struct patience patience = {0};

	longest_interval_ms(&patience, &facts, 5000);
	patience_note_answer(&patience);
	ck_assert_int_eq(longest_interval_ms(&patience, &facts, 30000), 20000);
	patience_note_attempt(&patience);
	ck_assert_int_eq(longest_interval_ms(&patience, &facts, 10000), 1000);
}
END_TEST

/* ------------------------------------------------------------------ a fleet */

struct member {
	enum { PAUSING, GREETING, LOCKING, HOLDING } state;
	struct patience patience;
	struct patience_facts facts;
	unsigned generation; /* of its connection */
	unsigned n_steps;
	int64_t sent_ms, timer_ms;
};

struct input {
	struct member *from; /* NULL: a probe, which never overtakes an older connection here */
	unsigned generation;
	int64_t done_ms;
};

static struct member members[DAEMONS_MAX];
static struct {
	struct input queue[QUEUE_SIZE];
	size_t n_received, n_answered, n_handshakes;
	int64_t now_ms, busy_until_ms, handshake_ms;
} server;

static void server_receive(struct member *from, bool is_new_connection)
{
	if (server.n_received == QUEUE_SIZE)
		ck_abort_msg("the wave of reconnects does not end");
	server.busy_until_ms = max_i64(server.busy_until_ms, server.now_ms);
	if (is_new_connection) {
		server.busy_until_ms += server.handshake_ms;
		server.n_handshakes++;
	}
	server.queue[server.n_received++] =
		(struct input){from, from ? from->generation : 0, server.busy_until_ms};
}

static void member_send(struct member *member)
{
	member->sent_ms = server.now_ms;
	member->timer_ms = server.now_ms + TIMEOUT_MS;
	server_receive(member, member->n_steps++ == 0);
}

static void member_pause(struct member *member)
{
	member->state = PAUSING;
	member->generation++;
	member->timer_ms = server.now_ms + random() % JITTER_MS;
}

static bool member_is_greeted(const struct member *member)
{
	if (member->n_steps == HANDSHAKE_STEPS + PATIENCE_ROUND_TRIPS_MAX)
		return true;
	return member->n_steps >= HANDSHAKE_STEPS && server.now_ms - member->sent_ms < TIMEOUT_MS;
}

static void member_hear(struct member *member)
{
	if (member->state == LOCKING) {
		member->state = HOLDING;
		member->timer_ms = server.now_ms + RENEWAL_MS;
		return;
	}
	patience_note_answer(&member->patience);
	if (member_is_greeted(member)) {
		member->state = LOCKING;
		member->patience = (struct patience){0};
		member->facts.expects_wave = false;
	}
	member_send(member);
}

static void member_wake(struct member *member)
{
	switch (member->state) {
	case PAUSING:
		member->state = GREETING;
		member->n_steps = 0;
		patience_note_attempt(&member->patience);
		member_send(member);
		break;
	case GREETING:
		member->timer_ms += TIMEOUT_MS;
		if (patience_note_timeout(&member->patience, TIMEOUT_MS, &member->facts))
			server_receive(NULL, true);
		break;
	case LOCKING:
		member_pause(member);
		break;
	case HOLDING:
		member->state = LOCKING;
		member_send(member);
		break;
	}
}

/* Return: the number of daemons whose last command has succeeded. */
static unsigned fleet_tick(unsigned n_daemons)
{
	unsigned n_holding = 0;

	server.now_ms += TICK_MS;
	for (; server.n_answered < server.n_received; server.n_answered++) {
		const struct input *input = &server.queue[server.n_answered];

		if (input->done_ms > server.now_ms)
			break;
		if (input->from && input->generation == input->from->generation)
			member_hear(input->from);
	}
	for (unsigned i = 0; i < n_daemons; i++) {
		if (members[i].timer_ms <= server.now_ms)
			member_wake(&members[i]);
		n_holding += members[i].state == HOLDING;
	}
	return n_holding;
}

static const struct {
	unsigned n_daemons;
	int64_t handshake_ms;
	unsigned max_handshakes; /* for each daemon, on average */
} fleets[] = {
	{40, 100, 4}, {40, 375, 13}, {40, 5000, 150}, {300, 6, 2},
	{300, 50, 4}, {3000, 1, 2},  {3000, 6, 3},    {3000, 50, 17},
};

START_TEST(a_fleet_gets_back_in_after_a_restart)
{
	const unsigned n_daemons = fleets[_i].n_daemons;

	srandom(1);
	server.handshake_ms = fleets[_i].handshake_ms;
	server.n_handshakes = 0;
	for (unsigned i = 0; i < n_daemons; i++) {
		/* Each daemon has counted only those that connected before it. */
		members[i].facts =
			(struct patience_facts){.n_clients = i + 1, .expects_wave = true};
		member_pause(&members[i]);
	}
	while (fleet_tick(n_daemons) < n_daemons)
		continue;
	printf("%u daemons, %lld ms a handshake: %.1f handshakes each\n", n_daemons,
	       (long long)server.handshake_ms, (double)server.n_handshakes / n_daemons);
	ck_assert_uint_le(server.n_handshakes, n_daemons * fleets[_i].max_handshakes);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store/patience");
	TCase *tcase = tcase_create("probes");

	tcase_set_timeout(tcase, 60);
	tcase_add_loop_test(tcase, a_silent_server_is_probed_in_time, 0, ARRAY_SIZE(outages));
	tcase_add_test(tcase, a_late_answer_earns_time_only_for_its_connection);
	tcase_add_loop_test(tcase, a_fleet_gets_back_in_after_a_restart, 0, ARRAY_SIZE(fleets));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
