/* SPDX-License-Identifier: MIT */
/* How a sentinel's replies are read, which master is chosen, and when the sentinels vouch for it.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "core/data/clock.h"
#include "proto/basics.h"
#include "store/redis/sentinel/sentinel_choice.h"
#include "store/redis/sentinel/sentinel_vouch.h"
#include "tests/support/suite.h"

enum { NONE, A, B }; /* masters, by their ports */
enum { OPINIONS_MAX = 7 };

constexpr int64_t START_US = 1000 * SECOND_US;

/* ------------------------------------------------------------------ replies */

/* Return: an array of the words, to be freed. @is_nested: one array for each part between bars */
static redisReply *reply_of(const char *words, bool is_nested)
{
	redisReader *reader = redisReaderCreate();
	char text[512], *rest = text, *part, *command;
	unsigned n_parts = 1;
	void *reply = NULL;

	for (const char *bar = words; (bar = strchr(bar, '|')); bar++)
		n_parts++;
	if (is_nested)
		redisReaderFeed(reader, text, snprintf(text, sizeof(text), "*%u\r\n", n_parts));
	snprintf(text, sizeof(text), "%s", words);
	while ((part = strsep(&rest, "|"))) {
		const int len = redisFormatCommand(&command, part);

		redisReaderFeed(reader, command, (size_t)len);
		redisFreeCommand(command);
	}
	ck_assert_int_eq(redisReaderGetReply(reader, &reply), REDIS_OK);
	redisReaderFree(reader);
	return reply;
}

static struct opinion opinion_of(void (*read)(struct opinion *, const redisReply *),
				 const char *words)
{
	redisReply *reply = reply_of(words, read != opinion_read_master);
	struct opinion opinion = {0};

	read(&opinion, reply);
	freeReplyObject(reply);
	return opinion;
}

static const struct {
	const char *fields;
	bool is_reached, is_reached_replica;
} servers[] = {
	{"flags x last-ping-sent 0 last-ok-ping-reply 900", true, true},
	{"flags x last-ping-sent 30 last-ok-ping-reply 1100", true, true},
	{"flags x last-ping-sent 1000 last-ok-ping-reply 2000", false, true},
	{"flags x last-ping-sent 2000 last-ok-ping-reply 3000", false, true},
	{"flags x last-ping-sent 5000 last-ok-ping-reply 6000", false, false},
	/* The sentinel has just started, and has never had a reply. */
	{"flags x last-ping-sent 700 last-ok-ping-reply 700", false, false},
	{"flags x,disconnected last-ping-sent 0 last-ok-ping-reply 100", false, false},
	{"flags s_down,x last-ping-sent 0 last-ok-ping-reply 100", false, false},
	/* Valkey keeps this flag after a failover. */
	{"flags x,master_down last-ping-sent 0 last-ok-ping-reply 100", true, true},
	{"name x", false, false},
};

START_TEST(server_is_reached_if_it_has_answered_lately)
{
	char words[256];

	snprintf(words, sizeof(words), "%s master-link-status ok", servers[_i].fields);
	ck_assert_int_eq(opinion_of(opinion_read_master, words).reaches_master,
			 servers[_i].is_reached);
	ck_assert_uint_eq(opinion_of(opinion_read_sentinels, words).view.n_sentinels_alive,
			  1 + servers[_i].is_reached);
	ck_assert_uint_eq(opinion_of(opinion_read_replicas, words).view.n_replicas_alive,
			  servers[_i].is_reached_replica);
}
END_TEST

START_TEST(replica_without_a_link_to_its_master_is_not_alive)
{
	const struct opinion opinion =
		opinion_of(opinion_read_replicas, "flags slave master-link-status err");

	ck_assert_uint_eq(opinion.view.n_replicas_shown, 1);
	ck_assert_uint_eq(opinion.view.n_replicas_alive, 0);
}
END_TEST

#define FOLLOWS(port) "ip h port 3 master-link-status ok master-host h master-port " #port " flags slave"
#define UNLINKED(ms) "flags slave master-port 2 master-link-status err master-link-down-time " #ms

/* The former master has the port 1, and the new one the port 2. */
static const struct {
	const char *name, *replicas;
	unsigned n_alive, n_lost;
} replica_lists[] = {
	{"just lost", FOLLOWS(2) ",disconnected last-ok-ping-reply 3200", 0, 1},
	{"lost earlier", FOLLOWS(2) ",disconnected last-ok-ping-reply 3201", 0, 0},
	{"lost without a link", "flags slave,disconnected master-link-status err", 0, 0},
	{"its link has just broken", UNLINKED(2000) " info-refresh 1200", 1, 0},
	{"its link broke earlier", UNLINKED(2000) " info-refresh 1201", 0, 0},
	{"it never had a link", UNLINKED(-1000), 0, 0},
	{"the leader sees it stay", "ip h port 2 flags slave,promoted|" FOLLOWS(1), 0, 0},
	{"the leader sees it follow", "ip h port 2 flags slave,promoted|" FOLLOWS(2), 1, 0},
	{"another one sees it stay", FOLLOWS(1) "|ip h port 1 flags slave", 0, 0},
	{"another one sees it follow", FOLLOWS(2) "|ip h port 1 flags slave", 1, 0},
	{"the same port on another host", FOLLOWS(2) "|ip other port 2 flags slave", 1, 0},
};

START_TEST(replica_counts_only_if_it_follows_the_present_master)
{
	const struct opinion opinion =
		opinion_of(opinion_read_replicas, replica_lists[_i].replicas);

	ck_assert_msg(opinion.view.n_replicas_alive == replica_lists[_i].n_alive &&
			      opinion.view.n_replicas_lost == replica_lists[_i].n_lost,
		      "%s", replica_lists[_i].name);
}
END_TEST

START_TEST(leader_of_a_failover_does_not_know_the_id_of_the_master)
{
	const struct opinion leader =
		opinion_of(opinion_read_master, "runid abc flags master,failover_in_progress");
	const struct opinion other = opinion_of(opinion_read_master, "runid abc flags master");

	ck_assert(leader.leads_failover && !other.leads_failover);
	ck_assert_str_eq(leader.run_id, "");
	ck_assert_str_eq(other.run_id, "abc");
}
END_TEST

/* The old master has the port 1, and answers. */
static const struct {
	const char *state, *promoted_flags;
	int named_port;
	bool leads_failover, reaches_master;
} leaders[] = {
	{"wait_promotion", "slave,promoted", 1, true, true},
	{"reconf_slaves", "slave,promoted", 2, false, true},
	{"reconf_slaves", "s_down,slave,promoted", 2, false, false},
	/* The promotion has come between two replies. */
	{"reconf_slaves", "slave,promoted", 1, true, true},
};

START_TEST(leader_of_a_failover_stands_by_the_master_that_it_has_promoted)
{
	char words[256];
	struct opinion opinion;
	redisReply *reply;

	snprintf(words, sizeof(words), "flags %s master-link-status ok",
		 leaders[_i].promoted_flags);
	opinion = opinion_of(opinion_read_replicas, words);
	opinion.master = (struct named_server){.host = "h", .port = leaders[_i].named_port};
	snprintf(words, sizeof(words),
		 "ip h port 1 flags master,failover_in_progress failover-state %s",
		 leaders[_i].state);
	reply = reply_of(words, false);
	opinion_read_master(&opinion, reply);
	freeReplyObject(reply);
	ck_assert_int_eq(opinion.leads_failover, leaders[_i].leads_failover);
	ck_assert_int_eq(opinion.reaches_master, leaders[_i].reaches_master);
	ck_assert_uint_eq(opinion.view.n_replicas_alive, 0);
}
END_TEST

START_TEST(former_id_of_an_emptied_sentinel_does_not_count)
{
	struct opinion opinion =
		opinion_of(opinion_read_sentinels, "flags sentinel port 0|flags sentinel port 1");
	redisReply *reply = reply_of("num-other-sentinels 2", false);

	opinion_read_master(&opinion, reply);
	freeReplyObject(reply);
	ck_assert_uint_eq(opinion.view.n_sentinels_alive, 2);
	ck_assert_uint_eq(opinion.n_sentinels, 2);
}
END_TEST

START_TEST(sentinels_that_one_has_forgotten_still_count)
{
	struct opinion opinion = opinion_of(opinion_read_master, "quorum 2 num-other-sentinels 4");
	const struct opinion fewer =
		opinion_of(opinion_read_master, "quorum 2 num-other-sentinels 2");
	const struct opinion emptied =
		opinion_of(opinion_read_master, "quorum 2 num-other-sentinels 0");

	opinion_update(&opinion, &fewer);
	ck_assert(!opinion.is_alone);
	opinion_update(&opinion, &emptied);
	ck_assert(opinion.is_alone);
	ck_assert_uint_eq(opinion.n_sentinels, 3);
}
END_TEST

/* ------------------------------------------------------------------ the choice */

#define NAMES(at) .state = OPINION_GIVEN, .master.port = (at)
#define SAYS(at, at_epoch) NAMES(at), .epoch = (at_epoch), .quorum = 2
#define EMPTIED(at) SAYS(at, 0), .is_alone = true, .n_sentinels = 1
#define AWAITED .state = OPINION_AWAITED
#define MISSING .state = OPINION_MISSING
#define VACANT .state = OPINION_VACANT
#define SPARE .state = OPINION_SPARE
#define OPINIONS(...)                                                                              \
	{__VA_ARGS__}, sizeof((struct opinion[]){__VA_ARGS__}) / sizeof(struct opinion)

static struct choice choice_of(int master, int64_t epoch)
{
	return (struct choice){
		.is_made = master != NONE,
		.master.port = master,
		.epoch = epoch,
		.answered_us = START_US,
	};
}

static const struct {
	const char *name;
	int before, epoch;
	struct opinion opinions[OPINIONS_MAX];
	unsigned n;
	int past_ms; /* since the first answer */
	int after;
} choices[] = {
	{"the only sentinel", NONE, 0, OPINIONS({SAYS(A, 0)}), 0, A},
	{"the fastest of three", NONE, 0, OPINIONS({SAYS(A, 0)}, {AWAITED}, {AWAITED}), 399, NONE},
	{"two hang", NONE, 0, OPINIONS({SAYS(A, 0)}, {AWAITED}, {AWAITED}), 400, A},
	{"two are down", NONE, 0, OPINIONS({SAYS(A, 0)}, {MISSING}, {MISSING}), 0, A},
	{"two agree", NONE, 0, OPINIONS({SAYS(B, 1)}, {SAYS(B, 1)}, {AWAITED}), 0, B},
	{"two disagree", NONE, 0, OPINIONS({SAYS(A, 0)}, {SAYS(B, 1)}, {AWAITED}), 0, NONE},
	{"two are stale", NONE, 0, OPINIONS({SAYS(A, 0)}, {SAYS(B, 1)}, {SAYS(A, 0)}), 0, B},
	{"equal epochs", NONE, 0, OPINIONS({SAYS(A, 0)}, {SAYS(B, 0)}, {SAYS(B, 0)}), 0, B},
	{"all are down", NONE, 0, OPINIONS({MISSING}, {MISSING}), 1000, NONE},
	{"a failover", A, 1, OPINIONS({SAYS(A, 1)}, {SAYS(B, 2)}, {SAYS(A, 1)}), 0, B},
	{"one is stale", B, 2, OPINIONS({SAYS(A, 1)}, {MISSING}, {MISSING}), 60000, B},
	{"most are rebuilt", B, 2, OPINIONS({SAYS(A, 0)}, {SAYS(A, 0)}, {MISSING}), 0, A},
	{"one is not rebuilt", B, 2, OPINIONS({SAYS(A, 0)}, {SAYS(A, 0)}, {SAYS(B, 2)}), 0, B},
	{"unused addresses", B, 2, OPINIONS({SAYS(A, 0)}, {VACANT}, {SPARE}), 0, A},
	{"a tie", B, 0, OPINIONS({SAYS(A, 0)}, {SAYS(B, 0)}, {MISSING}), 0, B},
	{"the last voice", B, 0, OPINIONS({SAYS(A, 0)}, {MISSING}, {MISSING}), 0, A},
	{"an emptied last voice", B, 0, OPINIONS({EMPTIED(A)}, {MISSING}, {MISSING}), 0, B},
};

START_TEST(master_is_chosen_by_epoch_and_votes)
{
	struct choice choice = choice_of(choices[_i].before, choices[_i].epoch);
	const bool has_moved = choice_update(&choice, choices[_i].opinions, choices[_i].n,
					     START_US + choices[_i].past_ms * MS_US);

	ck_assert_msg(choice.master.port == choices[_i].after, "%s", choices[_i].name);
	ck_assert_int_eq(has_moved, choices[_i].after != choices[_i].before);
}
END_TEST

START_TEST(emptied_sentinel_does_not_make_an_old_failover_look_new)
{
	struct opinion opinions[] = {{EMPTIED(B)}, {MISSING}, {MISSING}};
	struct choice choice = choice_of(B, 2);

	ck_assert(!choice_update(&choice, opinions, 3, START_US));
	opinions[1] = (struct opinion){SAYS(A, 1)};
	ck_assert(!choice_update(&choice, opinions, 3, START_US));
}
END_TEST

static const struct {
	const char *name;
	int master; /* chosen at epoch 2 */
	bool is_up;
	unsigned n_sentinels; /* that the daemon asks */
	struct opinion answer;
	int doubt_ms;
} doubts[] = {
	{"a first answer", NONE, false, 1, {SAYS(A, 0)}, 0},
	{"an emptied first answer", NONE, false, 3, {EMPTIED(A)}, 400},
	{"emptied", B, true, 3, {EMPTIED(A)}, 10000},
	{"emptied, and the master is down", B, false, 1, {EMPTIED(A)}, 10000},
	{"emptied, but right", B, true, 3, {EMPTIED(B)}, 0},
	{"alone, with a later failover", B, true, 3, {SAYS(A, 3), .is_alone = true}, 0},
	{"stale, and others can outvote it", B, true, 3, {SAYS(A, 1)}, 0},
	{"stale, behind a load balancer", B, true, 1, {SAYS(A, 1)}, 10000},
	{"the same, but the master is down", B, false, 1, {SAYS(A, 1)}, 0},
};

START_TEST(weak_answer_counts_only_after_a_while)
{
	const struct opinion opinions[OPINIONS_MAX] = {0};
	struct choice choice = choice_of(doubts[_i].master, doubts[_i].master == NONE ? 0 : 2);
	int past_ms = 0;

	while (past_ms < 60000 &&
	       choice_doubts(&choice, opinions, doubts[_i].n_sentinels, &doubts[_i].answer,
			     doubts[_i].is_up, START_US + past_ms * MS_US))
		past_ms += 100;
	ck_assert_msg(past_ms == doubts[_i].doubt_ms, "%s: %d ms", doubts[_i].name, past_ms);
}
END_TEST

START_TEST(weak_answer_never_counts_while_better_ones_come)
{
	const struct opinion opinions[] = {{EMPTIED(A)}, {SAYS(B, 2)}};
	struct choice choice = choice_of(B, 2);

	for (int64_t now_us = START_US; now_us < 2 * START_US; now_us += 2 * SECOND_US) {
		ck_assert(choice_doubts(&choice, opinions, 2, &opinions[0], true, now_us));
		ck_assert(!choice_doubts(&choice, opinions, 2, &opinions[1], true, now_us));
	}
}
END_TEST

/* ------------------------------------------------------------------ vouching */

/* The master A has one replica and three sentinels. The views are wanted since START_US. */
#define KNOWS_ALL .n_sentinels = 3, .n_replicas = 1
#define VIEW(id, n_reached)                                                                        \
	.view.asked_us = START_US, .view.sender = (id), .view.n_sentinels_alive = (n_reached)
#define CUT_OFF(id, n_reached) NAMES(A), KNOWS_ALL, VIEW(id, n_reached), .view.n_replicas_shown = 1
#define FOR(id, n_reached) CUT_OFF(id, n_reached), .reaches_master = true
#define FAR_AMONG(n, id) SAYS(A, 0), .n_sentinels = (n), VIEW(id, 2)
#define AMONG(n, id) FAR_AMONG(n, id), .reaches_master = true
#define ONE_OF_TWO(id) .view.n_replicas_alive = 1, .view.alive_hash = (id), .view.n_replicas_lost = 1
#define FORGETFUL EMPTIED(A), VIEW(1, 1), .reaches_master = true
#define FAR_FORGETFUL EMPTIED(A), VIEW(1, 1)
#define DEAF FAR_FORGETFUL, .hears_master = true /* it has no channel, so it meets no other */
#define GONE_FORGETFUL MISSING, .quorum = 2, .is_alone = true, .n_sentinels = 1
#define UNVIEWED(n) SAYS(A, 0), .n_sentinels = (n)
#define GONE(n) MISSING, .quorum = 2, .n_sentinels = (n)
#define BLIND                                                                                      \
	NAMES(A), KNOWS_ALL, .reaches_master = true, .view.asked_us = START_US,                    \
			     .view.is_refused = true

enum { OPEN = -2, TOO_FEW = -1, N_LISTED = 7 };

static const struct {
	const char *name;
	struct opinion opinions[OPINIONS_MAX];
	unsigned n;
	int result; /* if they vouch, the number of replicas that are alive */
} vouchings[] = {
	{"a dead replica", OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {FOR(3, 3)}), 0},
	{"one reaches it", OPINIONS({FOR(1, 3)}, {FOR(2, 3), .view.n_replicas_alive = 1}), 1},
	{"one is down", OPINIONS({FOR(1, 2)}, {FOR(2, 2)}, {MISSING}), 0},
	{"one is cut off", OPINIONS({FOR(1, 2)}, {FOR(2, 2)}, {CUT_OFF(3, 1)}), 0},
	{"a load balancer", OPINIONS({FOR(1, 3)}), 0},
	{"its three addresses", OPINIONS({FOR(1, 3)}, {FOR(1, 3)}, {FOR(1, 3)}), 0},
	{"the daemon reaches one", OPINIONS({FOR(1, 3)}, {MISSING}, {MISSING}), 0},
	{"a new split", OPINIONS({FOR(1, 3)}, {MISSING, .lost_us = START_US}, {MISSING}), TOO_FEW},
	{"one has been away for a while",
	 OPINIONS({FOR(1, 3)}, {MISSING, .lost_us = START_US - 2200 * MS_US}, {MISSING}), 0},
	{"one has just lost it", OPINIONS({FOR(1, 3), .view.n_replicas_lost = 1}), 1},
	{"most answer", OPINIONS({FOR(1, 3), .view.n_replicas_lost = 1}, {FOR(2, 3)}), 0},
	{"they reach another one than the master",
	 OPINIONS({FOR(1, 3), ONE_OF_TWO(1)}, {FOR(2, 3), ONE_OF_TWO(1)}), 2},
	{"they reach the same one",
	 OPINIONS({FOR(1, 3), ONE_OF_TWO(0)}, {FOR(2, 3), ONE_OF_TWO(0)}), 1},
	{"replaced ones", OPINIONS({FOR(1, 2)}, {AMONG(5, 2)}, {MISSING}), 0},
	{"one knows only its side", OPINIONS({AMONG(2, 1)}, {AMONG(5, 2)}, {MISSING}), TOO_FEW},
	{"a single one with quorum 2", OPINIONS({FORGETFUL}, {SPARE}, {SPARE}), 0},
	{"all are down", OPINIONS({MISSING}, {MISSING}, {MISSING}), TOO_FEW},
	{"a split", OPINIONS({FOR(1, 1)}, {MISSING}, {MISSING}), TOO_FEW},
	{"a split and a load balancer", OPINIONS({FOR(1, 1)}), TOO_FEW},
	{"a split and two addresses", OPINIONS({FOR(1, 1)}, {FOR(1, 1)}, {MISSING}), TOO_FEW},
	{"a split and an emptied one", OPINIONS({FORGETFUL}, {VACANT}, {VACANT}), TOO_FEW},
	{"both", OPINIONS({FORGETFUL}, {FORGETFUL}, {MISSING}, {MISSING}), TOO_FEW},
	{"an emptied one on each side", OPINIONS({FORGETFUL}, {MISSING}, {FAR_FORGETFUL}), TOO_FEW},
	{"two emptied ones beyond a split",
	 OPINIONS({AMONG(2, 2)}, {FAR_FORGETFUL}, {FAR_FORGETFUL}), TOO_FEW},
	{"three new ones", OPINIONS({FORGETFUL}, {FORGETFUL}, {FORGETFUL}), 0},
	{"two addresses each, and one is cut off",
	 OPINIONS({FOR(1, 2)}, {FOR(1, 2)}, {FOR(2, 2)}, {CUT_OFF(3, 1)}, {CUT_OFF(3, 1)}), 0},
	{"two of four are cut off, with two addresses each",
	 OPINIONS({AMONG(4, 1)}, {AMONG(4, 2)}, {FAR_AMONG(4, 3)}, {FAR_AMONG(4, 3)},
		  {FAR_AMONG(4, 4)}, {FAR_AMONG(4, 4)}),
	 0},
	{"most lost the master", OPINIONS({FOR(1, 3)}, {CUT_OFF(2, 3)}, {CUT_OFF(3, 3)}), TOO_FEW},
	{"no channel", OPINIONS({CUT_OFF(1, 3), .hears_master = true}), 0},
	{"no channel and no news", OPINIONS({CUT_OFF(1, 3), .hears_master = true, .silence_ms = 1}),
	 TOO_FEW},
	{"no channel, and a living replica",
	 OPINIONS({CUT_OFF(1, 3), .hears_master = true, .view.n_replicas_lost = 1},
		  {CUT_OFF(2, 3), .hears_master = true, .view.n_replicas_lost = 1}),
	 1},
	{"no channel, and one seems connected", OPINIONS({DEAF}, {FORGETFUL}, {DEAF}), 0},
	{"no channel, and the first has no news", OPINIONS({DEAF, .silence_ms = 1}, {DEAF}, {DEAF}),
	 0},
	{"no channel, and the last has no news", OPINIONS({DEAF}, {DEAF}, {DEAF, .silence_ms = 1}),
	 0},
	{"an emptied one on each side, the far one first",
	 OPINIONS({FAR_FORGETFUL}, {MISSING}, {FORGETFUL}), TOO_FEW},
	{"two emptied ones beyond a new split",
	 OPINIONS({AMONG(2, 2)}, {DEAF, .silence_ms = 1}, {DEAF, .silence_ms = 1}), TOO_FEW},
	{"a failover", OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {FOR(3, 3), .leads_failover = true}),
	 OPEN},
	{"one is still to be asked", OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {NAMES(A)}), OPEN},
	{"another master", OPINIONS({NAMES(B), VIEW(1, 1), .reaches_master = true}), TOO_FEW},
	{"a hidden replica", OPINIONS({NAMES(A), KNOWS_ALL, VIEW(1, 3), .reaches_master = true}),
	 N_LISTED},
	{"no views", OPINIONS({BLIND}, {BLIND}, {MISSING}), N_LISTED},
	{"no views and a load balancer", OPINIONS({BLIND}), N_LISTED},
	{"no views and a split", OPINIONS({BLIND}, {MISSING}, {MISSING}), TOO_FEW},
	{"no views and a split name", OPINIONS({BLIND}, {VACANT}, {VACANT}), TOO_FEW},
	{"no views and no news", OPINIONS({BLIND}, {BLIND, .silence_ms = 1}, {MISSING}), TOO_FEW},
};

START_TEST(sentinels_vouch_only_for_a_master_that_cannot_be_replaced)
{
	const struct named_server master = {.port = A};
	const struct sentinel_verdict verdict =
		opinions_vouch(vouchings[_i].opinions, vouchings[_i].n, &master, START_US,
			       &(struct replica_counts){.n_listed = N_LISTED});
	const int refusal = verdict.kind == VERDICT_OPEN ? OPEN : TOO_FEW;
	const int result = verdict.kind == VERDICT_VOUCHED ? (int)verdict.n_alive : refusal;

	ck_assert_msg(result == vouchings[_i].result, "%s", vouchings[_i].name);
}
END_TEST

/* The sentinels have long missed the replica, but the master had it `age_ms` before their views. */
static const struct {
	struct opinion opinions[OPINIONS_MAX];
	unsigned n;
	int64_t age_ms;
	unsigned n_alive;
} departures[] = {
	{OPINIONS({FOR(1, 3)}), 0, 1},
	{OPINIONS({FOR(1, 3)}), 3200, 1},
	{OPINIONS({FOR(1, 3)}), 3201, 0},
	{OPINIONS({FOR(1, 3)}, {FOR(2, 3)}), 0, 0},
	{OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {MISSING}), 0, 0},
	{OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {CUT_OFF(3, 3)}), 3200, 1},
	{OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {CUT_OFF(3, 3)}), 3201, 0},
	{OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {CUT_OFF(3, 3), .silence_ms = 3201}), 0, 0},
	{OPINIONS({FOR(1, 3)}, {FOR(2, 3)}, {NAMES(B), VIEW(3, 3)}), 0, 0},
};

START_TEST(replica_that_has_just_left_the_master_counts_in_case_of_doubt)
{
	const struct named_server master = {.port = A};
	const struct replica_counts counts = {
		.departure = {.n_before = 1, .seen_us = START_US - departures[_i].age_ms * MS_US},
	};
	const struct sentinel_verdict verdict = opinions_vouch(
		departures[_i].opinions, departures[_i].n, &master, START_US, &counts);

	ck_assert_int_eq(verdict.kind, VERDICT_VOUCHED);
	ck_assert_uint_eq(verdict.n_alive, departures[_i].n_alive);
}
END_TEST

static const struct {
	const char *name;
	struct opinion opinions[OPINIONS_MAX];
	unsigned n;
	bool wants_another; /* in place of the first */
} searches[] = {
	{"it misses most", OPINIONS({AMONG(5, 1)}), true},
	{"two addresses lead to it", OPINIONS({AMONG(5, 1)}, {AMONG(5, 1)}), true},
	{"it misses half", OPINIONS({AMONG(4, 1)}), false},
	{"it misses all", OPINIONS({FOR(1, 1)}), false},
	{"the other one has an address", OPINIONS({AMONG(5, 1)}, {AMONG(5, 2)}), false},
	{"no views", OPINIONS({BLIND}), false},
};

START_TEST(another_sentinel_is_wanted_only_if_it_could_vouch)
{
	const struct opinion *opinions = searches[_i].opinions;

	ck_assert_msg(opinions_want_another(opinions, searches[_i].n, &opinions[0]) ==
			      searches[_i].wants_another,
		      "%s", searches[_i].name);
}
END_TEST

static const struct {
	const char *name;
	struct opinion opinions[OPINIONS_MAX];
	unsigned n;
	unsigned n_replicas;
} counts[] = {
	{"nobody has answered", OPINIONS({AWAITED}, {MISSING}, {MISSING}), 0},
	{"no replicas", OPINIONS({NAMES(A), .n_sentinels = 3}, {MISSING}, {MISSING}), 0},
	{"a quorum of 1", OPINIONS({NAMES(A), .n_sentinels = 1, .quorum = 1}, {MISSING}, {MISSING}),
	 0},
	{"the highest number", OPINIONS({FOR(1, 3)}, {NAMES(A), .n_replicas = 2}), 2},
	{"an earlier answer", OPINIONS({FORGETFUL}, {MISSING, .n_replicas = 2}), 2},
	{"a single one with quorum 2", OPINIONS({FORGETFUL}), 0},
	{"a split and an emptied one", OPINIONS({FORGETFUL}, {MISSING}, {MISSING}), 1},
	{"the same, with a replica", OPINIONS({FORGETFUL, .n_replicas = 1}, {MISSING}, {MISSING}),
	 2},
	{"the emptied one has gone too", OPINIONS({GONE_FORGETFUL}, {MISSING}, {MISSING}), 1},
	{"a single one has gone", OPINIONS({GONE_FORGETFUL}), 0},
	{"three new ones have gone", OPINIONS({GONE_FORGETFUL}, {GONE_FORGETFUL}, {GONE_FORGETFUL}),
	 0},
	{"three never meet, and one is down", OPINIONS({EMPTIED(A)}, {EMPTIED(A)}, {MISSING}), 0},
	{"two addresses each, and one of two is down",
	 OPINIONS({UNVIEWED(2)}, {UNVIEWED(2)}, {GONE(2)}, {GONE(2)}), 0},
	{"two addresses each, and one of three is down",
	 OPINIONS({UNVIEWED(3)}, {UNVIEWED(3)}, {UNVIEWED(3)}, {UNVIEWED(3)}, {GONE(3)}, {GONE(3)}),
	 0},
	{"two addresses each, and all are down",
	 OPINIONS({GONE(3)}, {GONE(3)}, {GONE(3)}, {GONE(3)}, {GONE(3)}, {GONE(3)}), 0},
	{"two addresses each, and two were never heard",
	 OPINIONS({UNVIEWED(3)}, {UNVIEWED(3)}, {MISSING}, {MISSING}, {MISSING}, {MISSING}), 0},
	{"no channel, and one seems connected", OPINIONS({DEAF}, {FORGETFUL}, {DEAF}), 0},
	{"three emptied ones of seven",
	 OPINIONS({AMONG(3, 1)}, {AMONG(3, 2)}, {AMONG(3, 3)}, {MISSING}, {MISSING}, {MISSING},
		  {MISSING}),
	 1},
	{"an emptied one on each side", OPINIONS({FORGETFUL}, {MISSING}, {FAR_FORGETFUL}), 1},
	{"three new ones", OPINIONS({FORGETFUL}, {FORGETFUL}, {FORGETFUL}), 0},
	{"two emptied ones of five",
	 OPINIONS({AMONG(2, 1)}, {AMONG(2, 2)}, {MISSING}, {MISSING}, {MISSING}), 1},
};

START_TEST(replicas_count_if_any_sentinel_may_know_them)
{
	const struct named_server master = {.port = A};

	ck_assert_msg(opinions_count_replicas(counts[_i].opinions, counts[_i].n, &master, 0) ==
			      counts[_i].n_replicas,
		      "%s", counts[_i].name);
}
END_TEST

START_TEST(emptied_sentinel_may_lack_replicas_on_both_sides_of_a_split)
{
	const struct named_server master = {.port = A};
	const struct opinion emptied[] = {{FORGETFUL}, {MISSING}, {MISSING}};
	const struct opinion informed[] = {{FOR(1, 3)}, {MISSING}, {MISSING}};

	ck_assert_uint_eq(opinions_count_replicas(emptied, ARRAY_SIZE(emptied), &master, 1), 2);
	ck_assert_uint_eq(opinions_count_remembered(emptied, ARRAY_SIZE(emptied)), 0);
	ck_assert_uint_eq(opinions_count_replicas(informed, ARRAY_SIZE(informed), &master, 1), 1);
}
END_TEST

START_TEST(sentinels_are_alone_unless_one_knows_enough_others)
{
	const struct opinion opinions[] = {{MISSING}, {FORGETFUL}, {FOR(1, 3)}};

	ck_assert(!opinions_are_alone(opinions, 1));
	ck_assert(opinions_are_alone(opinions, 2));
	ck_assert(!opinions_are_alone(opinions, 3));
}
END_TEST

static Suite *sentinel_rules_suite(void)
{
	Suite *suite = suite_create("store/sentinel_rules");
	TCase *tc = tcase_create("rules");

	tcase_add_loop_test(tc, server_is_reached_if_it_has_answered_lately, 0,
			    ARRAY_SIZE(servers));
	tcase_add_test(tc, replica_without_a_link_to_its_master_is_not_alive);
	tcase_add_loop_test(tc, replica_counts_only_if_it_follows_the_present_master, 0,
			    ARRAY_SIZE(replica_lists));
	tcase_add_test(tc, leader_of_a_failover_does_not_know_the_id_of_the_master);
	tcase_add_loop_test(tc, leader_of_a_failover_stands_by_the_master_that_it_has_promoted, 0,
			    ARRAY_SIZE(leaders));
	tcase_add_test(tc, former_id_of_an_emptied_sentinel_does_not_count);
	tcase_add_test(tc, sentinels_that_one_has_forgotten_still_count);
	tcase_add_loop_test(tc, master_is_chosen_by_epoch_and_votes, 0, ARRAY_SIZE(choices));
	tcase_add_test(tc, emptied_sentinel_does_not_make_an_old_failover_look_new);
	tcase_add_loop_test(tc, weak_answer_counts_only_after_a_while, 0, ARRAY_SIZE(doubts));
	tcase_add_test(tc, weak_answer_never_counts_while_better_ones_come);
	tcase_add_loop_test(tc, sentinels_vouch_only_for_a_master_that_cannot_be_replaced, 0,
			    ARRAY_SIZE(vouchings));
	tcase_add_loop_test(tc, replica_that_has_just_left_the_master_counts_in_case_of_doubt, 0,
			    ARRAY_SIZE(departures));
	tcase_add_loop_test(tc, another_sentinel_is_wanted_only_if_it_could_vouch, 0,
			    ARRAY_SIZE(searches));
	tcase_add_loop_test(tc, replicas_count_if_any_sentinel_may_know_them, 0,
			    ARRAY_SIZE(counts));
	tcase_add_test(tc, emptied_sentinel_may_lack_replicas_on_both_sides_of_a_split);
	tcase_add_test(tc, sentinels_are_alone_unless_one_knows_enough_others);
	suite_add_tcase(suite, tc);
	return suite;
}

int main(void)
{
	return suite_run(sentinel_rules_suite());
}
