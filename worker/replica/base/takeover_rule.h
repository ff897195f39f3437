#ifndef WORKER_REPLICA_BASE_TAKEOVER_RULE_H
#define WORKER_REPLICA_BASE_TAKEOVER_RULE_H

#include "common/clock.h"
#include "worker/raft/entry.h"
#include "worker/replica/base/transport.h"

/*
 * Which member of etcd is the *source*, whose data the cluster goes on with (docs/decisions/0079). It is an election of Raft
 * with a single term. Only a node that has *locked* etcd out votes or is elected, because only its log is final.
 *
 * A vote goes to a node with a later log, or with an equal one and a higher id. A node that has voted is never elected, which
 * frees those that have voted for it. No other vote changes, so there is one source at most.
 *
 * The *outline* of a member's data consists of pairs of u64. The first TAKEOVER_DIGESTS are a revision and a digest of the keys
 * at that revision, or zeros. The others are a term and an index: of its snapshot, and of the last entry of each term. All nodes
 * keep the source's outline, so that a node which comes later can compare.
 */
#define TAKEOVER_DIGESTS 2
#define TAKEOVER_OUTLINE_BYTES_MAX ((size_t)16 * 1024)

struct takeover {
	struct peer_takeover own; /* borrows its outline */
	/* About its files of etcd: */
	struct raft_pos committed;
	uint64_t written_by; /* they were restored from a snapshot of this cluster of Holdfast; or 0 */
	bool may_undo_restore; /* etcd has changed nothing since, and the node is to join a running cluster */
	bool has_data;
	bool is_voter; /* after its last entry */
	struct bytes voter_sets; /* as in worker/etcdfile/directory.h; empty: it goes on alone */
	struct bytes removed; /* the ids (u64) of the members that its committed entries have removed */
	bool listens_first; /* as a lone founder does, because no other voter would notice an old copy */

	/* Makes `locked`, `vote` and `source` durable, and with `is_source` the cluster's first configuration. */
	enum err (*save)(struct takeover *t, struct bytes founders);

	/* The rest begins with zeros. */
	bool is_source;
	bool is_over; /* it hears a node that has taken over */
	bool lacks_members; /* nothing happens until an operator starts another member */
	struct buf source; /* the source's outline; empty: unknown. The owner frees it */
	struct instant listens_until; /* members/takeover.c, like the next */
	bool has_warned;
};

/* Why a node must not lock etcd out. */
enum takeover_doubt {
	TAKEOVER_NO_DOUBT,
	TAKEOVER_KEYS_DIFFER, /* from those of the other node, at the same revision */
	TAKEOVER_REVISIONS_DIFFER, /* at the same index, or its own lies beyond the import */
	TAKEOVER_NO_IMPORT, /* the other node's cluster began empty */
	TAKEOVER_RESTORED, /* from a snapshot of the other node's cluster */
	TAKEOVER_ETCD_WENT_ON, /* it has a committed entry that the source lacks */
	TAKEOVER_PUT_BACK, /* it has a vote for a later log than it has now */
};

/* Judges a report when it arrives, and keeps the source's outline. */
enum takeover_doubt takeover_hear(struct takeover *t, const struct peer_takeover *p);
/* Takes the latest reports of other nodes, and updates `t`. True: save it before anybody hears of it. */
bool takeover_decide(struct takeover *t, const struct peer_takeover *others, size_t count);

#endif
