#ifndef WORKER_REPLICA_REQUESTS_WRITES_PROPOSAL_H
#define WORKER_REPLICA_REQUESTS_WRITES_PROPOSAL_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/* On the leader, turns a write into a log entry or refuses it. */

/* ERR_OK: the write was proposed, and only then *pos is set; or it was moved to another stage, or answered. Otherwise it stays where it is. ERR_BUSY: too many bytes are
 * uncommitted. ERR_LIMITED: it must wait for room on the disks. */
enum err propose_write(struct replica *r, struct pending *p, struct raft_pos *pos);
/* Like raft_propose(), for a well-formed kv_command; also ERR_LIMITED. Adds the allowance and the time of day, if the feature
 * level has them. */
enum err propose_command(struct replica *r, struct bytes command, struct raft_pos *pos);
/* The same for a command whose cost is known. */
enum err propose_with_cost(
    struct replica *r, struct bytes command, struct write_cost cost, struct raft_pos *pos);
/* True if a write proposed now would be applied only after `left`: proposing it would be wasted work. */
bool proposal_is_vain(const struct replica *r, struct span left);
#define REFUSED_LATE                                                                                         \
	"the leader could not execute this write in the time that is left for it; repeat it later"

/* Answer a write that is not proposed: because disks are full; because too many bytes wait for a majority; because
 * the cluster's feature level is lower than the write needs. */
void refuse_for_space(struct replica *r, struct pending *p);
void refuse_more_writes(struct replica *r, struct pending *p);
void refuse_for_level(struct replica *r, struct pending *p);
/* Returns what to append to the text of ERR_FULL for this request; mostly nothing. */
const char *proposal_hint_for_full(const struct pending *p);

#endif
