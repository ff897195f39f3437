#ifndef WORKER_BACKUP_CHAIN_RESTORE_PLAN_H
#define WORKER_BACKUP_CHAIN_RESTORE_PLAN_H

#include "worker/backup/chain/gap.h"
#include "worker/backup/chain/playback.h"
#include "worker/backup/chain/survey.h"

#define RESTORE_NO_HISTORY "no cluster has shipped a backup to this target; check its full path"

/* The files that lead to the goal of a playback. Errors are as in playback.h, and ERR_NOT_FOUND if the history lacks that point. */
struct restore_plan {
	struct chain_files bases;
	size_t base; /* the one to begin with */
	struct chain chain;
	struct heartbeat heartbeat;
	unsigned awaited_heartbeats;
	bool has_bad_base;
};

/* Parses a revision, or a time as in moment.h. Returns what is wrong with the text, or NULL. */
const char *restore_parse_goal(const char *text, uint64_t now_ms, struct backup_goal *out);
/* A URL may end with the name of a history. Returns that of the target, which the caller frees, and sets *history, or zeroes it. */
char *restore_split_url(const char *url, struct backup_history *history);
/* Finds the history, unless the inventory has one. ERR_CONFLICT: there are several. */
enum err restore_choose_history(struct inventory *v);
/* A URL that names a history may also have been some cluster's target. So this moves on to the newest history within the playback's,
 * if that has begun after the playback's had ended, and not after the goal. */
enum err restore_enter_history(struct playback *p);

/* The plan begins as zeros. This reads names and the heartbeat, and for a time also deltas (time_search.h). If the time lies after the
 * heartbeat, it waits for the next one until that is overdue. */
enum err restore_plan_make(struct restore_plan *plan, struct playback *p);
/* Fills an empty table with the state at the goal. */
enum err restore_plan_run(
    struct restore_plan *plan, struct playback *p, struct table *t, struct kv_meta *out);
/* Call it if that has failed. True: its base is bad or no key fits it, but the plan now leads to the same goal from an earlier one. In both cases
 * `why` still names the file. */
bool restore_plan_fall_back(struct restore_plan *plan, struct playback *p);
void restore_plan_free(struct restore_plan *plan);

#endif
