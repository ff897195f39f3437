#ifndef WORKER_STORE_READ_BACK_H
#define WORKER_STORE_READ_BACK_H

#include "worker/kv/table/table.h"

/* table_read_back() of a state in Berkeley DB. Reads pages from the device, past the kernel's cache, and compares them with
 * those that Berkeley DB uses. Pages that have changed since the last checkpoint began are left out. */
enum err read_back_pages(
    struct table *t, const struct value_fetch *fetched, uint64_t *offset, size_t bytes, bool *more);
/* Its table_plan_read_back(). */
struct value_fetch *read_back_plan(struct table *t, uint64_t offset, size_t bytes);

#endif
