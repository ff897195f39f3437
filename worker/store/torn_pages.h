#ifndef WORKER_STORE_TORN_PAGES_H
#define WORKER_STORE_TORN_PAGES_H

#include "common/os/disk.h"

/* In the directory of a state. Versions that do not know the file remove all names log.* with a state, so their purges reach it. */
#define DOUBLEWRITE_FILE "log.doublewrite"

/* Repairs each page of the tables that is torn or unreadable, and has a copy of this epoch (doublewrite.h), durably. `home` is the
 * directory of the state. Call it before Berkeley DB opens the state. Repairs and errors are logged. */
enum err torn_pages_repair(struct disk *home, uint64_t epoch);

#endif
