#ifndef WORKER_REPLICA_BASE_FORMATION_STATE_H
#define WORKER_REPLICA_BASE_FORMATION_STATE_H

/*
 * Has this node a cluster, and what does it do until it has one? Routing, the gate, the status and the warnings all ask here.
 *
 * The first four states are the ways to a cluster. The options choose one at the start (formation_open()). Each way has its own
 * protocol, in the file of members/ that is named below. The table in formation_state.c has the legal moves.
 *
 * A node enters only one cluster, always through form() in members/formation.c. It stays in its state until its log is on disk.
 */
enum formation_state {
	/* It needs no other node, but requests wait while it listens for an old cluster. Then it answers reads from its empty state,
	 * and its first write founds a cluster (formation.h). If [cluster] members names only this node, it founds without a write. */
	FORMATION_ALONE,
	/* It founds a cluster with all nodes of [cluster] members, or learns that they have (formation.h). Requests wait.
	 * A lone node with [access] first_admin counts as a list of one, because its empty state would be open. */
	FORMATION_LISTED,
	/* It asks the addresses in [cluster] join, or those of a repair, to add it (join.h). Requests wait. */
	FORMATION_JOINING,
	/* It has an initial cluster, which it joins, founds or takes over from etcd (etcd_formation.h). Requests wait. */
	FORMATION_ETCD,
	/* It has no cluster and must not found one, but a leader may add it (founding.h). Requests are refused with the reason. */
	FORMATION_BARRED,
	/* It still asks to be added, and passes requests on to the members (visit.h). Nor does it found a cluster. */
	FORMATION_VISITING,
	/* It has a log and a Raft core. */
	FORMATION_MEMBER,
	/* It keeps its log, stays silent, and waits for an operator (late_call.h, lost_writes.h). Requests are refused with the reason. */
	FORMATION_BARRED_MEMBER,
	/* It keeps its log, and passes requests on to the members that it knows (removal.h). */
	FORMATION_REMOVED,
	/* replica_open() is still reading the data directory. */
	FORMATION_OPENING,
};

struct replica;

enum formation_state formation_state(const struct replica *r);
/* Asserts that the move is legal. Takes `why`, which tells people why the node is barred, visits or was removed; otherwise it is NULL. */
void formation_move(struct replica *r, enum formation_state to, char *why);
/* Does it refuse all requests, with or without a log? */
bool formation_is_barred(const struct replica *r);
/* Has it no cluster, and does its way to one lead through other nodes? That remains so while it is barred or visits. */
bool formation_needs_others(const struct replica *r);
/* Does it pass all requests on to a cluster of which it is no member? */
bool formation_passes_on(const struct replica *r);

#endif
