#ifndef WORKER_BACKUP_CHAIN_INVENTORY_H
#define WORKER_BACKUP_CHAIN_INVENTORY_H

#include "worker/backup/chain/names.h"
#include "worker/backup/target/target.h"

/* What a history has, by the names of its files. Errors are the target's. */
struct inventory {
	struct target *target;
	struct backup_history history;
	void (*on_foreign)(
	    void *arg, const char *name); /* a file with a name that no shipper makes; may be NULL */
	void *arg;
};

struct chain_files {
	struct chain_file *list; /* the caller frees it */
	size_t count, cap;
};

/* Where a restore is to stop. With zeros, that is the newest point. */
struct backup_goal {
	uint64_t revision, time_ms;
	uint64_t index; /* of the last entry that belongs to that time; restore_plan_make() finds it */
};

/* The deltas that follow a point without a hole. Where two nodes have shipped at once, they overlap. */
struct chain {
	struct chain_files deltas;
	struct backup_point end;
	/* The first delta after `end` that is cut, or lies behind a hole. Zeros: there is none. */
	struct chain_file stray;
};

/* Is it too short to be a base or a delta? A chain has a hole in place of such a delta. */
bool chain_file_is_cut(const struct chain_file *f);
/* Moves `end` or `stray` for the next delta of a list. True: it continues the chain. This does not touch `deltas`. */
bool chain_advance(struct chain *c, const struct chain_file *f);
/* As inventory_chain(), but from deltas that were listed before. */
void chain_follow(
    const struct chain_files *deltas, struct backup_point from, struct backup_goal goal, struct chain *out);

struct history_list {
	struct backup_history *list; /* the caller frees it, also after an error */
	size_t count;
};

/* The histories at the root of a target. */
enum err inventory_histories(struct target *t, struct history_list *out);
/* The history `top` and all that lie within it. With zeros, all of the target. */
enum err inventory_tree(struct target *t, struct backup_history top, struct history_list *out);
/* Appends to such a tree the histories that only the versions of a bucket show. It ignores errors. */
void inventory_add_hidden(struct target *t, struct backup_history top, struct history_list *all);

/* These replace the content of *out, which begins as zeros. */
enum err inventory_bases(const struct inventory *v, struct chain_files *out);
/* The first deltas that end at `index` or before. */
enum err inventory_old_deltas(
    const struct inventory *v, uint64_t index, size_t most, struct chain_files *out);
/* All deltas that end after `index`. */
enum err inventory_deltas(const struct inventory *v, uint64_t index, struct chain_files *out);
/* Those of them that end at `last` or before. */
enum err inventory_deltas_until(
    const struct inventory *v, uint64_t index, uint64_t last, struct chain_files *out);
/* The chain ends with the delta that has the goal's revision or index. No time ends it. */
enum err inventory_chain(
    const struct inventory *v, struct backup_point from, struct backup_goal goal, struct chain *out);
/* Replaces a delta by the next one in the list that also has the entry after `index`. It looks only so far as one request lists.
 * ERR_NOT_FOUND, without an explanation: there is none. */
enum err inventory_stand_in(const struct inventory *v, uint64_t index, struct chain_file *f);

/* Does it name a revision or a time? */
bool backup_goal_is_given(struct backup_goal goal);
/* Is the goal's revision or index at this point or before it? The newest point never is. */
bool backup_goal_is_within(struct backup_goal goal, struct backup_point p);

#endif
