#ifndef WORKER_BACKUP_CHAIN_PLAYBACK_H
#define WORKER_BACKUP_CHAIN_PLAYBACK_H

#include "common/format/age_keys.h"
#include "worker/backup/chain/inventory.h"
#include "worker/kv/kv.h"

/*
 * Makes a state from the files of a history. It compares the state hash with the cluster's after the base, and after each delta that it
 * has applied to its end. Errors are explained in the target's `why`, with the file and the last good point:
 *
 *	ERR_DAMAGED	a file is cut, changed or foreign
 *	ERR_VERSION	a later version has made it
 *	others		as in target.h and age.h, or of the table
 */
struct playback {
	struct inventory inventory;
	struct age_keys identities;
	struct backup_goal goal;
	/* Called often, between frames. `kv` is NULL during a base. An error ends the playback. May be NULL. */
	enum err (*on_progress)(struct playback *p, struct kv *kv);
	void *arg;

	struct backup_point reached; /* the end of the last good file, or the goal */
	bool is_at_goal;
	bool has_diverged; /* else, even after an error, the state is one that the cluster had */
	uint64_t bytes; /* of content, in all files so far */
	uint64_t committed_bytes;
};

/* Loads a base into an empty table. With NULL it only checks it. */
enum err playback_base(struct playback *p, const struct chain_file *base, struct table *t);
/* Opens the state of a table for the next function. */
enum err playback_open_state(struct playback *p, struct table *t, struct kv **out);
/* Applies deltas that follow the state, up to the goal, and commits. */
enum err playback_deltas(struct playback *p, const struct chain_files *deltas, struct kv *kv);
/* Afterwards: what people should know about the point that was reached; or NULL. */
const char *playback_caveat(const struct playback *p);

#endif
