#ifndef WORKER_KV_VALUES_READ_AHEAD_H
#define WORKER_KV_VALUES_READ_AHEAD_H

#include "worker/kv/values/ledger.h"
#include "worker/kv/values/value_files.h"

/*
 * Reads small values that follow each other in a file with one call for many. An import, a restore and an image write values in
 * the order of their keys, and a list reads them in that order. Begin with zeroed memory.
 */
struct read_ahead {
	struct value_place last; /* the last value that was read alone */
	unsigned in_a_row; /* how many values before it lay right before each other */
	struct value_place chunk; /* the part of a file that was asked for last; file 0: none */
	struct buf bytes; /* of the chunk; empty: it was not cached */
};

void read_ahead_fini(struct read_ahead *a);
/* Forgets what was read, so that the next reads see the files as they are now. */
void read_ahead_forget(struct read_ahead *a);
/* Like the `read` of the files. It waits for nothing but the value itself. */
enum err read_ahead_value(struct read_ahead *a, struct value_files *files, struct ledger *ledger,
    struct value_place place, enum value_access access, uint8_t *to);

#endif
