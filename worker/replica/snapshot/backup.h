#ifndef WORKER_REPLICA_SNAPSHOT_BACKUP_H
#define WORKER_REPLICA_SNAPSHOT_BACKUP_H

#include "worker/replica/base/context.h"

/* GET /v1/backup. Only one backup can run at a time; it is answered as a stream (base/answer_streams.h). */
void backup_init(struct replica *r);
void backup_fini(struct replica *r);

/* Takes a request of this HTTP worker. Its answers are sent in later turns, as credit allows. On failure returns an error, and
 * sets *why to a text in static memory.
 *
 * The backup begins when this node has all that the leader had committed. With LEVEL_STALE it also begins when half of its time
 * is over, and its first answer then says that it is stale.
 *
 * `alone`: this node would form a cluster at its first write. It sends its empty state at once, and forms none for that, because
 * it could not be added to another cluster afterwards. */
enum err backup_ask(struct replica *r, bool alone, enum read_level level, uint32_t client, uint64_t id,
    struct bytes credential, struct instant deadline, const char **why);
/* As replica_hold_backup() and replica_repeat_backup(). */
void backup_hold(struct replica *r, uint32_t client, uint64_t id);
void backup_repeat(struct replica *r, uint32_t client, uint64_t id, struct buf keys);

/* Call it before raft runs. Asks for a read index if a backup waits for one. */
void backup_question(struct replica *r);
void backup_read_done(struct replica *r, const struct raft_read_done *done);
/* Call it after raft has run. Begins a backup that has waited. */
void backup_turn(struct replica *r);
/* Refuses a backup that the state lane has not begun by its deadline. */
void backup_tick(struct replica *r);
struct instant backup_deadline(const struct replica *r);
bool backup_is_on(const struct replica *r);

#endif
