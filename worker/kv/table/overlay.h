#ifndef WORKER_KV_TABLE_OVERLAY_H
#define WORKER_KV_TABLE_OVERLAY_H

#include "worker/kv/table/table.h"

/*
 * A table in front of another one, which keeps the records of recently used keys in memory (docs/decisions/0036). If a
 * key is overwritten again and again, only its last record reaches the table below. Until then the record is *dirty*.
 *
 * New keys and removals always pass through. So both tables have the same keys, and neither a scan nor a count has to merge
 * them. table_commit() writes all dirty records first. Only TABLE_KEYS is kept.
 *
 * It also remembers where a run of absent keys lies, so nobody else may put keys into the table below.
 */
struct overlay;

/* Makes an overlay that keeps nothing until it is given memory. Borrows the table. */
struct overlay *overlay_new(struct table *below);
/* Dirty records are lost, like any change that is not committed. */
void overlay_free(struct overlay *o);
/* The overlay as a table; borrowed. */
struct table *overlay_table(struct overlay *o);
/* The table below; borrowed. */
struct table *overlay_below(struct overlay *o);
/* Call it while nothing is kept. Clients must not know the seed, or they could choose keys that are slow to find. */
void overlay_set_memory(struct overlay *o, size_t bytes, uint64_t seed);
/* Forgets all records, and continues on another table. No record may be dirty (asserted). */
void overlay_move(struct overlay *o, struct table *below);

/* Like table_get() of TABLE_KEYS, for a key that will not be used again soon. It displaces no other. */
enum err overlay_peek(struct overlay *o, struct bytes key, struct buf *record);

/* While it has room, it also keeps what a scan finds. Without room the state is large, and few rows of a scan are kept. */
bool overlay_has_room(const struct overlay *o);

#define OVERLAY_NOTE_BYTES_MAX 2048

/* A kept row may have a *note*, which goes when the row changes. For a hot stub that is its whole record, so that a get finds both
 * with one access to memory. The first offer for a row is ignored, because most rows are not asked for again. */
void overlay_offer_note(struct overlay *o, struct bytes key, struct bytes row, struct bytes note);
/* Lends the note until the overlay is used again. False: the key has none, or another row. */
bool overlay_find_note(const struct overlay *o, struct bytes key, struct bytes row, struct bytes *note);

/* Prepares a commit in steps: writes up to `records` dirty records, and tells whether there are more. No record becomes
 * dirty from now until that commit. The error is the table's. */
enum err overlay_drain(struct overlay *o, size_t records, bool *more);

#endif
