#ifndef WORKER_CONSENSUS_JOINING_JOIN_H
#define WORKER_CONSENSUS_JOINING_JOIN_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * Asks the addresses in [cluster] join over HTTP, one after the other, until join_end(). It skips this node's own
 * address. A lane sends the requests; everything else happens on the loop's thread.
 */
enum join_purpose {
	/* A node without a cluster asks to be added. It sends POST /v1/members with its id and its advertised
	 * addresses, and repeats that with growing pauses. It logs each reason for a refusal once. The answer does
	 * not make the node a member: the leader does, over the connections between nodes. */
	JOIN_ADD,
	/* A node that may found a cluster first sends GET /v1/status to all addresses. If one of them belongs to a
	 * cluster, the node asks to be added to it. If none does, or none answers, it may found one. A node that
	 * denies access has a cluster. One that answers with another error is asked again. */
	JOIN_FOUND,
	/* A member checks that the addresses belong to its own cluster. It asks each one at least once a minute until
	 * it confirms that. */
	JOIN_COMPARE,
};

struct join_hooks {
	/* JOIN_ADD: another member of the cluster has this node's id. Borrowed for the call. */
	void (*refused)(void *arg, const struct replica_refusal *refusal);
	/* JOIN_ADD: called after each answer, with the first address that refuses this node or fails in TLS, and its
	 * reason. NULL if there is none. Borrowed. */
	void (*hindered)(void *arg, const char *obstacle);
	/* JOIN_FOUND: no address belongs to a cluster. They are not asked again. */
	void (*alone)(void *arg);
	/* JOIN_COMPARE: this address belongs to another cluster. Called for each answer that says so. */
	void (*other_cluster)(void *arg, const char *address, uint64_t cluster);
	/* JOIN_COMPARE: a node of this cluster has answered. `peers` are its peer address and those of the members
	 * that it knows. Borrowed. */
	void (*told)(void *arg, const struct bytes *peers, size_t count);
};

struct join_wish {
	enum join_purpose purpose;
	const char *addresses; /* as in [cluster] join; copied by join_start() */
	uint64_t incarnation, cluster; /* of this node */
	uint64_t seed; /* for the random part of the pauses */
	const struct join_hooks *hooks;
	void *arg;
};

struct join;

/* Begins to ask in the next turn. The worker must outlive it. JOIN_ADD without an address to ask ends the
 * process. */
struct join *join_start(const struct worker *w, const struct join_wish *wish);
/* JOIN_COMPARE: while this node knows no leader, it keeps asking all addresses, because the members may have
 * moved. */
void join_set_leaderless(struct join *j, bool leaderless);
/* Stops asking. Returns at once, and frees the memory later, when a request in progress has ended. Accepts NULL. */
void join_end(struct join *j);

#endif
