#ifndef WORKER_KV_VALUES_COLLECTOR_H
#define WORKER_KV_VALUES_COLLECTOR_H

#include "worker/kv/record.h"
#include "worker/kv/values/value_frame.h"

/*
 * Gives back the space of replaced values, in slices, while entries are applied (docs/decisions/0049). While there is too much
 * garbage, it moves the live values out of the file with the largest share of it. A file without live values is *retired*. It
 * is dropped when neither the window nor an image scan points into it. A damaged file is emptied first, however little
 * garbage it has.
 *
 * For example, file 1 is full with the values of a, b, c and d, and file 2 takes new values. Brackets mark garbage:
 *
 *	event			file 1			file 2
 *	revisions 2 to 5	a b c d
 *	6 puts a		(a) b c d		a
 *	7 puts b		(a) (b) c d		a b
 *	8 deletes c		(a) (b) (c) d		a b
 *	collector_step()	(a) (b) (c) (d)		a b d
 *
 * Once there is too much garbage, a step chooses file 1 as its *victim*. The next steps read its frames and look up each key. The
 * rows of a and b point elsewhere, and c has no row. Only d is live, so it is appended to file 2, and its row gets a new stub.
 * That makes no revision, and no other node learns of it.
 *
 * File 1 is now retired, but a read of c as of revision 7 still needs it. The ledger has noted 8 as the last revision that
 * replaced one of its values. When the window's base has reached 8, a step drops the file from the ledger. Until that is
 * committed, a crash would bring the file's entry back. So only a step after the next commit hands file 1 out for removal.
 */
struct collector;

struct collector_limits {
	size_t bytes; /* to read in a step; more if values came faster since the last one */
	/* If the window's archive and the retired files that it needs take more, it loses its oldest revisions. */
	uint64_t retired_bytes;
	uint64_t room; /* the free space that moved values may take */
	bool pressed; /* the disk is full, so less garbage is tolerated */
	bool urgent; /* besides, its reserve is running out, so hardly any is */
};

/* Returns `room` for so much space, of which a start needs `spent`. */
uint64_t collector_room(uint64_t space, uint64_t spent);

/* The bytes of all value files. What is neither live nor retired is garbage. */
struct value_usage {
	uint64_t all, live, retired;
};

struct value_usage collector_measure(const struct kv *kv);

struct collector_progress {
	uint64_t moved_bytes; /* in this step */
	uint64_t salvaged; /* the damaged file whose last live value this step has moved; 0: none */
	bool changed; /* the step has changed the state, which needs a commit */
	bool more; /* there is more to move */
	bool waits; /* files are dropped, and wait for a commit */
	struct value_usage usage;
	uint64_t archive_bytes; /* of the window */
};

/* Appends to *removable the number (u64) of each file that a commit has dropped. Remove those after a table_flush(). Errors:
 * those of values.h. It may order a prefetch (prefetch.h). */
enum err collector_step(struct kv *kv, const struct collector_limits *limits, struct buf *removable,
    struct collector_progress *out);

/* --- for the state machine --- */

/* Does a row point to this frame? Then kv->scratch has the row, and *stub borrows from it. ERR_NOT_FOUND: none does. Other errors are
 * the table's. */
enum err collector_find_row(struct kv *kv, const struct value_frame *frame, struct stub *stub);
/* Call it after each commit. Accepts NULL. */
void collector_note_commit(struct collector *c);
/* Accepts NULL. */
void collector_free(struct collector *c);

#endif
