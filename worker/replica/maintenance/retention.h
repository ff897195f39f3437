#ifndef WORKER_REPLICA_MAINTENANCE_RETENTION_H
#define WORKER_REPLICA_MAINTENANCE_RETENTION_H

#include "worker/replica/base/context.h"

/*
 * Keeps the window of the state (worker/kv/history/window.h) within its age and its memory, and keeps its files up to date. When
 * disk space gets short, or a write to them fails, they are removed for a while, and the node goes on.
 */
void retention_init(struct replica *r);
void retention_fini(struct replica *r);
/* Loads the window. Call it when the state is open, before the lanes start. */
enum err retention_open(struct replica *r);

/* For the state lane. Updates the window's metrics. */
void retention_show(struct replica *r);
/* For the state lane. Appends the new revisions to the files, so that little is left for the commit. */
enum err retention_save(struct replica *r);
/* For the state lane. Saves the new revisions durably. Call it before they are committed: after a crash, files that end before
 * the state are of no use. */
enum err retention_prepare_commit(struct replica *r);
/* For the state lane. Do the files lack revisions, because the process has no descriptor for them? */
bool retention_is_behind(const struct replica *r);
/* For the state lane. An image has replaced the state, so its past is unknown. Call it before anything is applied. */
enum err retention_restart(struct replica *r);

/* Call it once a turn. */
void retention_turn(struct replica *r);
struct instant retention_deadline(const struct replica *r);

#endif
