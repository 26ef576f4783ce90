/* SPDX-License-Identifier: MIT */
/* What a master and the other masters say of its replicas, and the rule without judges. */
#include "config.h"

#include <check.h>
#include <stdio.h>

#include "proto/basics.h"
#include "store/cluster/internal.h"
#include "store/redis/replicas/census.h"
#include "tests/support/suite.h"

#define A "slave0:ip=10.0.0.1,port=1,"
#define B "\r\nslave1:ip=::2,port=2,"
#define A_AGAIN "\r\nslave1:ip=10.0.0.1,port=1,"
#define WELL "state=online,offset=500,lag=0"

static const struct {
	const char *lines;
	int master_offset;
	unsigned n_listed, n_in_step, n_excused;
	unsigned n_confirmed;
	const char *blame; /* NULL: nobody */
} censuses[] = {
	{"", 500, 0, 0, 0, 0, NULL},
	{A WELL, 500, 1, 1, 0, 1, NULL},
	{A "state=online,offset=400,lag=3", 500, 1, 1, 0, 0,
	 "replica 10.0.0.1:1 lags by 3s and 100 bytes"},
	{A WELL B "state=online,offset=499,lag=4", 500, 2, 1, 0, 1,
	 "replica [::2]:2 lags by 4s and 1 bytes"},
	{A WELL B "state=online,offset=1,lag=25", 500, 2, 1, 1, 1,
	 "replica [::2]:2 lags by 25s and 499 bytes"},
	{A WELL B "state=wait_bgsave,offset=0,lag=0", 500, 2, 1, 1, 1,
	 "replica [::2]:2 is still copying the data"},
	{A WELL B "state=online,offset=0,lag=0", 510, 2, 1, 1, 0,
	 "replica 10.0.0.1:1 lags by 0s and 10 bytes"},
	{A "state=online,offset=0,lag=4", 500, 1, 0, 0, 0,
	 "replica 10.0.0.1:1 lags by 4s and 500 bytes"},
	/* A tool that only reads the stream. */
	{A WELL "\r\nslave1:ip=::2,port=0,state=online,offset=0,lag=9", 510, 1, 1, 0, 0,
	 "replica 10.0.0.1:1 lags by 0s and 10 bytes"},
	/* The replica has reconnected, and the master still lists its old connection. */
	{A "state=online,offset=400,lag=4" A_AGAIN WELL, 500, 1, 1, 0, 1, NULL},
	{A "state=online,offset=400,lag=25" A_AGAIN WELL, 500, 1, 1, 0, 1, NULL},
	{A "state=send_bulk,offset=0,lag=0" A_AGAIN "state=wait_bgsave,offset=0,lag=0", 500, 1, 0,
	 1, 0, "replica 10.0.0.1:1 is still copying the data"},
	/* Kvrocks. */
	{A "offset=400,lag=100", 500, 1, 1, 0, 0, "replica 10.0.0.1:1 lags by 0s and 100 bytes"},
	/* Two replicas behind one NAT. */
	{A WELL A_AGAIN WELL, 500, 2, 2, 0, 2, NULL},
	/* The master has not written anything yet. */
	{A "state=online,offset=0,lag=0", 0, 1, 1, 0, 1, NULL},
	{"slave_expires_tracked_keys:0", 500, 0, 0, 0, 0, NULL},
};

START_TEST(census_counts_the_replicas_and_names_the_last)
{
	struct census census;
	char info[512], blame[128];
	bool has_blame;

	snprintf(info, sizeof(info),
		 "role:master\r\nconnected_slaves:9\r\n%s\r\nmaster_repl_offset:%d\r\n",
		 censuses[_i].lines, censuses[_i].master_offset);
	census_read(&census, info);
	ck_assert(census.is_known);
	ck_assert_uint_eq(census.counts.n_listed, censuses[_i].n_listed);
	ck_assert_uint_eq(census.counts.n_in_step, censuses[_i].n_in_step);
	ck_assert_uint_eq(census.counts.n_excused, censuses[_i].n_excused);
	has_blame = census_blame(&census, censuses[_i].n_confirmed, blame, sizeof(blame));
	ck_assert_pstr_eq(has_blame ? blame : NULL, censuses[_i].blame);
}
END_TEST

START_TEST(another_replica_is_noticed_although_the_numbers_are_the_same)
{
	struct census before, after;

	census_read(&before, "connected_slaves:1\r\n" A WELL);
	census_read(&after, "connected_slaves:1" B WELL);
	ck_assert_uint_ne(before.counts.unexcused_hash, after.counts.unexcused_hash);
	ck_assert_pstr_eq(census_find_departed(&before, &after), "10.0.0.1:1");
	ck_assert_ptr_null(census_find_departed(&before, &before));
}
END_TEST

START_TEST(late_replica_that_returns_does_not_stand_in_for_another)
{
	struct replica_rule rule;
	struct census census;

	census_read(&census, "connected_slaves:2\r\n" A WELL B "state=online,offset=1,lag=9");
	replica_rule_init(&rule, REPLICAS_JUDGED, &census.counts, 2, 100 * SECOND_US);
	replica_rule_take_verdict(&rule, 1, 100 * SECOND_US);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
	census_read(&census, "connected_slaves:2\r\n" A "state=online,offset=1,lag=4" B WELL);
	replica_rule_take_counts(&rule, &census.counts, 104 * SECOND_US);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 2);
}
END_TEST

static void take_census(struct replica_rule *rule, const char *info, int64_t now_s)
{
	struct census census;

	census_read(&census, info);
	replica_rule_take_counts(rule, &census.counts, now_s * SECOND_US);
}

static void take_verdict(struct replica_rule *rule, unsigned n_alive, int64_t now_s)
{
	int64_t since_us;

	ck_assert(replica_rule_wants_verdict(rule, now_s * SECOND_US, &since_us));
	replica_rule_take_verdict(rule, n_alive, now_s * SECOND_US);
}

START_TEST(replica_that_replaces_another_needs_two_verdicts)
{
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_JUDGED, &(struct replica_counts){0}, 1, 100 * SECOND_US);
	take_census(&rule, "connected_slaves:1\r\n" A WELL, 100);
	take_census(&rule, "connected_slaves:1" B WELL, 101);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 2);
	take_verdict(&rule, 0, 101);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
	ck_assert(replica_rule_misses_replicas(&rule));
	take_verdict(&rule, 0, 103);
	ck_assert(!replica_rule_misses_replicas(&rule));
}
END_TEST

START_TEST(replica_that_returns_needs_no_verdict)
{
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_JUDGED, &(struct replica_counts){0}, 1, 100 * SECOND_US);
	take_census(&rule, "connected_slaves:1\r\n" A WELL, 100);
	take_census(&rule, "connected_slaves:0", 101);
	take_census(&rule, "connected_slaves:1\r\n" A WELL, 102);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
	ck_assert(!replica_rule_doubts_counts(&rule));
}
END_TEST

/* The judges reach two replicas, but the master has lost one of them. */
START_TEST(old_connection_of_a_replica_does_not_excuse_another_one)
{
	struct replica_rule rule;
	struct census census;

	census_read(&census,
		    "connected_slaves:2\r\n" A "state=online,offset=1,lag=30" A_AGAIN WELL);
	replica_rule_init(&rule, REPLICAS_JUDGED, &census.counts, 2, 100 * SECOND_US);
	replica_rule_take_verdict(&rule, 2, 100 * SECOND_US);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 2);
}
END_TEST

/* The judges reach one replica. If they know only the silent one, it must be that. */
START_TEST(silent_replica_does_not_excuse_one_that_has_left)
{
	const unsigned n_known = 1 + _i;
	struct replica_rule rule;
	struct census census;

	census_read(&census, "connected_slaves:1\r\n" A "state=online,offset=1,lag=30");
	replica_rule_init(&rule, REPLICAS_JUDGED, &census.counts, n_known, 100 * SECOND_US);
	replica_rule_take_verdict(&rule, 1, 100 * SECOND_US);
	ck_assert_uint_eq(replica_rule_n_required(&rule), n_known - 1);
}
END_TEST

START_TEST(unreported_replica_is_asked_once_and_not_required)
{
	const int64_t now_us = 100 * SECOND_US;
	struct replica_rule rule;
	struct census census;

	census_read(&census, "connected_slaves:2\r\n" A "state=online,offset=0,lag=0" B
			     "state=send_bulk,offset=0,lag=0\r\nmaster_repl_offset:9");
	replica_rule_init(&rule, REPLICAS_JUDGED, &census.counts, 2, now_us);
	replica_rule_take_verdict(&rule, 1, now_us);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
	ck_assert(replica_rule_wants_wait(&rule, now_us));
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 1);

	replica_rule_take_wait(&rule, 0, 100 * MS_US, now_us);
	replica_rule_take_counts(&rule, &census.counts, now_us);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
	ck_assert(!replica_rule_wants_wait(&rule, now_us));
}
END_TEST

#define MASTER(flags, ping, rest) "m h:1@2 " flags " - " ping " 5000 1 " rest "\n"
#define REPLICA(ping, link) "r h:3@4,name slave m " ping " 7 1 " link "\n"
#define MYSELF(ping) "j h:5@6 myself,master - " ping " 5000 1 connected 9\n"

enum { N_LISTED = 7 };

static const struct {
	const char *view;
	bool vouches;
	unsigned n_alive;
} views[] = {
	{MASTER("master", "0", "connected 0-99") REPLICA("0", "connected"), true, 1},
	{MASTER("master,nofailover", "0", "connected 5") REPLICA("0", "connected"), true, 1},
	{MASTER("master", "0", "connected 5") REPLICA("0", "disconnected"), true, 0},
	{MASTER("master", "0", "connected 5") REPLICA("1700", "connected"), true, 0},
	{MASTER("master", "0", "connected 5") REPLICA("4500", "connected"), true, 1},
	{MASTER("master", "5001", "connected 5") REPLICA("0", "connected"), false, 1},
	{MASTER("master", "0", "disconnected 5"), false, 0},
	{MASTER("master,fail?", "0", "connected 5"), false, 0},
	{MASTER("master,fail", "0", "connected 5"), false, 0},
	{MASTER("master", "0", "connected") "r h:3@4 master - 0 7 2 connected 5\n", false, 0},
	{MASTER("slave", "0", "connected"), false, 0},
	{"", false, 0},
	{MYSELF("0") MASTER("master", "4999", "connected 5"), false, 0},
	/* Without gossip, each node has the same pings and links. */
	{MYSELF("4999") MASTER("master", "4999", "connected 5") REPLICA("4999", "connected"), true,
	 N_LISTED},
	{MYSELF("4999") MASTER("master", "4999", "connected"), false, N_LISTED},
	{MYSELF("4999") MASTER("slave", "4999", "connected"), false, N_LISTED},
};

START_TEST(view_vouches_only_for_a_master_that_answers_and_has_slots)
{
	const struct replica_counts listed = {.n_listed = N_LISTED};
	unsigned n_alive;

	ck_assert_int_eq(cluster_view_vouches(views[_i].view, "m", &listed, &n_alive),
			 views[_i].vouches);
	ck_assert_uint_eq(n_alive, views[_i].n_alive);
}
END_TEST

/* The judge reaches one of two replicas. The master calls the late one fd00::3, with the port 3. */
static const struct {
	const char *address;
	unsigned n_alive;
} reached[] = {
	{"fd00::3:3@4,name", 2},
	{"10.0.0.1:1@2", 1},
	{"192.0.2.1:7000@17000", 1}, /* behind a NAT */
	{"none", 1},
};

START_TEST(late_replica_counts_if_a_judge_reaches_its_address)
{
	char view[256];
	struct census census;
	unsigned n_alive;

	census_read(&census, "connected_slaves:2\r\n" A WELL
			     "\nslave1:ip=fd00::3,port=3,state=online,offset=1,lag=9");
	snprintf(view, sizeof(view), "r %s slave m 0 7 1 connected\n", reached[_i].address);
	cluster_view_vouches(view, "m", &census.counts, &n_alive);
	ck_assert_uint_eq(n_alive, reached[_i].n_alive);
}
END_TEST

START_TEST(replica_of_a_cluster_needs_a_link_within_25_s)
{
	ck_assert(!cluster_info_shows_no_link("master_link_status:up\r\n"));
	ck_assert(!cluster_info_shows_no_link("master_link_down_since_seconds:24\r\n"));
	ck_assert(cluster_info_shows_no_link("master_link_down_since_seconds:25\r\n"));
	ck_assert(cluster_info_shows_no_link("master_link_down_since_seconds:-1\r\n"));
}
END_TEST

START_TEST(only_a_large_cluster_ignores_a_few_judges)
{
	ck_assert_uint_eq(cluster_settle_count((unsigned[]){1}, 0, 0), 0);
	ck_assert_uint_eq(cluster_settle_count((unsigned[]){1, 0}, 2, 1), 1);
	ck_assert_uint_eq(cluster_settle_count((unsigned[]){0, 1, 0, 0, 0, 0}, 6, 4), 0);
	ck_assert_uint_eq(cluster_settle_count((unsigned[]){0, 1, 0, 0, 1, 0}, 6, 4), 1);
	/* Three judges would leave enough masters to promote the replica. */
	ck_assert_uint_eq(cluster_settle_count((unsigned[]){0, 1, 0, 0}, 4, 4), 1);
}
END_TEST

START_TEST(without_judges_a_slow_replica_is_tried_briefly_and_rarely)
{
	const struct replica_counts counts = {.n_listed = 2, .n_in_step = 2, .unexcused_hash = 1};
	struct replica_rule rule;
	int64_t now_us = 100 * SECOND_US;

	replica_rule_init(&rule, REPLICAS_OPTIONAL, &counts, 0, now_us);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 1);
	ck_assert_int_eq(replica_rule_wait_us(&rule, SECOND_US, SECOND_US, false), 400 * MS_US);
	replica_rule_take_wait(&rule, 1, 250 * MS_US, now_us);

	now_us += 9 * SECOND_US;
	replica_rule_take_counts(&rule, &counts, now_us);
	ck_assert(!replica_rule_wants_wait(&rule, now_us));
	now_us += SECOND_US;
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 1);
	ck_assert_int_eq(replica_rule_wait_us(&rule, SECOND_US, SECOND_US, false), 100 * MS_US);
	replica_rule_take_wait(&rule, 1, MS_US, now_us);
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 1);
}
END_TEST

START_TEST(placeholder_is_no_replica_and_no_tool)
{
	struct census census;

	census_read(&census,
		    "connected_slaves:1\r\nslave0:ip=0.0.0.0,port=0,state=online,offset=0,lag=0");
	ck_assert(census.has_placeholder);
	ck_assert_uint_eq(census.counts.n_listed, 0);
	census_read(&census,
		    "connected_slaves:1\r\nslave0:ip=10.0.0.0,port=0,state=online,offset=0,lag=0");
	ck_assert(!census.has_placeholder);
}
END_TEST

START_TEST(locks_share_a_census_if_only_the_judges_show_the_replica)
{
	const struct replica_counts none = {0};
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_JUDGED, &none, 1, 100 * SECOND_US);
	replica_rule_take_wait(&rule, 1, MS_US, 101 * SECOND_US);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
	ck_assert(!replica_rule_doubts_counts(&rule));
}
END_TEST

/* _i: the number of replicas that confirm */
START_TEST(hidden_replica_counts_once_a_short_try_has_succeeded)
{
	const struct replica_counts counts = {.are_hidden = true};
	const int64_t now_us = 100 * SECOND_US;
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_OPTIONAL, &counts, 0, now_us);
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 1);
	ck_assert_int_eq(replica_rule_wait_us(&rule, SECOND_US, SECOND_US, false), 100 * MS_US);
	replica_rule_take_wait(&rule, _i, MS_US, now_us);
	replica_rule_take_counts(&rule, &counts, now_us);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us + 9 * SECOND_US), _i);
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us + 10 * SECOND_US), 1);
}
END_TEST

START_TEST(idle_daemon_stops_counting_and_needs_a_new_verdict)
{
	const struct replica_counts none = {0};
	struct replica_rule rule;
	int64_t now_us = 100 * SECOND_US, since_us;

	replica_rule_init(&rule, REPLICAS_JUDGED, &none, 1, now_us);
	replica_rule_take_verdict(&rule, 0, now_us);
	for (int minute = 0; minute < 3; minute++) {
		now_us += 60 * SECOND_US;
		ck_assert(replica_rule_begin_probe(&rule, now_us));
		ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 0);
	}
	now_us += 100 * SECOND_US;
	ck_assert(!replica_rule_begin_probe(&rule, now_us));
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
	ck_assert(replica_rule_wants_verdict(&rule, now_us, &since_us));
	ck_assert_int_eq(since_us, now_us);
}
END_TEST

/* Return: a rule whose judges have vouched, at @now_us, for a master without its replica. */
static struct replica_rule rule_without_replica(int64_t now_us)
{
	struct replica_rule rule;
	int64_t since_us;

	replica_rule_init(&rule, REPLICAS_JUDGED, &(struct replica_counts){0}, 1,
			  now_us - 9 * SECOND_US);
	ck_assert(replica_rule_wants_verdict(&rule, now_us, &since_us));
	replica_rule_take_verdict(&rule, 0, now_us);
	return rule;
}

START_TEST(verdict_lasts_for_ten_seconds)
{
	const int64_t now_us = 100 * SECOND_US;
	struct replica_rule rule = rule_without_replica(now_us);

	replica_rule_take_known(&rule, 1, now_us + 10 * SECOND_US);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
	ck_assert(replica_rule_doubts_counts(&rule));
	replica_rule_take_known(&rule, 1, now_us + 10 * SECOND_US + 1);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
}
END_TEST

START_TEST(verdict_is_renewed_every_two_seconds)
{
	int64_t now_us = 100 * SECOND_US, since_us;
	struct replica_rule rule = rule_without_replica(now_us);

	for (int i = 0; i < 10; i++) {
		now_us += 2 * SECOND_US;
		ck_assert(!replica_rule_wants_verdict(&rule, now_us - 1, &since_us));
		replica_rule_take_known(&rule, 1, now_us);
		ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
		ck_assert(replica_rule_wants_verdict(&rule, now_us, &since_us));
		ck_assert_int_eq(since_us, now_us);
		replica_rule_take_verdict(&rule, 0, now_us);
	}
}
END_TEST

START_TEST(first_verdicts_that_keep_a_lost_replica_get_no_pause)
{
	const struct replica_counts none = {0};
	struct replica_rule rule;
	int64_t now_us = 100 * SECOND_US, since_us;

	replica_rule_init(&rule, REPLICAS_JUDGED, &none, 1, now_us);
	for (int i = 0; i < 3; i++) {
		now_us += 100 * MS_US;
		replica_rule_take_verdict(&rule, 1, now_us);
		ck_assert(replica_rule_wants_verdict(&rule, now_us, &since_us));
		ck_assert_int_eq(since_us, now_us);
	}
	replica_rule_take_verdict(&rule, 1, now_us);
	ck_assert(!replica_rule_wants_verdict(&rule, now_us, &since_us));
	ck_assert(replica_rule_wants_verdict(&rule, now_us + SECOND_US, &since_us));
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
}
END_TEST

START_TEST(replica_that_stays_slow_is_left_out_until_it_is_quick)
{
	const struct replica_counts counts = {.n_listed = 1, .n_in_step = 1, .unexcused_hash = 1};
	const int64_t began_us = 100 * SECOND_US;
	struct replica_rule rule;
	int64_t now_us = began_us, since_us;

	replica_rule_init(&rule, REPLICAS_JUDGED, &counts, 1, now_us);
	do {
		now_us += SECOND_US;
		ck_assert_int_le(now_us - began_us, 30 * SECOND_US);
		replica_rule_take_wait(&rule, 0, 100 * MS_US, now_us);
		replica_rule_take_counts(&rule, &counts, now_us);
	} while (!replica_rule_wants_verdict(&rule, now_us, &since_us));
	ck_assert_int_ge(now_us - began_us, REPLICA_PATIENCE_S * SECOND_US);
	replica_rule_take_verdict(&rule, 1, now_us);
	replica_rule_take_counts(&rule, &counts, now_us);
	ck_assert(!replica_rule_wants_wait(&rule, now_us));

	now_us += 10 * SECOND_US;
	ck_assert_uint_eq(replica_rule_begin_wait(&rule, now_us), 1);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 0);
	replica_rule_take_wait(&rule, 1, MS_US, now_us);
	ck_assert_uint_eq(replica_rule_n_required(&rule), 1);
}
END_TEST

START_TEST(second_replica_that_lags_gets_a_patience_of_its_own)
{
	const struct replica_counts counts = {.n_listed = 2, .n_in_step = 2, .unexcused_hash = 1};
	struct replica_rule rule;
	int64_t now_us = 100 * SECOND_US, since_us;

	replica_rule_init(&rule, REPLICAS_JUDGED, &counts, 2, now_us);
	for (unsigned n_confirmed = 2; n_confirmed-- > 0;) {
		for (int s = 0; s <= REPLICA_PATIENCE_S; s++) {
			ck_assert_uint_eq(replica_rule_n_required(&rule), n_confirmed + 1);
			now_us += SECOND_US;
			replica_rule_take_wait(&rule, n_confirmed, 100 * MS_US, now_us);
			if (replica_rule_wants_verdict(&rule, now_us, &since_us))
				replica_rule_take_verdict(&rule, 2, now_us);
		}
		ck_assert_uint_eq(replica_rule_n_required(&rule), n_confirmed);
	}
}
END_TEST

START_TEST(departure_dates_from_the_last_confirmation_and_ends_with_the_master)
{
	const struct replica_counts one = {.n_listed = 1, .n_in_step = 1, .in_step_hash = 1};
	const struct replica_counts none = {0};
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_JUDGED, &one, 1, 100 * SECOND_US);
	replica_rule_take_wait(&rule, 1, MS_US, 101 * SECOND_US);
	replica_rule_take_wait(&rule, 0, 100 * MS_US, 102 * SECOND_US);
	for (int64_t s = 102; s <= 103; s++) {
		replica_rule_take_counts(&rule, &none, s * SECOND_US);
		ck_assert_uint_eq(rule.counts.departure.n_before, 1);
		ck_assert_int_eq(rule.counts.departure.seen_us, 101 * SECOND_US);
	}
	replica_rule_init(&rule, REPLICAS_JUDGED, &none, 1, 104 * SECOND_US);
	ck_assert_uint_eq(rule.counts.departure.n_before, 0);
}
END_TEST

#define IN_STEP(id) .n_in_step = 1, .in_step_hash = (id)

/* Three censuses in a row. */
static const struct {
	const char *name;
	struct replica_counts counts[3];
	unsigned n_before;
} departures[] = {
	{"a silent one leaves", {{.n_listed = 1}}, 0},
	{"one that copies leaves later",
	 {{.n_listed = 2, .n_excused = 1, IN_STEP(1)}, {.n_listed = 1, .n_excused = 1}},
	 1},
	{"a late one catches up meanwhile",
	 {{.n_listed = 2, IN_STEP(1)}, {.n_listed = 1, IN_STEP(2)}, {.n_listed = 1, IN_STEP(2)}},
	 2},
};

START_TEST(only_a_replica_that_was_in_step_departs)
{
	const struct replica_counts *counts = departures[_i].counts;
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_JUDGED, &counts[0], 2, 100 * SECOND_US);
	replica_rule_take_counts(&rule, &counts[1], 101 * SECOND_US);
	replica_rule_take_counts(&rule, &counts[2], 102 * SECOND_US);
	ck_assert_msg(rule.counts.departure.n_before == departures[_i].n_before, "%s",
		      departures[_i].name);
}
END_TEST

START_TEST(replica_that_comes_and_goes_between_two_censuses_has_departed)
{
	const struct replica_counts none = {0};
	struct replica_rule rule;

	replica_rule_init(&rule, REPLICAS_JUDGED, &none, 1, 100 * SECOND_US);
	replica_rule_take_wait(&rule, 1, MS_US, 101 * SECOND_US);
	replica_rule_take_counts(&rule, &none, 102 * SECOND_US);
	ck_assert_uint_eq(rule.counts.departure.n_before, 1);
	ck_assert_int_eq(rule.counts.departure.seen_us, 101 * SECOND_US);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_census");
	TCase *tcase = tcase_create("census");

	tcase_add_loop_test(tcase, census_counts_the_replicas_and_names_the_last, 0,
			    ARRAY_SIZE(censuses));
	tcase_add_test(tcase, another_replica_is_noticed_although_the_numbers_are_the_same);
	tcase_add_test(tcase, late_replica_that_returns_does_not_stand_in_for_another);
	tcase_add_test(tcase, replica_that_replaces_another_needs_two_verdicts);
	tcase_add_test(tcase, replica_that_returns_needs_no_verdict);
	tcase_add_test(tcase, old_connection_of_a_replica_does_not_excuse_another_one);
	tcase_add_loop_test(tcase, silent_replica_does_not_excuse_one_that_has_left, 0, 2);
	tcase_add_test(tcase, unreported_replica_is_asked_once_and_not_required);
	tcase_add_loop_test(tcase, view_vouches_only_for_a_master_that_answers_and_has_slots, 0,
			    ARRAY_SIZE(views));
	tcase_add_loop_test(tcase, late_replica_counts_if_a_judge_reaches_its_address, 0,
			    ARRAY_SIZE(reached));
	tcase_add_test(tcase, replica_of_a_cluster_needs_a_link_within_25_s);
	tcase_add_test(tcase, only_a_large_cluster_ignores_a_few_judges);
	tcase_add_test(tcase, without_judges_a_slow_replica_is_tried_briefly_and_rarely);
	tcase_add_test(tcase, placeholder_is_no_replica_and_no_tool);
	tcase_add_test(tcase, locks_share_a_census_if_only_the_judges_show_the_replica);
	tcase_add_loop_test(tcase, hidden_replica_counts_once_a_short_try_has_succeeded, 0, 2);
	tcase_add_test(tcase, idle_daemon_stops_counting_and_needs_a_new_verdict);
	tcase_add_test(tcase, verdict_lasts_for_ten_seconds);
	tcase_add_test(tcase, verdict_is_renewed_every_two_seconds);
	tcase_add_test(tcase, first_verdicts_that_keep_a_lost_replica_get_no_pause);
	tcase_add_test(tcase, replica_that_stays_slow_is_left_out_until_it_is_quick);
	tcase_add_test(tcase, second_replica_that_lags_gets_a_patience_of_its_own);
	tcase_add_test(tcase, departure_dates_from_the_last_confirmation_and_ends_with_the_master);
	tcase_add_loop_test(tcase, only_a_replica_that_was_in_step_departs, 0,
			    ARRAY_SIZE(departures));
	tcase_add_test(tcase, replica_that_comes_and_goes_between_two_censuses_has_departed);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
