#ifndef WORKER_ETCDFILE_PERMISSION_TREE_H
#define WORKER_ETCDFILE_PERMISSION_TREE_H

#include "worker/kv/access/principals.h"

/*
 * etcd keeps the permissions of a user in a red-black tree of intervals. For a range that ends at or before its beginning, the
 * search skips some subtrees. So the verdict depends on the shape of the tree, and this builds the same one.
 */

/* Would etcd permit the range from `key` to an `end` that is not above it? With `sorts_ends`, permissions that begin at the same key
 * are ordered by their ends. */
bool permission_tree_permits(const struct principals *all, const struct principal *user, enum kv_right right,
    struct bytes key, struct bytes end, bool sorts_ends);

#endif
