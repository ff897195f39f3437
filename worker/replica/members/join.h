#ifndef WORKER_REPLICA_MEMBERS_JOIN_H
#define WORKER_REPLICA_MEMBERS_JOIN_H

#include "worker/replica/base/context.h"

/*
 * Decides what to ask the addresses in [cluster] join, one after the other, and what their answers mean (docs/decisions/0012).
 *
 * 1. With [cluster] bootstrap, the node first asks each address for its cluster. It may found one if none has any, or none answers.
 *    A node that denies access has a cluster. One that answers with another error is asked again.
 *    If the node meets a cluster before it has founded one, it goes on with step 2.
 * 2. The node asks to be added, with growing pauses. No answer makes it a member: the leader does that, over the connections between
 *    nodes. If its id is in use, it asks for the members, and visits them (visit.h).
 * 3. A member asks each address for its cluster until that is its own, because two nodes may have founded clusters at the same time.
 *    While it knows no leader it asks them all again, because the members may have moved (addresses.h).
 */
void join_init(struct replica *r);
void join_fini(struct replica *r);

/* These two are replica_join() and replica_on_join_answer(). */
bool join_start(struct replica *r, const struct join_client *client);
void join_hear(struct replica *r, const struct join_answer *a);

void join_tick(struct replica *r);
struct instant join_deadline(const struct replica *r);
/* Says why the node has not been added yet. The caller frees the text. */
char *join_describe_wait(const struct replica *r);

#endif
