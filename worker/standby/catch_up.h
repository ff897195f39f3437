#ifndef WORKER_STANDBY_CATCH_UP_H
#define WORKER_STANDBY_CATCH_UP_H

#include "worker/backup/chain/heartbeat.h"
#include "worker/standby/standby_state.h"

/* Brings a standby's state up to the end of its history. It must not be moved. */
struct catch_up {
	const struct standby_env *env;
	struct playback playback;
	struct standby_state state;
	struct chain_files bases; /* as last listed */
	struct chain chain;
	uint64_t stride; /* the revisions whose deltas it lists at once */
	struct heartbeat heartbeat; /* the last one that was there */
	bool has_read_heartbeat; /* in the last run, or has found that there is none */
	struct backup_point
	    beaten; /* by that very heartbeat, which may be less than an earlier one has named */
	unsigned
	    low_beats; /* how often the heartbeat has changed, and stayed below the state, since that last moved */
	struct backup_point suspect; /* the end of the last delta after which the state hash was wrong */
	bool shuns_suspect; /* that happened to a new state too, so the fault is the file's */
	uint64_t loads; /* of states */
	uint64_t tidied_bytes;
	struct instant told; /* when progress was last logged */
	_Atomic int64_t hurried_ns; /* the instant since which it is in a hurry, or never; for any thread */
	struct instant usable_at; /* when it got a state */
};

/* Borrows `env`. `noted` is the history of the state in force. */
void catch_up_open(struct catch_up *c, const struct standby_env *env, struct backup_history noted);
void catch_up_close(struct catch_up *c);
/* Makes it give up on a silent target, and stop fetching after some seconds. INSTANT_NEVER ends that. Any thread may call it. */
void catch_up_hurry(struct catch_up *c, struct instant since);
/*
 * Applies what the history has now, and reads its heartbeat. It loads a newer base if that is cheaper than the deltas, or lies behind a gap
 * or a bad file. Without `lists_bases`, it looks for one only if it has to. It replaces a damaged state, or else fails.
 * Blocks, and the target explains an error.
 */
enum err catch_up_run(struct catch_up *c, bool lists_bases);
/* The newest point that it has heard of. */
struct backup_point catch_up_horizon(const struct catch_up *c);

#endif
