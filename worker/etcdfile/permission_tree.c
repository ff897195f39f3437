#include "worker/etcdfile/permission_tree.h"

#include <stdlib.h>

enum tree_side { SIDE_LEFT, SIDE_RIGHT };

struct permission_node {
	struct bytes from;
	struct buf to;
	struct permission_node *child[2];
	bool is_red;
};

/* In etcd's tree, the empty key lies above all others. */
static int compare_tree_keys(struct bytes a, struct bytes b)
{
	return a.size == 0 || b.size == 0 ? (a.size == 0) - (b.size == 0) : bytes_compare(a, b);
}

static struct permission_node *new_permission_node(const struct kv_grant *g)
{
	struct permission_node *n = xmalloc(sizeof(*n));

	*n = (struct permission_node){ .from = g->prefix, .is_red = true };
	if (g->end.size == 0) {
		buf_append(&n->to, g->prefix);
		wire_put_u8(&n->to, 0);
	} else if (!kv_end_is_open(g->end)) {
		buf_append(&n->to, g->end);
	}
	return n;
}

/* NOLINTBEGIN(misc-no-recursion): the tree is balanced */
static void free_permission_nodes(struct permission_node *n)
{
	if (n == NULL)
		return;
	free_permission_nodes(n->child[SIDE_LEFT]);
	free_permission_nodes(n->child[SIDE_RIGHT]);
	buf_free(&n->to);
	free(n);
}

static bool is_red_node(const struct permission_node *n)
{
	return n != NULL && n->is_red;
}

/* Returns the child of this side, which takes the place of its parent. */
static struct permission_node *lift_tree_child(struct permission_node *n, bool side)
{
	struct permission_node *child = n->child[side];

	n->child[side] = child->child[!side];
	child->child[!side] = n;
	return child;
}

/* The usual repair, if the child of this side is red and has a red child. Returns the new top. */
static struct permission_node *balance_permissions(struct permission_node *n, bool side)
{
	struct permission_node *child = n->child[side];

	if (!child->is_red ||
	    !(is_red_node(child->child[SIDE_LEFT]) || is_red_node(child->child[SIDE_RIGHT])))
		return n;
	n->is_red = true;
	if (is_red_node(n->child[!side])) {
		child->is_red = n->child[!side]->is_red = false;
		return n;
	}
	if (is_red_node(child->child[!side]))
		n->child[side] = lift_tree_child(child, !side);
	n->child[side]->is_red = false;
	return lift_tree_child(n, side);
}

static struct permission_node *insert_permission(
    struct permission_node *n, struct permission_node *added, bool sorts_ends)
{
	int order;

	if (n == NULL)
		return added;
	if ((order = compare_tree_keys(added->from, n->from)) == 0 && sorts_ends)
		order = compare_tree_keys(buf_bytes(&added->to), buf_bytes(&n->to));
	n->child[order >= 0] = insert_permission(n->child[order >= 0], added, sorts_ends);
	return balance_permissions(n, order >= 0);
}

/* Any permission that has `key` will do, if the search gets there. */
static bool search_permissions(const struct permission_node *n, struct bytes key, struct bytes end)
{
	if (n == NULL)
		return false;
	if (compare_tree_keys(key, n->from) < 0)
		return search_permissions(n->child[SIDE_LEFT], key, end);
	if (compare_tree_keys(key, buf_bytes(&n->to)) < 0)
		return true;
	return compare_tree_keys(n->from, end) < 0 && (search_permissions(n->child[SIDE_LEFT], key, end) ||
							  search_permissions(n->child[SIDE_RIGHT], key, end));
}
/* NOLINTEND(misc-no-recursion) */

bool permission_tree_permits(const struct principals *all, const struct principal *user, enum kv_right right,
    struct bytes key, struct bytes end, bool sorts_ends)
{
	struct permission_node *root = NULL;
	bool permits;

	for (struct reader names = reader_of(user->is.roles); names.left > 0 && !names.bad;) {
		const struct kv_principal *role = role_by_name(all, wire_get_bytes(&names));
		struct kv_grant g;

		for (struct reader r = reader_of(role != NULL ? role->grants : bytes_of(NULL, 0));
		    kv_grant_get(&r, &g);)
			if ((g.rights & right) != 0) {
				root = insert_permission(root, new_permission_node(&g), sorts_ends);
				root->is_red = false;
			}
	}
	permits = search_permissions(root, key, end);
	free_permission_nodes(root);
	return permits;
}
