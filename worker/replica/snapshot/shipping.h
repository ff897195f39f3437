#ifndef WORKER_REPLICA_SNAPSHOT_SHIPPING_H
#define WORKER_REPLICA_SNAPSHOT_SHIPPING_H

#include "worker/replica/base/context.h"

/*
 * Decides which node ships the continuous backup, and holds the log for it (docs/decisions/0080). A node with a healthy shipper tells
 * the others. When those hear nothing, or its state lags, they step in, in the order of the rota (backup_rota.h). Two shippers do no
 * harm, and one gives way when it hears of the other. A node that stops has the turn until the target has what it has committed.
 */
void shipping_init(struct replica *r);

/* Call it once a turn. */
void shipping_turn(struct replica *r);
/* See replica.h. */
struct ipc_duty shipping_take_report(struct replica *r, const struct ipc_shipper *report);
void shipping_show(struct replica *r, bool has_target);
void shipping_stop(struct replica *r, bool has_worker);
/* Can no node of this cluster have shipped this entry yet? Then a target that has it got it from other disks, even if the tags are equal. */
bool shipping_rules_out(const struct replica *r, uint64_t index);
void on_shipped(struct replica *r, uint64_t from, const struct peer_shipped *m);
void on_compacted(struct replica *r, uint64_t from, const struct peer_compacted *m);
/* When its hold on the log ends, or the note of an owed base is tried again. */
struct instant shipping_deadline(const struct replica *r);

#endif
