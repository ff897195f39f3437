#ifndef WORKER_KV_SCRUB_H
#define WORKER_KV_SCRUB_H

#include "worker/kv/kv.h"

/*
 * Checks in slices that the device holds the state, while entries are applied (docs/decisions/0042). First the table reads
 * its files back, and then the checksums in the value files are checked. Last the records are hashed, and their sum must be the state hash.
 * Damage in a value file is an error only if it has hit a live value.
 */
struct scrub;

struct scrub_progress {
	uint64_t bytes, records; /* read so far */
	bool marked; /* this step has found a value file damaged, which the collector should empty */
	bool done; /* every record is sound; the next step begins another scrub */
	const char *damage; /* with ERR_DAMAGED, unless the table has found it; static */
};

/* Reads about this many bytes. A state's first step begins its scrub. Errors: ERR_DAMAGED, and those of the table.
 * It may order a prefetch (values/prefetch.h). */
enum err scrub_step(struct kv *kv, size_t bytes, struct scrub_progress *out);

/* --- for the state machine --- */

/* Call it for every change that is written. */
void scrub_note(struct scrub *s, const struct kv_change *change);
/* Accepts NULL. */
void scrub_free(struct scrub *s);

#endif
