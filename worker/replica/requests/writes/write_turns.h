#ifndef WORKER_REPLICA_REQUESTS_WRITES_WRITE_TURNS_H
#define WORKER_REPLICA_REQUESTS_WRITES_WRITE_TURNS_H

#include "worker/replica/requests/pending.h"
#include "worker/replica/state/state.h"

/*
 * Decides when a write enters the pipeline (pipeline.h): when the leader proposes it, or a follower forwards it. Writes that cannot go
 * at once wait in one fair queue, where their clients take turns by cost (docs/decisions/0068). They wait
 *
 *   - while the active clients are uneven (flow_accounts.h), and the pipeline is full. A client with less than its share there passes;
 *   - on the leader, while it is throttled (throttle.h), or the first of them finds no room in the log or on the disks (room.h).
 *
 * The writes of one client keep their order. A write is refused only when too little of its time is left. This node's own wait in STAGE_HELD.
 */
void write_turns_init(struct replica *r);
void write_turns_fini(struct replica *r);

/* Proposes, forwards or queues a write of this node. A leader must be known. */
void write_turns_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* On the leader, proposes or queues a write of another node, whose time is up after `left`. Returns the error of a refusal. */
enum err write_turns_take_forwarded(
    struct replica *r, uint64_t from, const struct peer_forward *m, uint64_t flow, struct span left);

/* Ends the wait of a write that leaves the queue. Returns the limit that holds the queue now. */
enum limit write_turns_end_wait(struct replica *r, struct waits *w);

/* Call it once a turn, after the new requests are routed. Lets the writes go whose turn has come. */
void write_turns_release(struct replica *r);
/* Call the first with each batch that was applied, and then the second for each request that waits for an entry of it. */
void write_turns_applied(struct replica *r, const struct apply_batch *w);
void write_turns_settle(struct replica *r, struct pending *p, struct span took);
/* Drops the writes of other nodes: their origins send them to the next leader. */
void write_turns_leader_changed(struct replica *r);
struct instant write_turns_deadline(const struct replica *r);

#endif
