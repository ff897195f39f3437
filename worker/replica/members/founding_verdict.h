#ifndef WORKER_REPLICA_MEMBERS_FOUNDING_VERDICT_H
#define WORKER_REPLICA_MEMBERS_FOUNDING_VERDICT_H

#include "worker/replica/base/formation_state.h"

/* May a node without a cluster found one (docs/decisions/0108)? The protocols record the facts, and this decides. Pure. */

enum founding_evidence {
	/* Of an existing cluster. */
	EVIDENCE_CLAIM =
	    1 << 0, /* a member knows this node's id from lost data; or there is a survivor (founding.h) */
	EVIDENCE_ROLL = 1 << 1, /* a confirmed leader has called this node as a member */
	EVIDENCE_LEFT_OUT =
	    1 << 2, /* the other listed nodes have founded a cluster without this incarnation */
	EVIDENCE_OTHER_LIST = 1 << 3, /* one of them is in a cluster that was founded with another list */
	EVIDENCE_MEMBER =
	    1 << 4, /* a member answers at an address that this node dials, if only as a damaged one */
	/* Of a mistake. */
	EVIDENCE_ETCD_CALL = 1 << 5, /* a running etcd dials this address */
	EVIDENCE_LISTS_DIFFER = 1 << 6,
	EVIDENCE_UNPROTECTED = 1 << 7, /* the cluster would lack this node's first admins */
	EVIDENCE_ALL = (1 << 8) - 1,
};

/* Who has agreed that this node founds the cluster now. */
enum founders {
	FOUNDERS_TOO_FEW,
	FOUNDERS_MAJORITY, /* and it has waited for the rest */
	FOUNDERS_ALL,
};

struct founding_facts {
	enum formation_state way; /* one of the first four */
	bool is_alone; /* the options name no other founder */
	bool is_forced; /* [cluster] new_cluster */
	bool
	    has_listened; /* for an old cluster; with FORMATION_JOINING, for the cluster of a claim to add this node */
	unsigned evidence; /* enum founding_evidence */
	enum founders founders;
};

enum founding_verdict {
	FOUNDING_WAITS,
	FOUNDING_FOUNDS,
	FOUNDING_JOINS, /* there is a cluster, which may add the node */
	/* The node is barred until an operator acts. */
	FOUNDING_HAS_LOST_DATA,
	FOUNDING_IS_LEFT_OUT,
	FOUNDING_HAS_OTHER_LIST,
	FOUNDING_IS_UNPROTECTED,
};

/* The evidence that the operator has not overruled. */
unsigned founding_evidence_of(const struct founding_facts *f);
enum founding_verdict founding_verdict_of(const struct founding_facts *f);

#endif
