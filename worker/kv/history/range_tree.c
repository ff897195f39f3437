#include "worker/kv/history/range_tree.h"

#include "worker/kv/hash.h"

static bool sorts_before(const struct range_node *a, const struct range_node *b)
{
	int order = bytes_compare(a->range.from, b->range.from);

	return order != 0 ? order < 0 : a->serial < b->serial;
}

static void reach_as_far(struct range_node *n, const struct range_node *child)
{
	if (child != NULL && n->furthest->range.to.size > 0 &&
	    range_ends_after(child->furthest->range, n->furthest->range.to))
		n->furthest = child->furthest;
}

static struct range_node *with_children(
    struct range_node *n, struct range_node *left, struct range_node *right)
{
	n->left = left;
	n->right = right;
	n->furthest = n;
	reach_as_far(n, left);
	reach_as_far(n, right);
	return n;
}

/* All nodes of `low` sort before those of `high`. */
static struct range_node *join_trees(struct range_node *low, struct range_node *high)
{
	if (low == NULL || high == NULL)
		return low != NULL ? low : high;
	if (low->priority > high->priority)
		return with_children(low, low->left, join_trees(low->right, high));
	return with_children(high, join_trees(low, high->left), high->right);
}

/* Splits a tree into the nodes before `at` and those after it. `at` itself is in neither. */
static void split_tree(
    struct range_node *n, const struct range_node *at, struct range_node **low, struct range_node **high)
{
	if (n == NULL) {
		*low = *high = NULL;
	} else if (n == at) {
		*low = n->left;
		*high = n->right;
	} else if (sorts_before(n, at)) {
		split_tree(n->right, at, low, high);
		*low = with_children(n, n->left, *low);
	} else {
		split_tree(n->left, at, low, high);
		*high = with_children(n, *high, n->right);
	}
}

static size_t bucket_of_key(struct bytes key)
{
	return hash_bytes(key).low % RANGE_TREE_BUCKETS;
}

static struct range_node **root_for(struct range_tree *t, struct range r)
{
	bool is_one_key =
	    r.to.size == r.from.size + 1 && r.to.data[r.from.size] == 0 && bytes_begins(r.to, r.from);

	return is_one_key ? &t->buckets[bucket_of_key(r.from)] : &t->root;
}

void range_tree_add(struct range_tree *t, struct range_node *n)
{
	struct range_node **root = root_for(t, n->range), *low, *high;

	n->serial = ++t->serial;
	n->priority = hash_bytes(bytes_of(&n->serial, sizeof(n->serial))).low;
	split_tree(*root, n, &low, &high);
	*root = join_trees(join_trees(low, with_children(n, NULL, NULL)), high);
}

void range_tree_remove(struct range_tree *t, struct range_node *n)
{
	struct range_node **root = root_for(t, n->range), *low, *high;

	split_tree(*root, n, &low, &high);
	*root = join_trees(low, high);
}

static size_t find_around(
    const struct range_node *n, struct bytes key, void (*visit)(void *arg, void *owner), void *arg)
{
	size_t seen = 0;

	for (; n != NULL && range_ends_after(n->furthest->range, key); n = n->right) {
		seen += 1 + find_around(n->left, key, visit, arg);
		if (bytes_compare(n->range.from, key) > 0)
			break;
		if (range_ends_after(n->range, key))
			visit(arg, n->owner);
	}
	return seen;
}

size_t range_tree_find(
    const struct range_tree *t, struct bytes key, void (*visit)(void *arg, void *owner), void *arg)
{
	return find_around(t->root, key, visit, arg) +
	       find_around(t->buckets[bucket_of_key(key)], key, visit, arg);
}
