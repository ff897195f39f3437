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
	const char *identity_option; /* which gives them; NULL: --identity */
	struct backup_goal goal;
	/* Called often, between frames. `kv` is NULL during a base. An error ends the playback. May be NULL. */
	enum err (*on_progress)(struct playback *p, struct kv *kv);
	/* Tells what people should know while it goes on, such as that a delta stands in for a damaged one. May be NULL. */
	void (*on_remark)(struct playback *p, const char *text);
	void *arg;
	/* The time of day on this machine. 0: unknown. */
	uint64_t now_ms;
	/* Sleeps. NULL: nothing waits for a heartbeat. */
	void (*wait)(struct playback *p, unsigned ms);

	struct backup_point reached; /* the end of the last good file, or the goal */
	bool is_at_goal;
	bool has_diverged; /* else, even after an error, the state is one that the cluster had */
	uint64_t bytes; /* of content, in all files so far */
	uint64_t committed_bytes;
	bool is_scanning;
	bool lacks_key; /* the last error was that no identity fits a file */
	char caveat[512];
};

/* Loads a base into an empty table. With NULL it only checks it. */
enum err playback_base(struct playback *p, const struct chain_file *base, struct table *t);
/* Opens the state of a table for the next function. */
enum err playback_open_state(struct playback *p, struct table *t, struct kv **out);
/* Applies deltas that follow the state, up to the goal's revision or index, and commits. It fetches them ahead. If one is damaged or
 * missing, another that overlaps it may stand in. */
enum err playback_deltas(struct playback *p, const struct chain_files *deltas, struct kv *kv);

/* An entry that has a time of day. */
struct entry_stamp {
	uint64_t index, term, log_ms, wall_ms;
};

/* Checks a delta as far as that needs no state, and appends the stamps of its entries after a point. One without a time has no tag to check. */
enum err playback_scan(
    struct playback *p, const struct chain_file *delta, struct backup_point after, struct buf *stamps);
/* target_announce() for a file. */
void playback_announce(const struct playback *p, const struct chain_file *f);
/* Afterwards: what people should know about the point that was reached; or NULL. */
const char *playback_caveat(const struct playback *p);

#endif
