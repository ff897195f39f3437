#ifndef WORKER_REPLICA_DATADIR_NEW_CLUSTER_H
#define WORKER_REPLICA_DATADIR_NEW_CLUSTER_H

#include "common/os/disk.h"
#include "worker/kv/kv.h"
#include "worker/kv/table/tables.h"
#include "worker/raft/config.h"
#include "worker/raft/entry.h"
#include "worker/replica/datadir/identity.h"

/*
 * Turns an existing state into a new cluster with one node. The state comes from a backup, or from the only survivor
 * of a cluster.
 *
 * The new cluster has its own id, so that nodes of the old one are never heard again (M9, M12). Its log and its
 * revisions begin at a base above all that were ever used (revision_base.h). The log has no entries; the members are
 * stored in the state.
 *
 * Before anything is changed, new_cluster_note() writes the plan to DATA/unfinished. While that file exists, no node
 * starts, and the work can be continued from any step. The identity is written last.
 */
#define UNFINISHED_NOTE "unfinished"
enum new_cluster_work {
	NEW_CLUSTER_RESTORE = 1,
	NEW_CLUSTER_RECOVER = 2,
};

struct new_cluster {
	enum new_cluster_work work;
	struct identity next; /* the new incarnation and cluster, with this node as the only member */
	struct raft_pos base; /* where its log begins; {0, 0}: not known yet */
	uint64_t time_ms; /* the log time at `base` */
	/* NEW_CLUSTER_RECOVER: the suffix of the old files' names, and the members of the old cluster. Otherwise
	 * NULL, but a standby has the history of its state in `aside`. */
	char *aside;
	struct blob *others;
	uint64_t parent; /* the cluster whose data it gets; 0: unknown. Not part of the note */
};

/* Plans a new incarnation of node `id`, alone in a new cluster. Its numbers are random. */
struct new_cluster new_cluster_plan(
    enum new_cluster_work work, const char *id, const char *peer, const char *http);
/* The same with the addresses of an old member, and the ids under which etcd's clients know it and its cluster. */
struct new_cluster new_cluster_plan_for(
    enum new_cluster_work work, const char *id, const struct raft_member *old);
void new_cluster_free(struct new_cluster *r);
/* Sets the new cluster's beginning: `base` is its index and its revision. The other two are the old cluster's last. */
void new_cluster_begin_at(struct new_cluster *r, uint64_t base, uint64_t last_term, uint64_t time_ms);

/* Writes the plan durably. */
enum err new_cluster_note(const struct new_cluster *r, struct disk *d);
/* Removes the plan durably. */
enum err new_cluster_remove_note(struct disk *d);
/* Reads the plan. Errors: ERR_NOT_FOUND (there is none; not logged), ERR_DAMAGED (logged). */
enum err new_cluster_read(struct new_cluster *out, struct disk *d);
/* For a node that starts. ERR_CONFLICT if there is a plan that was not completed; logs what to do. */
enum err new_cluster_check(struct disk *d);

/* Lets `fill` make a new state, and puts that in force in place of the old one. */
enum err new_cluster_replace_state(
    struct tables *tables, enum err (*fill)(void *arg, struct table *t), void *arg);
/* Moves the state to the position at which the new cluster begins, unless it is there already. Commits. */
enum err new_cluster_move_state(const struct new_cluster *r, struct kv *kv);
/* Has that been done, perhaps by an interrupted run? */
bool new_cluster_has_moved(const struct new_cluster *r, const struct kv *kv);
/* Call it when the state is complete and durable. Creates the log, writes the identity, and removes the plan. */
enum err new_cluster_finish(struct new_cluster *r, struct disk *d, uint64_t segment_bytes);

#endif
