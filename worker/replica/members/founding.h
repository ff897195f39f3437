#ifndef WORKER_REPLICA_MEMBERS_FOUNDING_H
#define WORKER_REPLICA_MEMBERS_FOUNDING_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/founding_verdict.h"
#include "worker/replica/members/member_list.h"

/* Keeps the evidence for founding_verdict.h, and bars the node when the verdict says so. */

void founding_init(struct replica *r);
void founding_fini(struct replica *r);

/* Call it when the node begins to take calls. It listens for [cluster] listen_first from then on. */
void founding_listen(struct replica *r);
struct instant founding_listens_until(const struct replica *r);
bool founding_has_listened(const struct replica *r);

/* Records evidence that lasts, and judges. `cluster` is the one that it concerns. */
void founding_record(struct replica *r, enum founding_evidence evidence, uint64_t cluster);
/* The same for EVIDENCE_OTHER_LIST. Copies the explanation. */
void founding_record_other_list(struct replica *r, const char *explanation);
/* Sets evidence that comes and goes. */
void founding_observe(struct replica *r, enum founding_evidence evidence, bool holds);

/* A survivor has claimed this node, is too old to be heard, or has answered as a damaged member. Among several founders, EVIDENCE_CLAIM holds until each one has
 * said hello as an empty node. */
void founding_record_survivor(struct replica *r, struct bytes id, struct bytes peer, uint64_t incarnation);
void founding_hear(struct replica *r, const struct peer_hello *hello, bool is_dialed);
/* Why survivors keep this node from founding; NULL: none does. */
const char *founding_survivor_problem(const struct replica *r);
/* Writes the addresses of those that are not listed, and returns their number. An empty node that joins over HTTP dials nobody. */
size_t founding_survivor_peers(
    const struct replica *r, const struct member_list *listed, struct bytes *addresses);

/* Does any of this evidence count? */
bool founding_has(const struct replica *r, unsigned evidence);
/* The cluster that knows this node's id from lost data; 0: none counts. */
uint64_t founding_claimant(const struct replica *r);

/* Moves the node to FORMATION_BARRED if the verdict bars it, unless it visits. */
enum founding_verdict founding_judge(struct replica *r, enum founders founders);
/* Has a verdict barred it? That remains so when it visits, or is added to a cluster. */
bool founding_has_barred(const struct replica *r);

#endif
