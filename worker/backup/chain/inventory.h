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
};

/* The deltas that follow a point without a hole. Where two nodes have shipped at once, they overlap. */
struct chain {
	struct chain_files deltas;
	struct backup_point end;
	struct chain_file stray; /* the first delta behind a hole after `end`; zeros: there is none */
};

/* Sets *list, which the caller frees, to the histories of a target. */
enum err inventory_histories(struct target *t, struct backup_history **list, size_t *count);

/* These replace the content of *out, which begins as zeros. */
enum err inventory_bases(const struct inventory *v, struct chain_files *out);
/* The first deltas that end at `index` or before. */
enum err inventory_old_deltas(
    const struct inventory *v, uint64_t index, size_t most, struct chain_files *out);
/* The chain ends soon after the goal. */
enum err inventory_chain(
    const struct inventory *v, struct backup_point from, struct backup_goal goal, struct chain *out);

/* Is the goal at this point or before it? The newest point never is. */
bool backup_goal_is_within(struct backup_goal goal, struct backup_point p);

#endif
