#ifndef WORKER_REPLICA_BASE_NODES_H
#define WORKER_REPLICA_BASE_NODES_H

#include "worker/replica/base/context.h"

#define NODES_MAX (RAFT_MEMBERS_MAX * 2) /* how many are remembered */

/* Another node, as it described itself in its last hello. */
struct node {
	uint64_t incarnation, cluster, start;
	unsigned level; /* the highest feature level that it knows */
	char *id, *peer, *http, *build;
	char *peer_urls, *client_urls;
	char *zone; /* NULL: neither it nor the priority is known */
	unsigned priority;
	uint64_t founds, listed_cluster;
	struct instant pledged_until; /* members/etcd_formation.c */
	struct instant damaged_since; /* when it was dialed and said so; {0}: it is not (members/spare.c) */
	bool keeps_log; /* only its state is damaged */
	struct raft_pos log_base; /* then the entry before its log */
	uint64_t stands_for; /* as in its hello */
	struct peer_takeover report; /* members/takeover.c */
	struct instant report_until;
	char *list; /* the nodes that form or formed its cluster; empty: not said */
	char *dialed; /* the address at which this node dialed it; NULL: not dialed */
	char *dialed_me; /* the address at which it says it dialed this node; NULL: not said */
	uint64_t visits; /* the cluster to which it passes its requests without being a member; 0: none */
	bool
	    has_called_roll; /* it has dialed this node as a leader that has it on its roll (members/formation.c) */
	bool has_login_key; /* members/login_key.c */
	bool removed; /* it knows that it is no longer a member */
	bool reachable; /* the connection that this node dialed is open */
	bool connected; /* the connection that this node accepted is open */
	/* The cluster in the hello of that connection, on which its frames arrive. `cluster` may come from an older hello
	 * that was delayed on the other connection. */
	uint64_t sends_for;
	struct instant heard; /* its last frame while there was no leader (members/outage.c) */
	uint64_t log_first; /* as it last said; 0: unknown (snapshot/shipping.c) */
	uint64_t boot; /* from its last hello */
	/* How much of the log it has acknowledged to this leader, and in which term (members/rollback.c). */
	struct raft_pos accepted;
	uint64_t accepted_boot; /* the run of the node that did so */
	/* Its last request that is not a read, and the run of the node that sent it (requests/remote.c). */
	uint64_t asked_start, asked;
};

void nodes_init(struct replica *r);
void nodes_fini(struct replica *r);

/* NULL if it is unknown. */
struct node *node_find(const struct replica *r, uint64_t incarnation);
/* The node that answers at an address which this node dialed; NULL if none does. */
struct node *node_at(const struct replica *r, struct bytes address);
/* The same for the member's address or any of its peer URLs. */
struct node *node_at_member(const struct replica *r, const struct raft_member *m);
/* Is it the address of one of the member's peer URLs? The transport tries them all for the member's address. A second connection would
 * begin with the same routes, and each of its tries would replace the first connection at the other end. */
bool node_address_is_of(const struct raft_member *m, const char *address);
/* Iterates over all nodes; set *i to 0 first. NULL at the end. */
struct node *node_next(const struct replica *r, size_t *i);

/* This node, as its hello describes it. Borrows the texts. */
struct node node_of_self(const struct replica *r);
/* The member that a node becomes when it takes this place. It borrows from both. */
struct raft_member node_in_place_of(const struct node *n, const struct raft_member *place);
/* The id under which etcd's clients know a member. For any other node it is the incarnation. */
uint64_t replica_member_id(const struct replica *r, uint64_t incarnation);

/* Notes the hello of a connection. `dialed` is the address if this node dialed, otherwise NULL. */
void nodes_learn(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed);
/* The accepted connection has closed; the dialed connection has closed. */
void nodes_lose(struct replica *r, uint64_t incarnation);
void nodes_lose_dialed(struct replica *r, uint64_t incarnation);

#endif
