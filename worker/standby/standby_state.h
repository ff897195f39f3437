#ifndef WORKER_STANDBY_STANDBY_STATE_H
#define WORKER_STANDBY_STANDBY_STATE_H

#include "worker/standby/standby.h"

#define STANDBY_LAST_COPY_TEXT                                                                               \
	"the target lacks some of its writes; to discard them, stop the standby, empty its data directory "  \
	"and start it"

/*
 * The state of a standby. Its history is noted as long as the state in force is one of that history, so a standby goes on after a
 * restart, also without its target. All calls block. An error of the state in force ends the process, except for damage
 * that is found while it is open.
 */
struct standby_state {
	const struct standby_env *env;
	struct table *table;
	struct kv *kv; /* NULL: the state is of no use */
	bool is_damaged; /* it may be the last copy, so it stays until a base replaces it */
	bool is_checked; /* it was loaded or scrubbed since the start, which forgets damage */
	uint64_t checkpoint_rows;
	struct instant checkpoint_at, scrub_at;
	bool is_scrubbing;
};

/* `noted` is the history of the state in force. Tells the playback where the state is. */
void standby_state_open(
    struct standby_state *s, const struct standby_env *env, struct backup_history noted, struct playback *p);
/* Uncommitted changes are lost. It may be closed already. */
void standby_state_close(struct standby_state *s);
/* Builds a state of a base and its deltas, and puts it in force. After an error the former state stays. ERR_DAMAGED blames the base. */
enum err standby_state_load(struct standby_state *s, struct playback *p, const struct chain_file *base,
    const struct chain_files *deltas);
/* Gives back the space of replaced values and of the store's log. */
void standby_state_tidy(struct standby_state *s);
uint64_t standby_state_free_bytes(const struct standby_state *s);
/* Is all free space needed to collect garbage, to start and to be promoted? */
bool standby_state_is_full(const struct standby_state *s);
/* Is there a state without known damage? */
bool standby_state_is_usable(const struct standby_state *s);
/* Goes on with a scrub for about `slice`, if one is due. The first is due at once, and the next `period` after its end; 0: never. */
void standby_state_scrub(struct standby_state *s, struct span period, struct span slice);
/* Marks the state as damaged unless each value file has its name and length, as the next start requires. */
void standby_state_check_files(struct standby_state *s);
/* Takes a state that has diverged back to its last commit. */
void standby_state_roll_back(struct standby_state *s, struct playback *p);

#endif
