#ifndef WORKER_REPLICA_BASE_SLOW_ENTRIES_H
#define WORKER_REPLICA_BASE_SLOW_ENTRIES_H

#include "common/buf.h"
#include "common/clock.h"

/* The entries of a batch that took long to apply, so that their clients can be charged. Zeroed memory has none. */
struct slow_entries {
	struct buf list; /* free it with buf_free() */
};

/* Call it after each entry, in order. Returns `now`, when the next one begins. */
struct instant slow_entries_note(
    struct slow_entries *all, uint64_t index, struct instant began, struct instant now);
/* Returns how long the entry took; 0 if it was quick. */
struct span slow_entries_find(const struct slow_entries *all, uint64_t index);
/* Returns how many have taken this long or longer. */
size_t slow_entries_count(const struct slow_entries *all, struct span least);

#endif
