#ifndef TESTS_SIM_SWAP_H
#define TESTS_SIM_SWAP_H

#include "tests/sim/plan.h"
#include "worker/offline/takeover_files.h"
#include "worker/replica/replica.h"

/*
 * In a universe with plan.swapped, all nodes begin as members of an etcd whose keys are those of a backup. Of that etcd there are
 * only the terms of each log. An operator replaces it node by node, and sometimes starts it again. The election, the guard, the
 * import and the images are the worker's own. Nodes die in each of their steps, and wires are cut.
 *
 * The laws: there is one source, and it has all that etcd has committed; etcd commits nothing afterwards; a guard that a node has
 * reported stays; no sound member is refused; and one on which etcd has gone on is refused before it writes a guard.
 *
 * A member that has more writes than the import is refused too.
 */
#define SWAP_ENTRIES_MAX 256

struct universe;
struct node;

struct swap_member {
	enum { SWAP_ETCD, SWAP_HOLDFAST, SWAP_DONE } runs;
	uint64_t terms[SWAP_ENTRIES_MAX], last, commit; /* etcd's log; its snapshot has the index 0 */
	bool has_wal_dir;
	bool comes_last; /* when the others have taken over */
	bool has_locked; /* its guard is durable */
	bool went_on; /* beyond the source's log, or as in the next */
	bool has_more_writes; /* its revision lies beyond the imported one */
	bool was_emptied;
	struct takeover rule; /* this and the rest are of the present life */
	struct takeover_files files;
	struct buf outline, voters, source;
};

struct swap {
	struct blob *backup; /* NULL: the universe has no swap */
	struct random dice;
	struct swap_member members[NODES_MAX];
	uint64_t term; /* etcd's last */
	struct raft_pos committed;
	const struct node *source;
	bool is_in_model;
};

/* Shares the backup. Call it after universe_begin(). */
void swap_start(struct universe *u, struct blob *backup);
void swap_fini(struct universe *u);
/* Has some member not taken over yet? */
bool swap_is_running(const struct universe *u);
/* The node must not start, because etcd runs there. */
bool swap_holds(const struct node *n);
/* It turns clients away. */
bool swap_is_unfinished(const struct node *n);

/* Does what the consensus worker does before it opens the replica. Call it after installer_configure(). */
enum err swap_open(struct node *n, struct initial_cluster *initial);
void swap_on_turn(struct node *n);
/* The node has refused to start. False if that has nothing to do with the swap. */
bool swap_explains_refusal(struct node *n);

#endif
