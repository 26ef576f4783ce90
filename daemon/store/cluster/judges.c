/* SPDX-License-Identifier: MIT */
/*
 * Asks a cluster's masters whether they vouch for one of them; see redis/replica_rule.h. The map
 * omits a failing replica only after the node timeout. But each master loses its connection to a
 * stopped replica at once, and shows that in CLUSTER NODES.
 *
 * All masters that a verdict needs are asked at the same time. Each gets a connection for that,
 * since a WAIT may block its links. The connection is closed when the questions have stopped.
 */
#include "config.h"

#include "store/cluster/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/message.h"

enum {
	N_SPARE_JUDGES = 1,	 /* asked in addition, in case one does not vouch */
	JUDGE_LATE_MS = 200,	 /* after this time, another master is asked too */
	JUDGE_PAUSE_MS = 1000,	 /* before a master that has not vouched is asked again */
	JUDGE_UNUSED_MS = 10000, /* after this time, the connection is closed */
};

struct judge {
	struct conn conn;
	struct node *node;
	bool is_asked;	   /* and has not answered yet */
	int64_t asked_us;  /* when it was asked last */
	int64_t viewed_us; /* when the question was asked that it has answered last; 0: none */
	char *view;	   /* that answer; owned; NULL: the node does not allow CLUSTER NODES */
};

/* ------------------------------------------------------------------ one master's view */

/*
 * A line is "id address flags master ping-sent pong-received epoch link-state slots...". A silent
 * or loading node is "connected" too, but has an unanswered ping.
 */
bool cluster_view_vouches(const char *view, const char *master_id, unsigned *n_alive)
{
	bool is_well = false;

	*n_alive = 0;
	for (const char *at = view; *at; at += strspn(at, "\r\n")) {
		char line[1024], id[41], flags[64], master[41], ping[24], link[16], slots[2] = "";
		const size_t len = strcspn(at, "\r\n");

		snprintf(line, sizeof(line), "%.*s", (int)min_i64(len, sizeof(line)), at);
		at += len;
		if (sscanf(line, "%40s %*s %63s %40s %23s %*s %*s %15s %1s", id, flags, master,
			   ping, link, slots) < 5)
			continue;
		if (strcmp(link, "connected") != 0 || strcmp(ping, "0") != 0)
			continue;
		/* A master whose replica has taken over is still a master, but without slots. */
		if (strcmp(id, master_id) == 0)
			is_well = strstr(flags, "master") && !strstr(flags, ",fail") && *slots;
		*n_alive += strcmp(master, master_id) == 0;
	}
	return is_well;
}

/* ------------------------------------------------------------------ the connection */

static struct judge *judge_of(struct conn *conn)
{
	return container_of(conn, struct judge, conn);
}

static void judge_opened(struct conn *conn)
{
	resp_command(&conn->out, "CLUSTER NODES", 0);
}

static void judge_closed(struct conn *conn, const char *why)
{
	struct judge *judge = judge_of(conn);

	(void)why;
	judge->is_asked = false;
}

static void judge_keep_view(struct judge *judge, const char *view)
{
	struct cluster *cluster = judge->node->cluster;

	free(judge->view);
	judge->view = view ? xstrdup(view) : NULL;
	judge->viewed_us = judge->asked_us;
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

/* The answer is overdue, or the connection is no longer used. */
static void judge_woken(struct conn *conn)
{
	struct judge *judge = judge_of(conn);

	conn_close(conn);
	judge->is_asked = false;
	judge->viewed_us = 0;
	free(judge->view);
	judge->view = NULL;
}

static bool judge_gives_up(struct conn *conn)
{
	(void)conn;
	return true;
}

static const struct conn_class judge_class = {
	.opened = judge_opened,
	.reply = judge_reply,
	.closed = judge_closed,
	.woken = judge_woken,
	.gives_up = judge_gives_up,
};

static void node_ask(struct node *node)
{
	struct cluster *cluster = node->cluster;
	const int64_t timeout_ms = cluster->settings.connect_timeout_ms;
	const struct conn_address address = {
		.host = node->host,
		.port = node->port,
		.tls = cluster->tls,
	};
	struct judge *judge = node->judge;

	if (!judge) {
		judge = node->judge = xcalloc(1, sizeof(*judge));
		judge->node = node;
		conn_init(&judge->conn, cluster->env, &cluster->setup.login, &judge_class);
	}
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

void judge_free(struct judge *judge)
{
	if (!judge)
		return;
	conn_deinit(&judge->conn);
	free(judge->view);
	free(judge);
}

/* ------------------------------------------------------------------ the verdict */

static bool node_can_judge(const struct node *other, const struct node *node)
{
	return other != node && other->n_hash_slots > 0;
}

/* @judge: may be NULL. @n_alive: out; the node's replicas that the judge reaches */
static bool judge_vouches(const struct judge *judge, const struct node *node, int64_t since_us,
			  unsigned *n_alive)
{
	if (!judge || !judge->viewed_us || judge->viewed_us < since_us)
		return false;
	if (judge->view)
		return cluster_view_vouches(judge->view, node->id, n_alive);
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
	unsigned n_alive;

	if (store_is_down(other->store))
		return false;
	if (!judge)
		return true;
	if (judge->is_asked || judge_vouches(judge, node, since_us, &n_alive))
		return false;
	return judge->asked_us < since_us ||
	       cluster_now_us(node->cluster) - judge->asked_us >= JUDGE_PAUSE_MS * MS_US;
}

/* Asks up to @n further masters about @node. */
static void cluster_ask_about(struct node *node, int64_t since_us, int64_t n)
{
	struct node *other;

	LIST_FOREACH (other, &node->cluster->nodes, entry) {
		if (n <= 0)
			return;
		if (node_can_judge(other, node) && node_is_worth_asking(other, node, since_us)) {
			node_ask(other);
			n--;
		}
	}
}

static bool cluster_vouch(void *arg, int64_t since_us, unsigned n_listed, unsigned *n_alive)
{
	struct node *node = arg, *other;
	const int64_t now_us = cluster_now_us(node->cluster);
	int64_t n_others = 0, n_for = 0, n_awaited = 0, n_missing;
	unsigned n_most = 0;

	if (node->n_hash_slots == 0)
		return false;
	LIST_FOREACH (other, &node->cluster->nodes, entry) {
		unsigned n;

		if (!node_can_judge(other, node))
			continue;
		n_others++;
		if (judge_vouches(other->judge, node, since_us, &n)) {
			n_most = (unsigned)max_i64(n_most, n);
			n_for++;
		} else {
			n_awaited += judge_is_awaited(other->judge, now_us);
		}
	}
	/* Half of the masters, with this one, are enough: the rest cannot promote a replica. */
	n_missing = n_others / 2 - n_for;
	if (n_missing > 0) {
		cluster_ask_about(node, since_us, n_missing + N_SPARE_JUDGES - n_awaited);
		return false;
	}
	*n_alive = node->cluster->refuses_views ? (unsigned)max_i64(n_most, n_listed) : n_most;
	return true;
}

static unsigned node_n_replicas(void *arg)
{
	const struct node *node = arg;

	return node->n_replicas;
}

struct judges node_judges(struct node *node)
{
	return (struct judges){.n_known = node_n_replicas, .vouch = cluster_vouch, .arg = node};
}
