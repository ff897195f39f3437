#ifndef WORKER_BACKUP_UPKEEP_H
#define WORKER_BACKUP_UPKEEP_H

#include "worker/backup/chain/heartbeat.h"

/* What a shipper does on its target besides writing files. The calls block, and their errors are the target's. */

#define UPKEEP_JOINT_POINTS_MOST 32

/* Where a cluster's files end. */
struct target_inspection {
	struct backup_history history;
	struct chain_file base; /* the newest; zeros: there is none */
	struct backup_point point; /* the end of its chain */
	struct backup_point shipped; /* the end of the deltas, which may be before that base */
	uint64_t weight, delta_bytes; /* of the chain's deltas */
	bool has_other_keys; /* a file of the chain is for other recipients than `keys` */
	bool is_beside_encrypted; /* there are no recipients, but another history has them */
	struct backup_point oldest_base,
	    previous_base; /* the latter is the one before `base`, if there is one */
	struct heartbeat heartbeat;
	/* The chain leads to its end only if these are of one log: its base, and the ends on both sides of each joint. */
	struct backup_point joints[UPKEEP_JOINT_POINTS_MOST];
	size_t joint_count;
	bool has_more_joints; /* than there is room for */
	bool is_forked; /* the shipper sets it if its log contradicts one of them */
	/* That any file tells of, also behind a hole; zeros: the history is empty. */
	struct backup_point furthest;
	/* The cluster's timelines on the target; 0: there is none. */
	uint32_t newest_timeline, older_timeline; /* the latter is the next one below this history's */
	uint64_t older_mark; /* changes while somebody ships into that one */
};

/* Looks at a history, or with timeline 0 at the cluster's newest. Cut files count as missing. `keys` is 0 without recipients.
 * ERR_CONFLICT: there are none, but the history is encrypted. */
enum err upkeep_inspect(
    struct target *t, struct backup_history h, uint32_t keys, struct target_inspection *out);
/* What a delta costs a restore, in bytes of a base. */
uint64_t upkeep_weigh(const struct chain_file *delta);

/* A heartbeat, and the files on which it rests. */
struct beat {
	struct heartbeat heartbeat;
	uint64_t oldest_base, base; /* the indexes of the oldest and the newest one */
	uint64_t verified; /* the deltas up to this index have been listed; it rises with the call */
	bool
	    is_founded; /* those files are there, and no later ones or new joints. The call finds out, unless it is set */
	bool has_cut_base; /* the newest one is shorter than the heartbeat says; the call sets it */
};

/* Writes the heartbeat only if it is founded. So none vouches for lost files, or goes into a history that a copy has continued. */
enum err upkeep_beat(const struct inventory *v, struct beat *b);

struct pruning {
	bool has_more;
	uint64_t newest_base; /* its index; 0: there is none */
	struct backup_point oldest_base; /* that is left; zeros: it has removed no base */
};

/* Removes some of the files that no point within the retention needs. The newest chain stays. */
enum err upkeep_prune(const struct inventory *v, uint64_t now_ms, uint64_t retention_ms, struct pruning *out);

#endif
