#ifndef WORKER_KV_VALUES_PREFETCH_H
#define WORKER_KV_VALUES_PREFETCH_H

#include "worker/kv/values/value_files.h"

/*
 * Lets background work wait for the device between two of its steps, on another thread (docs/decisions/0069):
 *
 *	prefetch_begin_step()	a step that stops where it lacks bytes, and notes them		prefetch_end_step()
 *	prefetch_wait()
 *	prefetch_begin_step()	the next step, which goes on there and finds the bytes here	prefetch_end_step()
 *
 * Unlike the fetch of a client's read, this one keeps what it has read. So it serves a scrub, which must bypass the cache, and no
 * step waits because the cache has lost something again. Each scrub, collector, blanker or scan needs its own. Begin with zeroed memory.
 * A step that runs without one waits for the device by itself.
 */
struct values;

struct prefetch_order {
	struct value_fetch *fetch; /* NULL: nothing is ordered */
	struct buf places; /* struct value_place; empty if the fetch is not one of values */
	struct value_load load;
	size_t taken, taken_bytes; /* the places up to the one that was read last, and their size */
};

struct prefetch {
	struct prefetch_order last; /* of the last step; during a step it has been waited for */
	struct prefetch_order next; /* of the running step */
};

/* Forgets what was ordered or read. Call it at the end, and when the state has moved to other files. */
void prefetch_clear(struct prefetch *p);
void prefetch_begin_step(struct prefetch *p, struct values *v);
void prefetch_end_step(struct prefetch *p, struct values *v);
/* Has the last step ordered something? Then the next one must follow a prefetch_wait(), which any thread may call. */
bool prefetch_has_order(const struct prefetch *p);
void prefetch_wait(const struct prefetch *p);

/* --- for the steps. A step orders either places with one kind of access, or one other fetch. --- */

/* Like the `read` of the files, for VALUE_WAIT and VALUE_FROM_DEVICE. ERR_BUSY: the place is ordered, and the step must stop here. */
enum err prefetch_read(struct values *v, struct value_place place, enum value_access access, uint8_t *to);
/* After ERR_BUSY: also orders the value of a row that the next step will need. */
void prefetch_order_row(struct prefetch *p, struct bytes row);
/* Takes any other fetch. The next step finds it in `last`. */
void prefetch_order_fetch(struct prefetch *p, struct value_fetch *fetch);

#endif
