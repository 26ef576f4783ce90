/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_TREE_H
#define REDMUTEXD_UTIL_TREE_H
/*
 * A sorted sequence that also finds its nth element, and an element's index. It is a
 * weight-balanced binary tree, so each function takes O(log n). Nodes are embedded in the caller's
 * structs, and nothing is allocated. A zeroed struct tree is empty.
 */

struct tree_node {
	struct tree_node *parent, *child[2];
	unsigned size; /* of the subtree, including this node */
};

struct tree {
	struct tree_node *root;
};

/* True if a sorts before b. */
typedef bool tree_less_fn(const struct tree_node *a, const struct tree_node *b);

static inline unsigned tree_size(const struct tree *tree)
{
	return tree->root ? tree->root->size : 0;
}

/* Inserts the node after all nodes that sort before it or are equal. */
void tree_insert(struct tree *tree, struct tree_node *node, tree_less_fn *less);
void tree_remove(struct tree *tree, struct tree_node *node);
/* Puts `node`, which is in no tree, in the place of `old`. It must sort the same way. */
void tree_replace(struct tree *tree, const struct tree_node *old, struct tree_node *node);

/* The node at this index, counted from 0; NULL: the tree is smaller. */
struct tree_node *tree_at(const struct tree *tree, unsigned index);
/* The number of nodes before this one. */
unsigned tree_index(const struct tree_node *node);
/* The first node that does not sort before `key`, which need not be in the tree; NULL: none. */
struct tree_node *tree_lower_bound(const struct tree *tree, const struct tree_node *key,
				   tree_less_fn *less);

#endif
