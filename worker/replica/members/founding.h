#ifndef WORKER_REPLICA_MEMBERS_FOUNDING_H
#define WORKER_REPLICA_MEMBERS_FOUNDING_H

#include "worker/replica/base/context.h"
#include "worker/replica/members/founding_verdict.h"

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
/* Among several founders, EVIDENCE_CLAIM holds until each such node, and each damaged one, has said hello as an empty one. */
void founding_record_survivor(struct replica *r, struct bytes id, uint64_t incarnation);
void founding_hear(struct replica *r, const struct peer_hello *hello, bool is_dialed);
/* Sets evidence that comes and goes. */
void founding_observe(struct replica *r, enum founding_evidence evidence, bool holds);

/* Does any of this evidence count? */
bool founding_has(const struct replica *r, unsigned evidence);
/* The cluster that knows this node's id from lost data; 0: none counts. */
uint64_t founding_claimant(const struct replica *r);

/* Sets r->barred if the verdict bars the node. */
enum founding_verdict founding_judge(struct replica *r, enum founders founders);

#endif
