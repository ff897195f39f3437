#ifndef WORKER_STORE_STRETCHES_H
#define WORKER_STORE_STRETCHES_H

#include "common/buf.h"

/* The stretches of a btree that were counted by a scan, so that further counts can skip them. Begin with zeroed memory. */
struct stretches {
	void *tree;
};

/* Notes that `low` is `keys` places before `high`, unless a stretch from `high` is known. Copies. */
void stretches_add(struct stretches *all, struct bytes high, struct bytes low, uint64_t keys);
/* Moves *key down along known stretches, but not below `least`, and returns by how many places. The new key is borrowed. */
uint64_t stretches_skip(const struct stretches *all, struct bytes *key, struct bytes least);
/* Frees them all. Call it whenever the btree changes. */
void stretches_clear(struct stretches *all);

#endif
