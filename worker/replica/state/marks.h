#ifndef WORKER_REPLICA_STATE_MARKS_H
#define WORKER_REPLICA_STATE_MARKS_H

#include "worker/replica/base/context.h"

/* The marks by which a state remembers, across starts, how far it can be trusted (worker/replica/agreement.h). */
struct state_marks {
	bool is_image; /* kv_is_image() */
	bool is_copy; /* kv_is_copy() */
	const char *quarantined; /* why; borrowed until the lane starts; NULL: the state is not quarantined */
	uint64_t disputed; /* kv_disputed() */
};

/* --- before the lane starts --- */

struct state_marks marks_read(const struct replica *r);
/* Quarantines the state, and blocks until the mark is durable. Errors are the table's. */
enum err marks_quarantine_now(struct replica *r, const char *why);

/* --- on the loop --- */

/* Quarantines the state after the entries that were submitted so far. Copies `why`. Calls done() when the mark is durable. */
void marks_quarantine(struct replica *r, const char *why, void (*done)(struct replica *r));
/* Notes that other nodes have confirmed a state that came as an image. */
void marks_confirm(struct replica *r);
/* Notes the index of a dispute, or with 0 that there is none. */
void marks_dispute(struct replica *r, uint64_t index);

#endif
