#ifndef WORKER_REPLICA_STATE_WINDOW_SAVER_H
#define WORKER_REPLICA_STATE_WINDOW_SAVER_H

#include "worker/kv/history/window_format.h"
#include "worker/replica/base/context.h"

/*
 * Keeps the files of the window (window_files.h) in step with the state. When disk space gets short, or a write to them fails, it
 * *pauses*: the files are removed for a while, and the node goes on.
 *
 * All but the first two functions are for the state lane. `now_ms` is log time.
 */
void window_saver_init(struct replica *r);
void window_saver_fini(struct replica *r);

struct window_owner window_owner_of(const struct replica *r);

/* As window_files_load() and window_files_clear(), for the replica's window. */
enum err window_saver_load(struct replica *r);
enum err window_saver_clear(struct replica *r);

/* Appends the new revisions to the files, so that little is left for the commit. */
enum err window_saver_append(struct replica *r);
/* Saves the new revisions durably. Call it before they are committed: after a crash, files that end before the state are of no
 * use. ERR_NO_RESOURCES: they are behind, so there must be no commit yet. */
enum err window_saver_sync(struct replica *r);
/* The same, but leaves the syncs in the queue of the value files, for which the commit waits. */
enum err window_saver_queue_syncs(struct replica *r);
/* As window_files_purge(). Its error need not end the node. */
enum err window_saver_purge(struct replica *r);
/* Do the files lack revisions, because the process has no descriptor for them? */
bool window_saver_is_behind(const struct replica *r);

enum err window_saver_pause(struct replica *r, uint64_t now_ms, const char *why);
/* Ends a pause that has lasted long enough, if the revisions in memory fit into `spare_bytes` of disk space. */
enum err window_saver_resume(struct replica *r, uint64_t now_ms, uint64_t spare_bytes);
bool window_saver_is_paused(const struct replica *r);

#endif
