#ifndef WORKER_STANDBY_STANDBY_STATE_H
#define WORKER_STANDBY_STANDBY_STATE_H

#include "worker/offline/offline.h"
#include "worker/offline/target_input.h"
#include "worker/replica/datadir/new_cluster.h"

/*
 * The data directory of a standby: a restore that stays unfinished (new_cluster.h). Its plan names the history as long as the state
 * in force is one of that history, so a standby goes on after a restart, also without its target. All calls block. An error of the
 * state in force ends the process.
 */
struct standby_state {
	struct offline directory;
	struct new_cluster plan;
	struct table *table;
	struct kv *kv; /* NULL: the state is of no use */
	uint64_t checkpoint_rows;
	struct instant checkpoint_at;
};

/* Borrows the configuration. Tells the playback where the state is. False: the directory has a cluster, and nothing is open. */
bool standby_state_open(struct standby_state *s, const struct conf *c, struct playback *p);
/* Puts a base in force. After an error of the playback, the former state stays. */
enum err standby_state_load(struct standby_state *s, struct playback *p, const struct chain_file *base);
/* Gives back the space of replaced values and of the store's log. */
void standby_state_tidy(struct standby_state *s);
/* The state has diverged. */
void standby_state_discard(struct standby_state *s);
/* Makes it a cluster of one node, and closes it. False: the clock allows no safe revision, which is logged. */
bool standby_state_promote(struct standby_state *s);

#endif
