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

#include "store/cluster_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ------------------------------------------------------------------ hash slots */

static struct detour *hash_slot_detour(struct hash_slot *hash_slot)
{
	if (!hash_slot->detour) {
		hash_slot->detour = xcalloc(1, sizeof(*hash_slot->detour));
		hash_slot->detour->hash_slot = hash_slot;
		TAILQ_INIT(&hash_slot->detour->parked);
	}
	return hash_slot->detour;
}

struct detour *hash_slot_close(struct cluster *cluster, struct hash_slot *hash_slot)
{
	struct detour *detour = hash_slot_detour(hash_slot);

	if (!detour->closed) {
		detour->closed = true;
		detour->n_tries = 0;
		detour->not_before_us = 0;
		TAILQ_INSERT_TAIL(&cluster->closed, detour, entry);
	}
	return detour;
}

static void hash_slot_drop_detour(struct hash_slot *hash_slot)
{
	struct detour *detour = hash_slot->detour;

	if (detour && !detour->closed && !detour->in_doubt) {
		free(detour);
		hash_slot->detour = NULL;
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
	cluster->watches_are_strays = true;
	cluster->sweep = true;
	/* Park new ops until the old node has answered its ops, so that their order is kept. */
	if (hash_slot->n_ops > 0)
		hash_slot_close(cluster, hash_slot);
}

void hash_slot_doubt(struct cluster *cluster, struct hash_slot *hash_slot, struct node *node)
{
	struct detour *detour = hash_slot_detour(hash_slot);

	detour->unsettled = detour->in_doubt && detour->unsettled != node ? NULL : node;
	if (cluster->ending)
		detour->unsettled = NULL;
	detour->in_doubt = true;
	detour->doubt_over_us = cluster_now_us(cluster) + STORE_UNSETTLED_US;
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
	struct detour *detour = hash_slot->detour;

	if (!detour || !detour->in_doubt)
		return true;
	if (detour->doubt_over_us <= cluster_now_us(cluster) ||
	    (detour->unsettled && redis_is_settled(detour->unsettled->store))) {
		detour->in_doubt = false;
		hash_slot_drop_detour(hash_slot);
		return true;
	}
	return node && detour->unsettled == node;
}

/* ------------------------------------------------------------------ parking */

/* Parks the op ahead of the ops that were never sent, since it was submitted earlier. */
void detour_park_returned(struct detour *detour, struct store_op *op)
{
	struct store_op *next;

	op->link.returned = true;
	op->link.again = false;
	TAILQ_FOREACH (next, &detour->parked, entry) {
		if (!next->link.returned) {
			TAILQ_INSERT_BEFORE(next, op, entry);
			return;
		}
	}
	TAILQ_INSERT_TAIL(&detour->parked, op, entry);
}

/* Refuses an op that no node has carried out. */
static void cluster_refuse(struct cluster *cluster, struct store_op *op, const char *why,
			   bool lasting)
{
	char text[LINK_TEXT_SIZE];
	struct hash_slot *hash_slot = cluster_hash_slot(cluster, op->key);

	snprintf(text, sizeof(text), "%.*s: %s", NAME_SHOWN, cluster->store.name, why);
	link_fail_op(op, STORE_REFUSED, lasting, text);
	op->settled = hash_slot_is_settled(cluster, hash_slot, NULL);
	op->done(op);
}

void detour_refuse_all(struct cluster *cluster, struct detour *detour, const char *why,
		       bool lasting)
{
	struct link_ops now = TAILQ_HEAD_INITIALIZER(now);
	struct store_op *op;

	TAILQ_CONCAT(&now, &detour->parked, entry);
	while ((op = TAILQ_FIRST(&now))) {
		TAILQ_REMOVE(&now, op, entry);
		cluster_refuse(cluster, op, why, lasting);
	}
}

/*
 * Refuses parked ops that have too little time left for a node's answer, since a timeout would
 * close the connection to the node. The ops are in the order of their deadlines.
 */
static bool detour_refuse_late(struct cluster *cluster, struct detour *detour)
{
	int64_t enough_us = cluster->settings.command_timeout_ms * 1000 / 4;
	struct store_op *op;
	bool any = false;
	char why[LINK_TEXT_SIZE];

	while ((op = TAILQ_FIRST(&detour->parked)) &&
	       op->deadline_us - enough_us <= cluster_now_us(cluster)) {
		TAILQ_REMOVE(&detour->parked, op, entry);
		cluster->store.stats.timeouts++;
		if (*detour->why)
			snprintf(why, sizeof(why), "%s", detour->why);
		else if (*cluster->failure)
			snprintf(why, sizeof(why), "%s", cluster->failure);
		else
			snprintf(why, sizeof(why),
				 "the node of hash slot %u does not answer in time",
				 (unsigned)(detour->hash_slot - cluster->hash_slots));
		cluster_refuse(cluster, op, why, false);
		any = true;
	}
	return any;
}

/*
 * Return: the node to which an op with this `how` is sent; NULL: not known. LINK_LOCATING goes to
 * the node that answered ASK, since only that node knows which keys have moved away.
 */
static struct node *detour_node(const struct detour *detour, enum link_how how)
{
	switch (how) {
	case LINK_ASKING:
		return detour->target;
	case LINK_LOCATING:
		return detour->source;
	default:
		return detour->hash_slot->node;
	}
}

/*
 * Sends the first parked op, and those directly behind it with the same link.how. Clears `returned`
 * of the ops that stay, so that an op that the node sends back is put before them.
 */
static void detour_send(struct detour *detour)
{
	struct hash_slot *hash_slot = detour->hash_slot;
	struct store_op *op = TAILQ_FIRST(&detour->parked);
	enum link_how how = op->link.how;
	struct node *node = detour_node(detour, how);

	detour->n_tries++;
	while ((op = TAILQ_FIRST(&detour->parked)) && op->link.how == how) {
		TAILQ_REMOVE(&detour->parked, op, entry);
		hash_slot->n_ops++;
		node->n_ops++;
		redis_submit_again(node->store, op);
	}
	TAILQ_FOREACH (op, &detour->parked, entry)
		op->link.returned = false;
}

/* Sends parked ops, or reopens the hash slot if none is left. May free the detour. */
static void detour_go_on(struct cluster *cluster, struct detour *detour)
{
	struct hash_slot *hash_slot = detour->hash_slot;
	struct store_op *op = TAILQ_FIRST(&detour->parked);

	if (hash_slot->n_ops > 0)
		return;
	if (!op) {
		detour->closed = false;
		detour->source = detour->target = NULL;
		detour->why[0] = '\0';
		TAILQ_REMOVE(&cluster->closed, detour, entry);
		hash_slot_drop_detour(hash_slot);
	} else if (detour->not_before_us <= cluster_now_us(cluster)) {
		/* If the node that ASK named was closed meanwhile, use the hash slot's own node. */
		if (!detour_node(detour, op->link.how))
			op->link.how = LINK_PLAINLY;
		if (detour_node(detour, op->link.how))
			detour_send(detour);
	}
}

bool cluster_go_on(struct cluster *cluster)
{
	struct detour *detour, *next;
	bool any = false;

	for (detour = TAILQ_FIRST(&cluster->closed); detour; detour = next) {
		/* done() may append detours to this list, but it never frees one. */
		any = detour_refuse_late(cluster, detour) || any;
		next = TAILQ_NEXT(detour, entry);
		detour_go_on(cluster, detour);
	}
	return any;
}

void detour_refuse_overtaken(struct cluster *cluster, struct detour *detour,
			     const struct store_key *key)
{
	struct store_op *op, *next;

	for (op = TAILQ_FIRST(&detour->parked); op && op->link.returned; op = next) {
		next = TAILQ_NEXT(op, entry);
		if (strcmp(op->key->stem, key->stem) != 0) /* all keys of a mutex have one stem */
			continue;
		TAILQ_REMOVE(&detour->parked, op, entry);
		cluster_refuse(cluster, op, "its hash slot moved, and another command was faster",
			       false);
		next = TAILQ_FIRST(&detour->parked);
	}
}
