#ifndef WORKER_STORE_READ_BACK_H
#define WORKER_STORE_READ_BACK_H

#include "worker/kv/table.h"

/* table_read_back() of a state in Berkeley DB. Reads pages from the device, past the kernel's cache, and compares them with
 * those that Berkeley DB uses. Pages that have changed since the last checkpoint began are left out. */
enum err read_back_pages(struct table *t, uint64_t *offset, size_t bytes, bool *more);

#endif
