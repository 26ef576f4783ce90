/* SPDX-License-Identifier: MIT */
/*
 * Asks a cluster's masters whether they vouch for one of them; see redis/replicas/replica_rule.h.
 * The map omits a failing replica only after the node timeout. But each master loses its connection
 * to a stopped replica at once, and shows that in CLUSTER NODES.
 *
 * All masters that a verdict needs are asked at the same time. Each gets a connection for that,
 * since a WAIT may block its links. The connection is closed when the questions have stopped.
 *
 * Unlike a sentinel, a master does not know whether another one's replica has its link. So while a
 * master lists fewer replicas than the map, these are asked themselves, by connections of the same
 * kind.
 */
#include "config.h"

#include "store/cluster/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/message.h"

constexpr int PING_OVERDUE_MS = 1000;
constexpr int JUDGE_LATE_MS = 200;     /* after this time, another master is asked too */
constexpr int JUDGE_PAUSE_MS = 1000;   /* before a master that has not vouched is asked again */
constexpr int JUDGE_UNUSED_MS = 10000; /* after this time, the connection is closed */

struct judge {
	struct conn conn;
	struct node *node;
	bool is_replica;   /* of the node; it is asked for INFO instead of CLUSTER NODES */
	bool is_asked;	   /* and has not answered yet */
	int64_t asked_us;  /* when it was asked last */
	int64_t viewed_us; /* when the question was asked that it has answered last; 0: none */
	char *view;	   /* that answer; owned; NULL: the node refuses the command */
};

struct node_replica {
	struct named_server server;
	struct judge *judge; /* owned; NULL: the replica was never asked */
};

/* ------------------------------------------------------------------ one master's view */

/* A line of CLUSTER NODES: "id address flags master ping-sent pong-received epoch link slots..." */
struct view_line {
	char id[SERVER_ID_SIZE], flags[64], master_id[SERVER_ID_SIZE];
	char address[1024]; /* as "10.0.0.2:6379@16379,name" */
	int64_t ping_ms,
		pong_ms; /* by the judge's clock; ping_ms is 0 unless a ping is unanswered */
	bool is_connected, has_slots;
};

/* Reads the next valid line, and moves @at behind it. Return: false at the end of the view. */
static bool view_next_line(const char **at, struct view_line *line)
{
	while (*(*at += strspn(*at, "\r\n"))) {
		char text[1024], ping[19], pong[19], link[16], slots[2] = "";
		const size_t len = strcspn(*at, "\r\n");

		snprintf(text, sizeof(text), "%.*s", (int)min_i64(len, sizeof(text)), *at);
		*at += len;
		if (sscanf(text, "%40s %1023s %63s %40s %18s %18s %*s %15s %1s", line->id,
			   line->address, line->flags, line->master_id, ping, pong, link,
			   slots) < 7)
			continue;
		line->ping_ms = strtoll(ping, NULL, 10);
		line->pong_ms = strtoll(pong, NULL, 10);
		line->is_connected = strcmp(link, "connected") == 0;
		line->has_slots = *slots;
		return true;
	}
	return false;
}

/* Return: the hash that the census has for the same host and port; 0: there is no port. */
static uint64_t view_hash_address(const char *address)
{
	const char *colon = memrchr(address, ':', strcspn(address, "@"));

	if (!colon)
		return 0;
	return census_hash_address(address, colon - address, strtoll(colon + 1, NULL, 10));
}

/* Return: the latest time in a view. It is close to the present, since a node pings every second.
 */
static int64_t view_latest_ms(const char *view)
{
	struct view_line line;
	int64_t latest_ms = 0;

	while (view_next_line(&view, &line))
		latest_ms = max_i64(latest_ms, max_i64(line.ping_ms, line.pong_ms));
	return latest_ms;
}

/*
 * No node pings itself. A view that says so, as in Kvrocks, is of nodes that don't gossip. They
 * know only what a controller has told them, so those on the old side of a split still vouch.
 */
static bool view_lacks_gossip(const char *view)
{
	struct view_line line;

	while (view_next_line(&view, &line))
		if (strstr(line.flags, "myself"))
			return line.ping_ms != 0;
	return false;
}

/*
 * A silent or loading node is "connected" too, but has an unanswered ping. While a ping may only be
 * on its way, the safe guess is that the master is silent, and that the replica is alive.
 */
bool cluster_view_vouches(const char *view, const char *master_id,
			  const struct replica_counts *listed, unsigned *n_alive)
{
	const bool lacks_gossip = view_lacks_gossip(view);
	const int64_t overdue_ms = view_latest_ms(view) - PING_OVERDUE_MS;
	struct view_line line;
	struct replica_set reached = {0};
	bool is_well = false;

	*n_alive = 0;
	while (view_next_line(&view, &line)) {
		if (!line.is_connected)
			continue;
		/* A master whose replica has taken over is still a master, but without slots. */
		if (strcmp(line.id, master_id) == 0)
			is_well = (line.ping_ms == 0 || lacks_gossip) && line.has_slots &&
				  strstr(line.flags, "master") && !strstr(line.flags, ",fail");
		if (strcmp(line.master_id, master_id) == 0 &&
		    (line.ping_ms == 0 || line.ping_ms > overdue_ms)) {
			++*n_alive;
			replica_set_add(&reached, view_hash_address(line.address));
		}
	}
	*n_alive = (unsigned)max_i64(*n_alive, replica_counts_cover(listed, &reached));
	if (lacks_gossip)
		*n_alive = listed->n_listed;
	return is_well;
}

/* ------------------------------------------------------------------ the connection */

static struct judge *judge_of(struct conn *conn)
{
	return container_of(conn, struct judge, conn);
}

static void judge_opened(struct conn *conn)
{
	const char *command = judge_of(conn)->is_replica ? "INFO replication" : "CLUSTER NODES";

	resp_command(&conn->out, command, 0);
}

static void judge_closed(struct conn *conn, const char *)
{
	struct judge *judge = judge_of(conn);

	judge->is_asked = false;
}

static void judge_keep_view(struct judge *judge, const char *view)
{
	struct cluster *cluster = judge->node->cluster;

	free(judge->view);
	judge->view = view ? xstrdup(view) : NULL;
	judge->viewed_us = judge->asked_us;
	if (judge->is_replica)
		return;
	if (!view && !cluster->refuses_views)
		store_log(&cluster->store, LOG_LEVEL_WARNING, WARNING_NO_VIEWS);
	cluster->refuses_views = !view;
	if (!view)
		cluster_refresh(cluster); /* then only the map tells that a replica has failed */
}

static void judge_reply(struct conn *conn, const redisReply *reply)
{
	struct judge *judge = judge_of(conn);

	if (!judge->is_asked) {
		conn_close(conn);
		return;
	}
	judge->is_asked = false;
	if (reply->type == REDIS_REPLY_STRING)
		judge_keep_view(judge, reply->str);
	else if (reply->type == REDIS_REPLY_ERROR && server_error_is_lasting(conn->error.raw))
		judge_keep_view(judge, NULL);
	if (!conn->established)
		conn_established(conn);
	conn_wake_in(conn, JUDGE_UNUSED_MS);
}

/* The answer is overdue, or the connection is no longer of use. */
static void judge_woken(struct conn *conn)
{
	struct judge *judge = judge_of(conn);

	conn_close(conn);
	judge->is_asked = false;
	judge->viewed_us = 0;
	free(judge->view);
	judge->view = NULL;
}

static bool judge_gives_up(struct conn *)
{
	return true;
}

static const struct conn_class judge_class = {
	.opened = judge_opened,
	.reply = judge_reply,
	.closed = judge_closed,
	.woken = judge_woken,
	.gives_up = judge_gives_up,
};

static struct judge *judge_new(struct node *node, bool is_replica)
{
	struct judge *judge = xcalloc(1, sizeof(*judge));

	judge->node = node;
	judge->is_replica = is_replica;
	conn_init(&judge->conn, node->cluster->env, &node->cluster->setup.login, &judge_class);
	return judge;
}

/* @host: borrowed while the connection is open */
static void judge_ask(struct judge *judge, const char *host, int port)
{
	struct cluster *cluster = judge->node->cluster;
	const int64_t timeout_ms = cluster->settings.connect_timeout_ms;
	const struct conn_address address = {.host = host, .port = port, .tls = cluster->tls};

	judge->is_asked = true;
	judge->asked_us = cluster_now_us(cluster);
	if (!judge->conn.established) {
		conn_open(&judge->conn, &address, timeout_ms);
		return;
	}
	conn_wake_in(&judge->conn, timeout_ms);
	judge_opened(&judge->conn);
	conn_flush_later(&judge->conn);
}

static void judge_free(struct judge *judge)
{
	if (!judge)
		return;
	conn_deinit(&judge->conn);
	free(judge->view);
	free(judge);
}

void node_free_judges(struct node *node)
{
	judge_free(node->judge);
	for (unsigned i = 0; i < ASKED_REPLICAS_MAX && node->replicas[i]; i++) {
		judge_free(node->replicas[i]->judge);
		free(node->replicas[i]);
	}
}

/* ------------------------------------------------------------------ replicas without a link */

void node_name_replica(struct node *node, unsigned i, const struct named_server *server)
{
	struct node_replica *replica = node->replicas[i];

	if (!replica)
		replica = node->replicas[i] = xcalloc(1, sizeof(*replica));
	if (replica->judge && !named_server_equals(&replica->server, server))
		judge_woken(&replica->judge->conn);
	replica->server = *server;
}

bool cluster_info_shows_no_link(const char *info)
{
	static const char key[] = "master_link_down_since_seconds:";
	const char *at = strstr(info, key);
	const long long seconds = at ? strtoll(at + strlen(key), NULL, 10) : 0;

	return seconds == -1 /* it never had a link */ || seconds >= REPLICA_PATIENCE_S;
}

/* Return: how many replicas have lately said that they have no link. Asks the others. */
static unsigned node_count_unlinked(struct node *node, int64_t since_us)
{
	const int64_t lately_us = since_us - JUDGE_PAUSE_MS * MS_US;
	unsigned n = 0;

	for (unsigned i = 0; i < node->n_replicas && i < ASKED_REPLICAS_MAX; i++) {
		struct node_replica *replica = node->replicas[i];
		struct judge *judge;

		if (!replica->server.port)
			continue;
		if (!replica->judge)
			replica->judge = judge_new(node, true);
		judge = replica->judge;
		if (judge->viewed_us >= lately_us)
			n += judge->view && cluster_info_shows_no_link(judge->view);
		else if (!judge->is_asked && judge->asked_us < lately_us)
			judge_ask(judge, replica->server.host, replica->server.port);
	}
	return n;
}

/* ------------------------------------------------------------------ the verdict */

static bool node_can_judge(const struct node *other, const struct node *node)
{
	return other != node && other->n_hash_slots > 0;
}

/* @judge: may be NULL. @n_alive: out; the node's replicas that the judge reaches */
static bool judge_vouches(const struct judge *judge, const struct node *node, int64_t since_us,
			  const struct replica_counts *listed, unsigned *n_alive)
{
	if (!judge || !judge->viewed_us || judge->viewed_us < since_us)
		return false;
	if (judge->view)
		return cluster_view_vouches(judge->view, node->id, listed, n_alive);
	/* The refusal still shows that the daemon is not cut off from that master. */
	*n_alive = node->n_replicas;
	return true;
}

static bool judge_is_awaited(const struct judge *judge, int64_t now_us)
{
	return judge && judge->is_asked && now_us - judge->asked_us < JUDGE_LATE_MS * MS_US;
}

static bool node_is_worth_asking(const struct node *other, const struct node *node,
				 int64_t since_us)
{
	const struct judge *judge = other->judge;
	const struct replica_counts none = {0};
	unsigned n_alive;

	if (store_is_down(other->store))
		return false;
	if (!judge)
		return true;
	if (judge->is_asked || judge_vouches(judge, node, since_us, &none, &n_alive))
		return false;
	return judge->asked_us < since_us ||
	       cluster_now_us(node->cluster) - judge->asked_us >= JUDGE_PAUSE_MS * MS_US;
}

/* Asks up to @n further masters about @node. Return: how many were asked. */
static unsigned cluster_ask_about(struct node *node, int64_t since_us, int64_t n)
{
	struct node *other;
	unsigned n_asked = 0;

	LIST_FOREACH (other, &node->cluster->nodes, entry) {
		if (n_asked >= n)
			break;
		if (!node_can_judge(other, node) || !node_is_worth_asking(other, node, since_us))
			continue;
		if (!other->judge)
			other->judge = judge_new(other, false);
		judge_ask(other->judge, other->host, other->port);
		n_asked++;
	}
	return n_asked;
}

/*
 * A master tries to reconnect to a dead node ten times a second, and shows it as connected during
 * each try. Among many judges, a few will always do so. Return: how many of those may be ignored.
 */
static unsigned n_outliers(unsigned n_needed)
{
	return n_needed / 4;
}

static int compare_counts(const void *a, const void *b)
{
	const unsigned *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

/* At least @n_needed judges must reach no more replicas than the result. */
unsigned cluster_settle_count(unsigned *counts, unsigned n, unsigned n_needed)
{
	const unsigned n_ignored = (unsigned)min_i64(n - n_needed, n_outliers(n_needed));

	qsort(counts, n, sizeof(*counts), compare_counts);
	return n > 0 ? counts[n - 1 - n_ignored] : 0;
}

static bool cluster_vouch(void *arg, int64_t since_us, const struct replica_counts *listed,
			  unsigned *n_alive)
{
	const unsigned n_listed = listed->n_listed, n_unexcused = n_listed - listed->n_excused;
	struct node *node = arg, *other;
	const int64_t now_us = cluster_now_us(node->cluster);
	unsigned counts[NODES_MAX], n_others = 0, n_for = 0, n_awaited = 0, n_needed, n_unlinked;

	if (node->n_hash_slots == 0)
		return false;
	n_unlinked = n_listed < node->n_replicas ? node_count_unlinked(node, since_us) : 0;
	LIST_FOREACH (other, &node->cluster->nodes, entry) {
		if (!node_can_judge(other, node))
			continue;
		n_others++;
		if (judge_vouches(other->judge, node, since_us, listed, &counts[n_for]))
			n_for++;
		else
			n_awaited += judge_is_awaited(other->judge, now_us);
	}
	/* Half of the masters, with this one, are enough: the rest cannot promote a replica. */
	n_needed = n_others / 2;
	if (n_for < n_needed) {
		/* One more is asked, in case one does not vouch. */
		const int64_t n_wanted = n_needed + n_outliers(n_needed) + 1;

		n_awaited += cluster_ask_about(node, since_us, n_wanted - n_for - n_awaited);
		node->lacks_votes |= n_for + n_awaited < n_needed;
		return false;
	}
	node->lacks_votes = false;
	if (n_awaited > 0 && n_for < n_needed + n_outliers(n_needed))
		return false;
	*n_alive = cluster_settle_count(counts, n_for, n_needed);
	/* The master may list a replica that the map still lacks. */
	if (n_unlinked > 0)
		*n_alive = (unsigned)min_i64(*n_alive,
					     max_i64(node->n_replicas - n_unlinked, n_unexcused));
	if (node->cluster->refuses_views)
		*n_alive = (unsigned)max_i64(*n_alive, n_listed);
	return true;
}

static const char *node_objection(void *arg)
{
	const struct node *node = arg;

	return node->lacks_votes ? "too few other masters vouch for the master" : NULL;
}

static unsigned node_n_remembered(void *arg)
{
	const struct node *node = arg;

	return node->n_replicas;
}

static unsigned node_n_known(void *arg, unsigned)
{
	return node_n_remembered(arg);
}

struct judges node_judges(struct node *node)
{
	return (struct judges){
		.n_remembered = node_n_remembered,
		.n_known = node_n_known,
		.vouch = cluster_vouch,
		.objection = node_objection,
		.arg = node,
	};
}
