#ifndef WORKER_REPLICA_SNAPSHOT_BACKUP_ROTA_H
#define WORKER_REPLICA_SNAPSHOT_BACKUP_ROTA_H

#include "worker/replica/base/context.h"

/*
 * Decides which node makes the scheduled backups. The members stand in a line: the followers in the order of the
 * configuration, then the leader. A node with a recent backup tells those behind it. Each node steps in a little later than
 * the one before it, and all of them within half a period. A lost message causes a backup too many, never one too few.
 */
void backup_rota_init(struct replica *r);

/* Returns how many members stand before this one. */
int64_t backup_rota_place(const struct replica *r, uint64_t member);
/* See replica_backup_turn(). */
struct instant backup_rota_turn(struct replica *r, struct instant own_due, struct span every);
void on_backed_up(struct replica *r, uint64_t from, const struct peer_backed_up *m);

#endif
