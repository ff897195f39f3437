#ifndef WORKER_REPLICA_STATE_WINDOW_FILES_H
#define WORKER_REPLICA_STATE_WINDOW_FILES_H

#include "common/os/disk.h"
#include "worker/kv/history/window.h"

/*
 * A copy in DATA/window of the revisions that the window has in memory. It lets them survive a restart and a power
 * failure. If anything in it is lost or damaged, the window is shorter, but never wrong.
 *
 * A file is named by its base revision, %016x. It begins with format (u32), cluster, incarnation and base (u64 each). The
 * revisions after the base follow, each as an encoded window_revision and a CRC-32C of the file's head and all its
 * revisions so far. Each run begins a new file, so a file may repeat the end of the one before. The later
 * file counts.
 *
 * Format 2 has the base's time of day (u64) at the end of its head. Format 1 has no times of day. It is still written for revisions
 * that have none, so that an earlier version can read them.
 *
 * One thread at a time may use them.
 */
struct window_files;

struct window_files_options {
	struct disk *disk; /* borrowed */
	uint64_t file_bytes; /* a file of this size gets no more revisions; at most WINDOW_FILE_BYTES_MAX */
	/* window_files_load() calls it after each file. May be NULL. */
	void (*progress)(void *arg, uint64_t done, uint64_t total);
	/* Returns the queue for their syncs, or NULL to sync at once. It may change after window_files_sync(). May be NULL. */
	struct sync_queue *(*find_queue)(void *arg);
	void *arg;
};
/* Writes wait while a file is removed, so files are small. */
#define WINDOW_FILE_BYTES_MAX ((size_t)4 * 1024 * 1024)

/* Does not use the disk yet. */
struct window_files *window_files_new(const struct window_files_options *o);
/* The files stay. */
void window_files_free(struct window_files *f);

/* Call one of these two first. Both fail if files cannot be listed, or durably removed. */

/* Fills an empty window with the revisions that lead up to its newest one without a gap. Removes files that are of no
 * use for that, and durably cancels the revisions that are ahead of the window. Call window_files_save() soon. It also
 * fails if a file cannot be read although it is not damaged, and the past is then kept for the next start. */
enum err window_files_load(struct window_files *f, struct window_owner owner, struct window *w);
/* Removes all files, so that no crash brings them back. The next save writes all revisions that the window has in memory. */
enum err window_files_clear(struct window_files *f, const struct window *w);

/* Appends the revisions that are new in the window. Removes files that have left the window. Uses no
 * space that is reserved for a full disk. A lack of descriptors is no error: a later save catches up. After an error of
 * either function, call window_files_clear(). */
enum err window_files_save(struct window_files *f, struct window_owner owner, struct window *w);
/* Call it after a save. Leaves no file with a revision that has left the window's memory. After an error the files are still of use. */
enum err window_files_purge(struct window_files *f, struct window_owner owner, struct window *w);
/* Has the last save lacked a descriptor? After a commit, a restart would then lose the past. */
bool window_files_are_behind(const struct window_files *f);
/* Makes the saved revisions durable. */
enum err window_files_sync(struct window_files *f);
/* Only queues the syncs for that. If one fails, a later save or sync returns its error. */
enum err window_files_queue_syncs(struct window_files *f);

#endif
