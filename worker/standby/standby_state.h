#ifndef WORKER_STANDBY_STANDBY_STATE_H
#define WORKER_STANDBY_STANDBY_STATE_H

#include "worker/standby/standby.h"

/*
 * The state of a standby. Its history is noted as long as the state in force is one of that history, so a standby goes on after a
 * restart, also without its target. All calls block. An error of the state in force ends the process.
 */
struct standby_state {
	const struct standby_env *env;
	struct table *table;
	struct kv *kv; /* NULL: the state is of no use */
	uint64_t checkpoint_rows;
	struct instant checkpoint_at;
};

/* `noted` is the history of the state in force. Tells the playback where the state is. */
void standby_state_open(
    struct standby_state *s, const struct standby_env *env, struct backup_history noted, struct playback *p);
/* Uncommitted changes are lost. It may be closed already. */
void standby_state_close(struct standby_state *s);
/* Puts a base in force. After an error of the playback, the former state stays. */
enum err standby_state_load(struct standby_state *s, struct playback *p, const struct chain_file *base);
/* Gives back the space of replaced values and of the store's log. */
void standby_state_tidy(struct standby_state *s);
/* The state has diverged. */
void standby_state_discard(struct standby_state *s);

#endif
