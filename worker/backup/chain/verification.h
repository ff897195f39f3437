#ifndef WORKER_BACKUP_CHAIN_VERIFICATION_H
#define WORKER_BACKUP_CHAIN_VERIFICATION_H

#include "worker/backup/chain/heartbeat.h"
#include "worker/backup/chain/playback.h"
#include "worker/backup/chain/survey.h"

/* From a base to the end of the good deltas that follow it. */
struct chain_span {
	struct backup_history history;
	struct backup_point from, to;
	uint64_t files, bytes;
};

/* Finds the spans of a target and what is wrong with it, for backup --list and --verify. It lists each name once. */
struct verification {
	/* It has the target, the identities and the time. Its `on_remark` gets the problems, which may repeat. */
	struct playback *playback;
	const struct survey *survey; /* the histories to take; NULL: only the playback's */
	/* What the cluster has promised. With zeros, the heartbeat's promise counts, and is a problem only for a `since` before the oldest base. */
	struct backup_promise promise;
	/* Only the files that lead from one to the other count. Times are those of the names. Zeros: there is no such limit. */
	struct backup_goal since, until;
	/* Lends an empty table until its next call, for the entries between these indexes. NULL: only names are read. */
	struct table *(*new_table)(void *arg, uint64_t first_index, uint64_t last_index);
	bool reads_joints; /* without a table, it still reads the deltas at which two shippers have met */
	/* In place of inventory_deltas(). The files are known to reach `known`. May be NULL. */
	enum err (*list_deltas)(void *arg, uint64_t index, uint64_t known, struct chain_files *out);
	void (*on_span)(void *arg, const struct chain_span *span);
	/* Gets the time of each history's heartbeat, and the revision that it names. May be NULL. */
	void (*on_heartbeat)(void *arg, struct backup_history history, struct backup_point last);
	/* Gets what people should know, although it is no problem. May be NULL. */
	void (*on_note)(void *arg, const char *text);
	void *arg;

	bool lacks_key; /* for some file */
	enum err heartbeat_error; /* of one that could not be read, which the playback's caveat names */
	struct heartbeat heartbeat; /* of the last history */
};

/* A file that the pruning removes meanwhile is no problem. An error says that the target, the table or this version has failed, or
 * with ERR_NOT_FOUND that the target has nothing between the limits, or ends before `since`. The target's `why` explains it. */
enum err verification_run(struct verification *v);

#endif
