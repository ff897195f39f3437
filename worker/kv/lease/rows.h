#ifndef WORKER_KV_LEASE_ROWS_H
#define WORKER_KV_LEASE_ROWS_H

#include "worker/kv/txn/run_context.h"

/*
 * TABLE_LEASES: leases, deadlines, waiters, and the indexes that find them. The key of a row is its kind, a number in
 * big-endian order and a name. A ROW_WAITER has the name first, as wire bytes, so that the waiters of a lock lie together.
 */

/* Numbers are on disk: never reused. */
enum row_kind {
	ROW_LEASE = 1, /* (id): a lease_record */
	ROW_ATTACHED = 2, /* (lease, key) */
	ROW_CLAIM = 3, /* (lease, lock): a claim_record. The lease holds the lock, or waits for it */
	ROW_WAITER = 4, /* (arrival, lock): the lease */
	/* Deadlines have a log time. */
	ROW_KEY_DEADLINE = 5, /* (0, key) */
	ROW_DELAY_DEADLINE = 6, /* (0, lock) */
	ROW_WAIT_DEADLINE = 7, /* (lease, lock) */
	ROW_DUE = 8, /* (log time, key of the deadline's row) */
	ROW_ACQUIRE_DEADLINE = 9, /* (0, key): until then no session can take it */
	ROW_SESSION = 10, /* (lease): a kv_session */
	ROW_SESSIONS_INDEX = 11, /* (0): the index of the last entry that opened or ended a session */
};

struct row {
	enum row_kind kind;
	uint64_t number;
	struct bytes name; /* borrowed, but not from the changes */
};

/* Replaces the content of *b by the key of the row. */
void row_put_key(struct buf *b, struct row row);
/* Decodes a key, and borrows from it. */
struct row row_of_key(struct bytes key);

/* Like run_read(), run_write() and run_delete(). */
bool row_read(struct run *r, struct row row, struct bytes *record);
void row_write(struct run *r, struct row row, struct bytes record);
void row_delete(struct run *r, struct row row);
/* For rows whose record is one number. An absent row reads as 0. */
uint64_t row_read_number(struct run *r, struct row row);
void row_write_number(struct run *r, struct row row, uint64_t number);

/* Sets or moves a deadline, together with its ROW_DUE. A time of 0 removes it. */
void row_set_deadline(struct run *r, struct row row, uint64_t time_ms);

/*
 * The siblings of a row are: the keys or the claims of the same lease; the waiters of the same lock; or else all rows of
 * its kind.
 */

/* Counts the siblings from this row on. */
uint64_t rows_count(struct run *r, struct row from);

/* A copy of the keys of some rows, so the table may change while the caller goes through them. */
struct row_list {
	struct buf keys;
	size_t at;
	bool more; /* there are siblings after the last one */
};
/* Lists at most `limit` siblings after this row. The caller frees `keys`. */
struct row_list rows_list(struct run *r, struct row after, size_t limit);
/* Takes the next row, which borrows from the list. */
bool rows_next(struct row_list *list, struct row *out);
/* Are there siblings that rows_next() has not returned? */
bool rows_remain(const struct row_list *list);
/* Returns the number of the first sibling after this row; 0 if there is none. */
uint64_t rows_next_number(struct run *r, struct row after);

#endif
