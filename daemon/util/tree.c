/* SPDX-License-Identifier: MIT */
/* A weight-balanced binary tree. */
#include "config.h"

#include "util/tree.h"

#include <stddef.h>

enum { LEFT, RIGHT };

/*
 * A subtree weighs at most IMBALANCE times as much as its sibling. ROTATE_TWICE chooses between a
 * single and a double rotation. No other pair of integers restores the balance in all cases.
 */
constexpr int IMBALANCE = 3;
constexpr int ROTATE_TWICE = 2;

static unsigned size_of(const struct tree_node *node)
{
	return node ? node->size : 0;
}

static unsigned weight_of(const struct tree_node *node)
{
	return size_of(node) + 1;
}

static void update_size(struct tree_node *node)
{
	node->size = size_of(node->child[LEFT]) + size_of(node->child[RIGHT]) + 1;
}

static void set_child(struct tree_node *node, int side, struct tree_node *child)
{
	node->child[side] = child;
	if (child)
		child->parent = node;
}

/* Makes the parent of `old` point to `node`, which may be NULL. */
static void relink(struct tree *tree, const struct tree_node *old, struct tree_node *node)
{
	struct tree_node *parent = old->parent;

	if (parent)
		parent->child[parent->child[RIGHT] == old] = node;
	else
		tree->root = node;
	if (node)
		node->parent = parent;
}

/* Lifts the child on this side above the node. Return: that child. */
static struct tree_node *rotate(struct tree *tree, struct tree_node *node, int side)
{
	struct tree_node *child = node->child[side];

	relink(tree, node, child);
	set_child(node, side, child->child[!side]);
	set_child(child, !side, node);
	update_size(node);
	update_size(child);
	return child;
}

/* Restores the sizes and the balance from this node up to the root. */
static void rebalance(struct tree *tree, struct tree_node *node)
{
	for (; node; node = node->parent) {
		const int side = size_of(node->child[RIGHT]) > size_of(node->child[LEFT]);
		struct tree_node *heavy = node->child[side];

		update_size(node);
		if (!heavy || weight_of(heavy) <= IMBALANCE * weight_of(node->child[!side]))
			continue;
		if (heavy->child[!side] &&
		    weight_of(heavy->child[!side]) >= ROTATE_TWICE * weight_of(heavy->child[side]))
			rotate(tree, heavy, !side);
		node = rotate(tree, node, side);
	}
}

void tree_insert(struct tree *tree, struct tree_node *node, tree_less_fn *less)
{
	struct tree_node **link = &tree->root, *parent = NULL;

	while (*link) {
		parent = *link;
		link = &parent->child[!less(node, parent)];
	}
	*node = (struct tree_node){.parent = parent, .size = 1};
	*link = node;
	rebalance(tree, parent);
}

/* Removes a node that has at most one child. */
static void splice_out(struct tree *tree, const struct tree_node *node)
{
	relink(tree, node, node->child[node->child[LEFT] ? LEFT : RIGHT]);
	rebalance(tree, node->parent);
}

void tree_remove(struct tree *tree, struct tree_node *node)
{
	struct tree_node *next = node->child[RIGHT];

	if (!next || !node->child[LEFT]) {
		splice_out(tree, node);
		return;
	}
	while (next->child[LEFT])
		next = next->child[LEFT];
	splice_out(tree, next);
	tree_replace(tree, node, next);
}

void tree_replace(struct tree *tree, const struct tree_node *old, struct tree_node *node)
{
	relink(tree, old, node);
	set_child(node, LEFT, old->child[LEFT]);
	set_child(node, RIGHT, old->child[RIGHT]);
	node->size = old->size;
}

struct tree_node *tree_at(const struct tree *tree, unsigned index)
{
	struct tree_node *node = tree->root;

	while (node) {
		const unsigned n_left = size_of(node->child[LEFT]);

		if (index == n_left)
			break;
		node = node->child[index > n_left];
		if (index > n_left)
			index -= n_left + 1;
	}
	return node;
}

unsigned tree_index(const struct tree_node *node)
{
	unsigned index = size_of(node->child[LEFT]);

	for (; node->parent; node = node->parent)
		if (node->parent->child[RIGHT] == node)
			index += weight_of(node->parent->child[LEFT]);
	return index;
}

struct tree_node *tree_lower_bound(const struct tree *tree, const struct tree_node *key,
				   tree_less_fn *less)
{
	struct tree_node *node = tree->root, *found = NULL;

	while (node) {
		const bool is_before = less(node, key);

		if (!is_before)
			found = node;
		node = node->child[is_before];
	}
	return found;
}
