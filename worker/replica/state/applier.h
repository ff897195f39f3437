#ifndef WORKER_REPLICA_STATE_APPLIER_H
#define WORKER_REPLICA_STATE_APPLIER_H

#include "worker/kv/history/feed.h"
#include "worker/replica/base/slow_entries.h"
#include "worker/replica/base/state_hashes.h"
#include "worker/replica/base/work.h"
#include "worker/replica/state/leader_clock.h"

/* Changes the state on its lane: applies committed entries in order, and switches to a state that came as an image. */

/* The result of a write that this node was asked for: a slice of apply_batch.results. */
struct write_outcome {
	uint64_t number, index;
	size_t from, size;
};

struct apply_batch {
	struct work work;
	/* Runs on the loop, when r->meta includes the entries. Borrows the batch. */
	void (*done)(struct replica *r, const struct apply_batch *w);
	struct entries entries; /* consecutive, beginning after r->submitted */
	uint64_t reserved; /* the disk space for them (space_reserve()); done() settles what is left of it */
	bool may_defer; /* rows may be removed after the batch; applier_submit() sets it */
	bool watched; /* there are watches, which want the feed */
	bool previous; /* one of them wants replaced records */
	struct leader_clock clock; /* applier_submit() sets it */
	/* Results: */
	struct write_outcome *outcomes;
	size_t outcome_count, outcome_cap;
	struct buf results;
	struct kv_meta meta; /* after the last entry */
	struct compaction_step last_compaction;
	struct state_hashes hashes; /* at the indexes at which all nodes compare them */
	bool has_deferred; /* the table still has rows that the entries have deleted */
	struct slow_entries slow;
	uint64_t row_bytes; /* written for the entries */
	int64_t token_growth; /* kv_token_growth() after the last entry */
	struct feed feed;
	bool survey_outdated;
	struct buf woken; /* locks_list_affected() */
	/* The key and the new record of each change of TABLE_ACCESS, by wire_put_bytes(). */
	struct buf access;
};

/* Takes a batch that was allocated with its results zeroed, and raises r->submitted. */
void applier_submit(struct replica *r, struct apply_batch *w);
/* Takes a table and its state machine, and sets r->submitted to their index. Entries that are submitted afterwards are applied to
 * them. done() runs on the loop when r->table and r->meta are the new ones, and takes a copy of their principals. */
void applier_switch(struct replica *r, struct table *table, struct kv *kv, uint64_t index,
    void (*done)(struct replica *r, struct principals *principals));

/* --- for state.c --- */

void applier_init(struct replica *r);
void applier_fini(struct replica *r);
/* Runs on the lane at the end of each of its turns, and commits if that is due. */
enum err applier_finish(struct replica *r);

#endif
