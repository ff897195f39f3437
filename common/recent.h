#ifndef COMMON_RECENT_H
#define COMMON_RECENT_H

#include <stdatomic.h>

#include "common/clock.h"

/*
 * A table of what was used recently, for memory that processes share. Zeroed memory is an empty table. It has no lock, so a process
 * may die at any point. In return it may forget: a new key displaces the least recently used one of its set, and of two
 * simultaneous writes to one slot only one lasts. A key is a hash that clients cannot choose, and is not 0.
 */

#define RECENT_SETS 16384
#define RECENT_WAYS 8

struct recent_table {
	struct recent_slot {
		_Atomic uint64_t key, value;
		_Atomic int64_t used_ns;
	} sets[RECENT_SETS][RECENT_WAYS];
};

struct recent {
	struct instant used;
	uint64_t value;
};

/* Returns false if the table does not have the key. */
bool recent_get(const struct recent_table *t, uint64_t key, struct recent *out);
void recent_put(struct recent_table *t, uint64_t key, struct recent entry);

#endif
