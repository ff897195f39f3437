#ifndef WORKER_KV_VALUES_GAPS_H
#define WORKER_KV_VALUES_GAPS_H

#include "worker/kv/record.h"
#include "worker/kv/values/value_files.h"

/*
 * The values that a large result still lacks (docs/decisions/0076). The state machine only leaves a *gap* for each, and any thread
 * reads the values into their gaps afterwards. That needs no lock: the files are borrowed, and each value is checked by its hash.
 *
 * Begin with zeroed memory. The gaps may outlive the value files, but not their disk.
 */
struct gaps {
	size_t from; /* the owner sets this: records that begin before this offset get their values at once */
	struct buf list; /* struct value_gap, in the order of the result */
	struct buf names; /* the key of each gap and the head of its record, which its hash covers too */
	const struct value_loan_ops *ops;
	struct gap_loan *loans; /* by the number of the file; NULL: there is none */
	size_t bytes; /* of all gaps */
};

/* Frees them, and leaves zeroed memory. */
void gaps_clear(struct gaps *g);
size_t gaps_memory(const struct gaps *g);

/* Notes that the value of a stub belongs at this offset of the result, behind all other gaps. False: only the owner of the files can
 * read it. */
bool gaps_add(
    struct gaps *g, struct value_files *files, struct bytes key, const struct stub *stub, size_t at);
/* Call it whenever the result is cut to `size`. Accepts NULL. */
void gaps_cut(struct gaps *g, size_t size);

/* Reads one of `parts` equal parts of the values into the result, without waiting for the device. Call it once for each part; several
 * threads may do that at a time. False: a value is not cached, or is not what its stub says. The result is then useless, and only
 * values_load() can tell why. */
bool gaps_fill(struct gaps *g, size_t part, size_t parts, uint8_t *result);

#endif
