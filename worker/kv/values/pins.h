#ifndef WORKER_KV_VALUES_PINS_H
#define WORKER_KV_VALUES_PINS_H

#include "worker/kv/values/ledger.h"

/*
 * The replaced values that the blanker must keep (blanker.h), as a bitmap for each value file. It covers the files that had garbage
 * when it was made, up to their size then. All later garbage counts as pinned.
 */
struct pins;

/* Values have at least `value_bytes_least`. */
struct pins *pins_new(const struct ledger *l, size_t value_bytes_least);
/* Accepts NULL. */
void pins_free(struct pins *p);
/* Accepts NULL, and any place. */
void pins_add(struct pins *p, struct value_place value);
bool pins_have(const struct pins *p, struct value_place value);

/* The files that it covers, by rising number. */
size_t pins_file_count(const struct pins *p);
/* Returns the part of a file that it covers. */
struct value_place pins_file(const struct pins *p, size_t i);

#endif
