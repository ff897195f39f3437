#ifndef WORKER_KV_VALUES_VALUES_H
#define WORKER_KV_VALUES_VALUES_H

#include "worker/kv/values/placeholders.h"
#include "worker/kv/values/ledger.h"
#include "worker/kv/values/pins.h"
#include "worker/kv/values/prefetch.h"
#include "worker/kv/values/read_ahead.h"

/*
 * Keeps the larger values of TABLE_KEYS in value files (docs/decisions/0049). The table then has a *stub* in place of the
 * record (record.h). A *row* is what the table has: either of the two. Where a value lies is each node's own affair, so no
 * result, hash or image may depend on it.
 *
 * Errors are those of the table and of the files. ERR_DAMAGED also: a row does not agree with the ledger, or with its value.
 */
struct values {
	struct table *table;
	struct value_files *files; /* the table's; NULL: it cannot have any */
	struct ledger ledger;
	uint64_t head; /* the file that takes new values, never a damaged one; 0: the next value begins one */
	bool impatient; /* values_load() does not wait for the device */
	struct buf missed; /* a struct value_place for each value that was not cached; the caller clears it */
	struct prefetch *prefetch; /* borrowed during a step of background work, or NULL */
	/* The last value that values_load() found damaged; the caller resets this. */
	struct value_place damaged;
	struct buf damaged_key; /* of that value */
	uint64_t appended_bytes; /* since the state was opened; without what the collector has moved */
	uint64_t misses; /* values that were not cached, since kv_take_misses() */
	struct pins *pins; /* borrowed from the blanker, or NULL; each released value is pinned */
	struct read_ahead ahead;
	struct buf row; /* the stub of the value that was appended last */
	struct buf loaded; /* the record that values_load() returned last */
};

/* Borrows the table, which must have no uncommitted changes. Removes from its files what no commit knows. A file that
 * is missing or too short raises the ledger's floor, and is ERR_DAMAGED only if a row needs what it lacks. Call values_fini()
 * also after an error. */
enum err values_open(struct values *v, struct table *t);
/* Accepts zeroed memory. */
void values_fini(struct values *v);
/* From now on larger values go to files, if the table can have any. Earlier versions cannot read such a state. */
void values_keep_apart(struct values *v);

/* Turns a record into the row to put. If that is a stub, its value is appended, and it is valid until the next such call. */
enum err values_store(struct values *v, struct bytes key, struct bytes *record);
/* The same for a file other than the head. *file is 0 at first, and moves on to a new file when it is full. */
enum err values_store_in(struct values *v, uint64_t *file, struct bytes key, struct bytes *record);
/* A row is replaced or removed by this revision. Its value stays until the window has passed that revision. */
enum err values_release(struct values *v, struct bytes key, struct bytes row, uint64_t revision);
/* Appends the value of a stub again, and puts a stub that points there. */
enum err values_move(struct values *v, struct bytes key, const struct stub *stub, struct bytes value);
/* Commits the table, after the values that its rows point to are durable. */
enum err values_commit(struct values *v);

/* Turns a row into its record, which is valid until the next such call. With `impatient`, a value that is not cached
 * reads as zeros. With `prefetch` it is ERR_BUSY, as in prefetch_read(). */
enum err values_load(struct values *v, struct bytes key, struct bytes *row);
/* Like record_tell(), for a row. */
enum err values_tell(struct values *v, struct bytes key, struct bytes row, bool key_only, struct audience *to,
    struct buf *out);
/* The same with the value, but may leave a placeholder for it. `placeholders` are those of `out`, or NULL. */
enum err values_tell_with_placeholder(struct values *v, struct bytes key, struct bytes row,
    struct placeholders *placeholders, struct audience *to, struct buf *out);
/* Checks that the ledger counts the value of a row as live. Reads no file. */
enum err values_check(struct values *v, struct bytes key, struct bytes row);

/* Some bytes of the file are bad, so its frames cannot be followed. It gets no more values. The scrub checks its live values by
 * their rows, and the collector moves them. */
void values_mark_damaged(struct values *v, struct ledger_file *f);
/* Does the row point into such a file? */
bool values_is_suspect(const struct values *v, struct bytes row);
/* Returns the file of `damaged`, or NULL if that is the present value of its key. Not during a scan of the table. */
struct ledger_file *values_find_past_damage(struct values *v);

/* A retired file has no live values, and gets none. A backfill may still append replaced ones. */
static inline bool values_is_retired(const struct values *v, const struct ledger_file *f)
{
	return f->now.live == 0 && f->number != v->head;
}

/* The size at which the head is full. It grows with the state, which keeps the number of files low. */
uint64_t values_file_bytes(const struct values *v);

#endif
