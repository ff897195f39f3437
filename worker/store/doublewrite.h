#ifndef WORKER_STORE_DOUBLEWRITE_H
#define WORKER_STORE_DOUBLEWRITE_H

#include "common/os/disk.h"

/*
 * Writes the pages of a state so that a torn one can be repaired (docs/decisions/0098). A page is held in memory first. A thread
 * appends a batch of held pages to the doublewrite file, syncs that, and only then writes them to their places.
 *
 * An *epoch* is the time from one sync of the tables to the next, and only its copies count. Its number is kept by synced.h.
 *
 * Any thread may call these functions. An error is logged, and every later call returns it too.
 */
struct doublewrite;
struct synced;

/* The tables must be whole and synced. `home` is the directory of the state; it and `synced` are borrowed until the close. The file is
 * given up to `bytes`. With 0 it is removed, and *out is NULL. */
enum err doublewrite_open(struct doublewrite **out, struct disk *home, struct synced *synced, uint64_t bytes);
/* Pages that are still held are lost. Accepts NULL. */
void doublewrite_close(struct doublewrite *d);

/* Waits while too many pages are held. */
enum err doublewrite_put(struct doublewrite *d, uint32_t number, const void *page);
/* False: the page is not held, so the file of the tables has its last version. */
bool doublewrite_get(struct doublewrite *d, uint32_t number, void *page);
/* Makes all pages that were put durable in their places, and ends the epoch. */
enum err doublewrite_sync(struct doublewrite *d);
/* Waits for the batch that is being written, if any. */
void doublewrite_wait(struct doublewrite *d);
/* Call it before the file of the tables is truncated to `end` pages. No later page that was put so far is written afterwards. */
void doublewrite_cut(struct doublewrite *d, uint32_t end);

#endif
