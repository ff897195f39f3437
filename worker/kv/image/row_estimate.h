#ifndef WORKER_KV_IMAGE_ROW_ESTIMATE_H
#define WORKER_KV_IMAGE_ROW_ESTIMATE_H

#include "worker/kv/table/table.h"

/* Estimates the bytes that all rows would take in full pages, from samples. The table must have record numbers. Errors are its own. */
enum err row_estimate(struct table *t, uint64_t *bytes);

#endif
