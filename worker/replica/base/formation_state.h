#ifndef WORKER_REPLICA_BASE_FORMATION_STATE_H
#define WORKER_REPLICA_BASE_FORMATION_STATE_H

#include <stdbool.h>

/*
 * Has this node a cluster, and what does it do until it has one? Routing, the gate, the status and the warnings all ask here.
 *
 * The first four states are the ways to a cluster. The options choose one at the start (formation_open()). Each way has its own
 * protocol, in the file of members/ that is named below.
 *
 *	JOINING -> ALONE, LISTED	[cluster] bootstrap is set, and no address in [cluster] join has a cluster
 *	JOINING -> VISITING		the cluster refuses this node, because a member has its id
 *	ALONE, LISTED, JOINING -> BARRED	a cluster knows this node's id from lost data, or was formed with another list;
 *					with [cluster] join, the node asks to be added meanwhile
 *	any of these -> MEMBER		the node founds a cluster, or a member says that it was added (on_adopt())
 *	MEMBER -> BARRED		it has founded its cluster alone, and the leader of its old one calls (members/late_call.h)
 *					or its leader contradicts its committed log (members/lost_writes.h)
 *	MEMBER -> REMOVED		its removal is committed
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
	/* It must neither found a cluster nor serve one, and waits for an operator (formation.h). Requests are refused with the reason. */
	FORMATION_BARRED,
	/* It still asks to be added, and passes requests on to the members (visit.h). That holds even if it is barred. */
	FORMATION_VISITING,
	/* It has a log and a Raft core. */
	FORMATION_MEMBER,
	/* It keeps its log, and passes requests on to the members that it knows (removal.h). */
	FORMATION_REMOVED,
};

struct replica;

/* Derives the state from the facts in struct replica. */
enum formation_state formation_state(const struct replica *r);
/* Has it no cluster, and does its way to one lead through other nodes? That remains so while it is barred or visits. */
bool formation_needs_others(const struct replica *r);
/* Does it pass all requests on to a cluster of which it is no member? */
bool formation_passes_on(const struct replica *r);

#endif
