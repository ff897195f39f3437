#ifndef WORKER_CONSENSUS_REPAIR_REPAIR_H
#define WORKER_CONSENSUS_REPAIR_REPAIR_H

#include "common/conf/conf.h"
#include "worker/raft/config.h"
#include "worker/replica/datadir/repair_note.h"

/*
 * Repairs a damaged data directory while the consensus worker opens the replica, if [node] repair allows it
 * (worker/replica/datadir/repair_note.h). If the node must not repair itself, the process logs the reason, changes no file,
 * and ends with status 74. After a failed read it ends with 71 instead, and its successor reads the files again.
 */
struct repair {
	const struct conf *conf;
	struct disk *disk;
	struct tables *tables;
	int listener; /* of the peer port; borrowed */
	/* The node must be added again: at these addresses for clients, or if there are none, by the members in `peers`, in etcd's
	 * way. NULL: it need not. */
	char *join;
	struct raft_config peers;
	const char *others; /* the members that DATA/repair names, while it is followed; else "" */
	char *lost; /* why the state is missing; NULL: it is not */
	bool noted; /* DATA/repair exists, and is to be removed when this start has succeeded */
	bool doubts_note; /* DATA/repair is being followed, and reports only a failed read */
	bool tried[PART_STATE + 1]; /* the parts that were already repaired in this start */
};

/* Call it before the state is opened. Continues a repair that an earlier process has noted. */
void repair_begin(struct repair *r, const struct conf *c, struct disk *d, struct tables *ts, int listener);
/* Repairs a part that replica_open() found damaged. The caller then opens the replica again. */
void repair_damage(struct repair *r, enum replica_part part);
/* Call it when the replica is open. */
void repair_done(struct repair *r);

#endif
