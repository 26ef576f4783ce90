/* SPDX-License-Identifier: MIT */
/*
 * Ops for hash slots that move from one node to another.
 *
 * A node may answer that another one has the key (MOVED, ASK), or that the client should try again
 * (TRYAGAIN). Then the hash slot is closed: that op and all later ones for the hash slot are
 * parked. Once no node has an unanswered op for the hash slot, they are sent on in their order;
 * when all of them are answered the hash slot is open again. So the ops for a key keep their order,
 * whichever node carries them out.
 */
#include "config.h"

#include "store/cluster/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/message.h"

/* ------------------------------------------------------------------ hash slots */

static struct redirect *hash_slot_redirect(struct hash_slot *hash_slot)
{
	if (!hash_slot->redirect) {
		hash_slot->redirect = xcalloc(1, sizeof(*hash_slot->redirect));
		hash_slot->redirect->hash_slot = hash_slot;
		TAILQ_INIT(&hash_slot->redirect->parked);
	}
	return hash_slot->redirect;
}

struct redirect *hash_slot_close(struct cluster *cluster, struct hash_slot *hash_slot)
{
	struct redirect *redirect = hash_slot_redirect(hash_slot);

	if (!redirect->closed) {
		redirect->closed = true;
		redirect->n_tries = 0;
		redirect->not_before_us = 0;
		TAILQ_INSERT_TAIL(&cluster->closed, redirect, entry);
	}
	return redirect;
}

static void hash_slot_drop_redirect(struct hash_slot *hash_slot)
{
	struct redirect *redirect = hash_slot->redirect;

	if (redirect && !redirect->closed && !redirect->in_doubt) {
		free(redirect);
		hash_slot->redirect = NULL;
	}
}

void hash_slot_assign(struct cluster *cluster, struct hash_slot *hash_slot, struct node *node)
{
	if (hash_slot->node == node)
		return;
	if (hash_slot->node) {
		hash_slot->node->n_hash_slots--;
		hash_slot->node->idle_since_us = cluster_now_us(cluster);
		cluster->changed = true;
	}
	if (node)
		node->n_hash_slots++;
	hash_slot->node = node;
	cluster->watches_may_move = true;
	cluster->sweep = true;
	/* Park new ops until the old node has answered its ops, so that their order is kept. */
	if (hash_slot->n_ops > 0)
		hash_slot_close(cluster, hash_slot);
}

void hash_slot_doubt(struct cluster *cluster, struct hash_slot *hash_slot, struct node *node)
{
	struct redirect *redirect = hash_slot_redirect(hash_slot);

	redirect->unsettled = redirect->in_doubt && redirect->unsettled != node ? NULL : node;
	if (cluster->ending)
		redirect->unsettled = NULL;
	redirect->in_doubt = true;
	redirect->doubt_over_us = cluster_now_us(cluster) + STORE_UNSETTLED_US;
}

/*
 * Return: whether no lost command for the hash slot can still be carried out. Commands that @node
 * has lost are ignored here, since the links of @node check them. Commands that another node has
 * lost count until the links of that node rule them out, or for STORE_UNSETTLED_US. They count even
 * if the hash slot has left that node, since the hash slot may move back.
 */
bool hash_slot_is_settled(struct cluster *cluster, struct hash_slot *hash_slot,
			  const struct node *node)
{
	struct redirect *redirect = hash_slot->redirect;

	if (cluster->unsettled_us && cluster_now_us(cluster) < cluster->unsettled_us)
		return false;
	if (!redirect || !redirect->in_doubt)
		return true;
	if (redirect->doubt_over_us <= cluster_now_us(cluster) ||
	    (redirect->unsettled && redis_is_settled(redirect->unsettled->store))) {
		redirect->in_doubt = false;
		hash_slot_drop_redirect(hash_slot);
		return true;
	}
	return node && redirect->unsettled == node;
}

/* ------------------------------------------------------------------ parking */

void redirect_note_ask(struct redirect *redirect, struct node *source, struct node *target)
{
	struct store_op *op;

	if (redirect->source == source && redirect->target == target)
		return;
	redirect->source = source;
	redirect->target = target;
	/* An ASK from an earlier move does not show that an op's keys have left this source. */
	TAILQ_FOREACH (op, &redirect->parked, entry) {
		if (op->link.how == LINK_ASKING)
			op->link.how = LINK_PLAINLY;
	}
}

/* Parks the op ahead of the ops that were never sent, since it was submitted earlier. */
void redirect_park_returned(struct redirect *redirect, struct store_op *op)
{
	struct store_op *next;

	op->link.returned = true;
	op->link.again = false;
	TAILQ_FOREACH (next, &redirect->parked, entry) {
		if (!next->link.returned) {
			TAILQ_INSERT_BEFORE(next, op, entry);
			return;
		}
	}
	TAILQ_INSERT_TAIL(&redirect->parked, op, entry);
}

/* Refuses an op that no node has carried out. */
static void cluster_refuse(struct cluster *cluster, struct store_op *op, const char *why,
			   bool lasting)
{
	char text[LINK_TEXT_SIZE];
	struct hash_slot *hash_slot = cluster_hash_slot_of_op(cluster, op);

	message_format(text, sizeof(text), "%s: %s", cluster->store.name, why);
	link_fail_op(op, STORE_REFUSED, lasting, text);
	op->settled = hash_slot_is_settled(cluster, hash_slot, NULL);
	op->done(op);
}

void redirect_refuse_all(struct cluster *cluster, struct redirect *redirect, const char *why,
			 bool lasting)
{
	struct link_ops now = TAILQ_HEAD_INITIALIZER(now);
	struct store_op *op;

	TAILQ_CONCAT(&now, &redirect->parked, entry);
	while ((op = TAILQ_FIRST(&now))) {
		TAILQ_REMOVE(&now, op, entry);
		cluster_refuse(cluster, op, why, lasting);
	}
}

/*
 * Refuses parked ops that have too little time left for a node's answer, since a timeout would
 * close the connection to the node. The ops are in the order of their deadlines.
 */
static bool redirect_refuse_late(struct cluster *cluster, struct redirect *redirect)
{
	int64_t enough_us = cluster->settings.command_timeout_ms * 1000 / 4;
	struct store_op *op;
	bool any = false;
	char why[LINK_TEXT_SIZE];

	while ((op = TAILQ_FIRST(&redirect->parked)) &&
	       op->deadline_us - enough_us <= cluster_now_us(cluster)) {
		TAILQ_REMOVE(&redirect->parked, op, entry);
		cluster->front->stats.timeouts++;
		if (*redirect->why)
			snprintf(why, sizeof(why), "%s", redirect->why);
		else if (*cluster->failure)
			snprintf(why, sizeof(why), "%s", cluster->failure);
		else
			snprintf(why, sizeof(why),
				 "timed out waiting for the node that serves hash slot %u",
				 (unsigned)(redirect->hash_slot - cluster->hash_slots));
		cluster_refuse(cluster, op, why, false);
		any = true;
	}
	return any;
}

/*
 * Return: the node to which an op with this `how` is sent, or NULL if that is not known.
 * LINK_LOCATING goes to the node that answered ASK, since only that node knows which keys have
 * moved away.
 */
static struct node *redirect_node(const struct redirect *redirect, enum link_how how)
{
	switch (how) {
	case LINK_ASKING:
		return redirect->target;
	case LINK_LOCATING:
		return redirect->source;
	default:
		return redirect->hash_slot->node;
	}
}

/*
 * Sends the first parked op, and those directly behind it with the same link.how. Clears `returned`
 * of the ops that stay, so that an op that the node sends back is put before them.
 */
static void redirect_send(struct redirect *redirect)
{
	struct hash_slot *hash_slot = redirect->hash_slot;
	struct store_op *op = TAILQ_FIRST(&redirect->parked);
	enum link_how how = op->link.how;
	struct node *node = redirect_node(redirect, how);

	redirect->n_tries++;
	while ((op = TAILQ_FIRST(&redirect->parked)) && op->link.how == how) {
		TAILQ_REMOVE(&redirect->parked, op, entry);
		hash_slot->n_ops++;
		node->n_ops++;
		redis_submit_again(node->store, op);
	}
	TAILQ_FOREACH (op, &redirect->parked, entry)
		op->link.returned = false;
}

/* Sends parked ops, or reopens the hash slot if none is left. May free the detour. */
static void redirect_continue(struct cluster *cluster, struct redirect *redirect)
{
	struct hash_slot *hash_slot = redirect->hash_slot;
	struct store_op *op = TAILQ_FIRST(&redirect->parked);

	if (hash_slot->n_ops > 0)
		return;
	if (!op) {
		redirect->closed = false;
		redirect->source = redirect->target = NULL;
		redirect->why[0] = '\0';
		TAILQ_REMOVE(&cluster->closed, redirect, entry);
		hash_slot_drop_redirect(hash_slot);
	} else if (redirect->not_before_us <= cluster_now_us(cluster)) {
		/* If the node that ASK named was closed meanwhile, use the hash slot's own node. */
		if (!redirect_node(redirect, op->link.how))
			op->link.how = LINK_PLAINLY;
		if (redirect_node(redirect, op->link.how))
			redirect_send(redirect);
	}
}

bool cluster_continue(struct cluster *cluster)
{
	struct redirect *redirect, *next;
	bool any = false;

	for (redirect = TAILQ_FIRST(&cluster->closed); redirect; redirect = next) {
		/* done() may append detours to this list, but it never frees one. */
		any = redirect_refuse_late(cluster, redirect) || any;
		next = TAILQ_NEXT(redirect, entry);
		redirect_continue(cluster, redirect);
	}
	return any;
}

void redirect_refuse_overtaken(struct cluster *cluster, struct redirect *redirect,
			       const struct store_key *key)
{
	struct store_op *op, *next;

	for (op = TAILQ_FIRST(&redirect->parked); op && op->link.returned; op = next) {
		next = TAILQ_NEXT(op, entry);
		if (strcmp(op->key->stem, key->stem) != 0) /* all keys of a mutex have one stem */
			continue;
		TAILQ_REMOVE(&redirect->parked, op, entry);
		cluster_refuse(cluster, op, "command out of order after a hash slot migration",
			       false);
		next = TAILQ_FIRST(&redirect->parked);
	}
}
