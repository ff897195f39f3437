#ifndef WORKER_KV_HISTORY_RANGE_TREE_H
#define WORKER_KV_HISTORY_RANGE_TREE_H

#include "worker/kv/table/range.h"

/*
 * A set of ranges that finds those around a key in logarithmic time. It is an interval tree (Cormen et al., Introduction to
 * Algorithms, 14.3), balanced as a treap (Seidel and Aragon, 1996). Ranges may overlap or be equal. Zeroed memory is an
 * empty tree.
 */
struct range_node {
	struct range range; /* set by the caller, like `owner` */
	void *owner;
	struct range_node *left, *right;
	const struct range_node *furthest; /* the node of this subtree whose range ends last */
	uint64_t serial, priority;
};

#define RANGE_TREE_BUCKETS 8192

struct range_tree {
	struct range_node *root;
	/* Ranges of one key are the most common. They have small trees by its hash, which saves some forty cache misses. */
	struct range_node *buckets[RANGE_TREE_BUCKETS];
	uint64_t
	    serial; /* of the last node; begin with a random number, so that clients cannot unbalance the tree */
};

/* Borrows the node and its bounds until it is removed. */
void range_tree_add(struct range_tree *t, struct range_node *n);
void range_tree_remove(struct range_tree *t, struct range_node *n);
/* Visits the owner of each range that has the key. `visit` must not change the tree. Returns how many nodes it looked at. */
size_t range_tree_find(
    const struct range_tree *t, struct bytes key, void (*visit)(void *arg, void *owner), void *arg);

#endif
