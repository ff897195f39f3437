#ifndef WORKER_REPLICA_PARTS_H
#define WORKER_REPLICA_PARTS_H

#include "worker/replica/base/context.h"

/* Each of these calls one column of parts.def. replica_deadline(), replica_tick(), replica_cancel() and replica_forget() call the others. */
void parts_init(struct replica *r);
void parts_fini(struct replica *r);
void parts_read_done(struct replica *r, const struct raft_read_done *done);
void parts_leader_changed(struct replica *r);

#endif
