#ifndef WORKER_REPLICA_REQUESTS_ADMIN_HEALTH_H
#define WORKER_REPLICA_REQUESTS_ADMIN_HEALTH_H

#include "worker/replica/base/context.h"

/*
 * Answers load balancers that ask whether this node can serve clients (/readyz). The node tries a linearizable read.
 * It reports a failure only when no read has succeeded for two election timeouts, so a change of leader does not take
 * all nodes out of the load balancer. Probes within 100 ms share one read. A node that cannot serve reads from its
 * own state (unformed, removed or quarantined) knows that without a read, and answers at once.
 */
void health_init(struct replica *r);
void health_fini(struct replica *r);

/* The number of waiting probes. */
size_t health_count(const struct replica *r);
/* A client's probe. It is answered with the node's status, at its deadline at the latest. */
void health_ask(struct replica *r, uint32_t client, uint64_t id, struct instant deadline);
void health_cancel(struct replica *r, uint32_t client, uint64_t id);
/* Drops all probes of this client. */
void health_forget(struct replica *r, uint32_t client);

/* Call it once a turn before raft runs: asks raft for a read index if probes wait. */
void health_question(struct replica *r);
/* Call it once a turn after raft has run: answers the probes whose result is known. */
void health_answer(struct replica *r);
void health_read_done(struct replica *r, const struct raft_read_done *done);
struct instant health_deadline(const struct replica *r);

/* Has a read succeeded within the last two election timeouts? Call it for members only. */
bool health_is_good(const struct replica *r);
/* Does a probe or a question wait? */
bool health_is_busy(const struct replica *r);

#endif
