#ifndef COMMON_OS_SYNC_QUEUE_H
#define COMMON_OS_SYNC_QUEUE_H

#include "common/os/disk.h"

/*
 * Syncs that one thread asks for, and another may run. The first goes on writing to those files meanwhile.
 *
 * The syncs run in order and one at a time, because the kernel reports a failed write to only one of them. So a file whose sync
 * was queued must not be synced in any other way.
 */
struct sync_queue;

enum sync_need {
	SYNC_REQUIRED, /* its failure is the queue's for good, and no further sync runs */
	SYNC_OPTIONAL, /* the queue goes on after its failure, and keeps that for sync_queue_take_failure() */
};

/* Borrows the disk. */
struct sync_queue *sync_queue_new(struct disk *disk);
/* Syncs that have not run are dropped. No other thread may use the queue any more. */
void sync_queue_free(struct sync_queue *q);

/* These two are for one thread at a time. They block only if the queue is full, and then run it. The first shares the file, and the
 * second borrows the path for good. The sync of a directory is required. */
void sync_queue_add_file(struct sync_queue *q, struct disk_file *file, enum sync_need need);
void sync_queue_add_directory(struct sync_queue *q, const char *path);

/* For any thread. Returns when all syncs that were queued before the call have run, here or on another thread. */
enum err sync_queue_run(struct sync_queue *q);
/* Has every queued sync returned? */
bool sync_queue_is_empty(const struct sync_queue *q);
/* Returns an error of an optional sync since the last call, or ERR_OK. */
enum err sync_queue_take_failure(struct sync_queue *q);

#endif
