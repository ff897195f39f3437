#ifndef WORKER_STORE_PAGE_CACHE_H
#define WORKER_STORE_PAGE_CACHE_H

#include "common/err.h"

/*
 * Decides whether the kernel's page cache may be believed. After a failed write, Linux keeps the pages and takes them for
 * clean. Recovery would find its changes there, skip them, and remove the log that has the only other copy
 * (docs/decisions/0041).
 */

/* In the directory of a state that was closed in order. */
#define PAGE_CACHE_MARK "closed"

/* Drops the files of a state from the cache, so that they are read from the device. The file of the tables stays if it is
 * marked, and has not changed since. Value files always stay. Call it before anything reads them. Errors are logged. A missing directory is none:
 * whoever opens the state reports that. */
enum err page_cache_drop(const char *home);
/* Call it before anything writes to the state. Errors are logged. */
enum err page_cache_unmark(const char *home);
/* Call it when the state is closed, and no write or sync of it has failed. Without the mark, the next start is only slower. */
void page_cache_mark(const char *home);

#endif
