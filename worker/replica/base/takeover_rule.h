#ifndef WORKER_REPLICA_BASE_TAKEOVER_RULE_H
#define WORKER_REPLICA_BASE_TAKEOVER_RULE_H

#include "worker/replica/base/transport.h"

/*
 * Which member of etcd is the *source*, whose data the cluster goes on with (docs/decisions/0079). It is an election of Raft
 * with a single term. Only a node that has *locked* etcd out votes or is elected, because only its log is final.
 *
 * A vote goes to a node with a later log, or with an equal one and a higher id. A node that has voted is never elected, which
 * frees those that have voted for it. No other vote changes, so there is one source at most.
 */
struct takeover {
	struct peer_takeover own;
	struct bytes voter_sets; /* as in worker/etcdfile/directory.h */
	bool is_voter; /* after its last entry */
	bool is_source;
	/* Makes `locked` and `vote` durable, and with `is_source` the cluster's first configuration. It does not fail. */
	void (*save)(struct takeover *t, struct bytes founders);
};

/* Takes the latest reports of other nodes, and updates `own` and `is_source`. True: save it before anybody hears of it. */
bool takeover_decide(struct takeover *t, const struct peer_takeover *others, size_t count);

#endif
