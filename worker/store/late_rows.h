#ifndef WORKER_STORE_LATE_ROWS_H
#define WORKER_STORE_LATE_ROWS_H

#include <sys/queue.h>

#include "common/buf.h"

/*
 * Fills the pages of a btree whose keys arrive in order, as in an import or a queue (docs/decisions/0115).
 *
 * Berkeley DB splits a page in the middle, except at the very end of the tree. Rising keys never return to the lower half, so
 * all their pages would stay half empty. So three of seven such rows are inserted late, when their page has been split off.
 *
 * This only remembers those rows, in key order. Its owner must insert them before anything could miss them.
 */

struct late_row {
	STAILQ_ENTRY(late_row) link;
	struct bytes key, record; /* both in `room` */
	uint64_t due; /* a value of `inserted_bytes` */
	uint8_t room[];
};

struct late_rows {
	STAILQ_HEAD(, late_row) rows;
	struct buf last_key; /* that was offered */
	uint64_t rising; /* how many keys in a row */
	uint64_t inserted_bytes; /* of the rows that were not kept */
};

void late_rows_init(struct late_rows *l);
/* Drops the rows. */
void late_rows_free(struct late_rows *l);

/* Is this key above the last one that was offered? If not, no row may be left when it is offered. */
bool late_rows_rise_to(const struct late_rows *l, struct bytes key);
/* Returns whether it has kept a copy of the row. If not, the caller inserts it now. */
bool late_rows_offer(struct late_rows *l, struct bytes key, struct bytes record);
/* Removes and returns the first row if it is due, or with `any` in any case. The caller frees it. NULL: there is none. */
struct late_row *late_rows_take(struct late_rows *l, bool any);
/* Returns the first row at or above `key`, or NULL. */
const struct late_row *late_rows_from(const struct late_rows *l, struct bytes key);

#endif
