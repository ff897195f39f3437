#ifndef WORKER_SNAPSHOT_BACKUP_H
#define WORKER_SNAPSHOT_BACKUP_H

#include "worker/base/context.h"

/* GET /v1/backup. Only one backup can run at a time; it is answered as a stream (base/answer_streams.h). */
void backup_init(struct replica *r);
void backup_fini(struct replica *r);

/* Begins a backup for this HTTP worker. Its answers are sent in later turns, as credit allows. On failure returns an
 * error, and sets *why to a text in static memory. */
enum err backup_ask(struct replica *r, uint32_t client, uint64_t id, struct bytes credential,
    struct instant deadline, const char **why);
/* Refuses a backup that the state lane has not begun by its deadline. */
void backup_tick(struct replica *r);
struct instant backup_deadline(const struct replica *r);

#endif
