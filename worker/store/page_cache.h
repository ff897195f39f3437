#ifndef WORKER_STORE_PAGE_CACHE_H
#define WORKER_STORE_PAGE_CACHE_H

#include "common/err.h"

/*
 * Drops the files in a state's directory from the kernel's page cache, so that they are read from the device. Call it
 * before anything reads them. After a failed write, Linux keeps the pages and takes them for clean. Recovery would find
 * its changes there, skip them, and remove the log that has the only other copy (docs/decisions/0041).
 *
 * Errors are logged. A missing directory is none: whoever opens the state reports that.
 */
enum err page_cache_drop(const char *home);

#endif
