#ifndef WORKER_STANDBY_STANDBY_DIRECTORY_H
#define WORKER_STANDBY_STANDBY_DIRECTORY_H

#include "worker/offline/offline.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/standby/standby_state.h"

/*
 * The data directory of a standby: a restore that stays unfinished (new_cluster.h), whose plan names the history of the state. All calls
 * block, and an error ends the process.
 */
struct standby_directory {
	struct offline offline;
	struct new_cluster plan;
	uint64_t socket_inode; /* 0 before the first round */
};

/* Borrows the configuration, and completes an interrupted promotion. No state stays open. False: the directory has a cluster. */
bool standby_directory_open(struct standby_directory *d, const struct conf *c);
/* These serve struct standby_env and struct standby_options. */
void standby_directory_must_keep(const struct standby_directory *d, enum err e);
void standby_directory_must_own(struct standby_directory *d);
void standby_directory_note_history(struct standby_directory *d, struct backup_history h);
struct backup_history standby_directory_history(const struct standby_directory *d);
void standby_directory_note_sightings(struct standby_directory *d, struct bytes sightings);
/* Appends nothing if their file is missing or damaged. */
void standby_directory_sightings(const struct standby_directory *d, struct buf *to);
/* Makes the state a cluster of one node, and closes it. False: the clock allows no safe revision, which is logged.
 * `news` is as in offline_protect_state(). */
bool standby_directory_promote(struct standby_directory *d, struct standby_state *s, struct buf *news);

#endif
