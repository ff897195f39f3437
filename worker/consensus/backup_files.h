#ifndef WORKER_CONSENSUS_BACKUP_FILES_H
#define WORKER_CONSENSUS_BACKUP_FILES_H

#include <time.h>

#include "common/buf.h"

/*
 * The files of a node's scheduled backups: holdfast-CLUSTER-NODE-20261225T031500Z-REVISION.backup. A file gets such a name
 * only after it was synced and read back. Until then it is holdfast-CLUSTER-NODE-partial. No other name is ever touched, so
 * nodes and clusters may share a directory.
 *
 * The functions that return bool block on the disk. After a failure, `why` has a sentence, and the caller abandons the file.
 */
struct backup_file {
	time_t time; /* 0: there is none */
	uint64_t revision, bytes;
};

struct backup_files {
	char *directory, *prefix, *partial;
	int dir, fd; /* open during a backup only, so that the operator can mount another filesystem */
	uint64_t written, synced;
	struct backup_file newest;
	struct buf why;
};

/* Copies the texts. */
struct backup_files *backup_files_new(const char *directory, uint64_t cluster, const char *node);
/* No backup may be in progress. Accepts NULL. */
void backup_files_free(struct backup_files *f);

/* Sets `newest`, and removes the partial file of an earlier process. */
bool backup_files_survey(struct backup_files *f);
bool backup_files_begin(struct backup_files *f, size_t keep);
/* Fails if less than `reserve` bytes would stay free. */
bool backup_files_append(struct backup_files *f, struct bytes frames, uint64_t reserve);
/* Syncs, checks and names the file, and sets `newest`. Then removes all but `keep` backups. */
bool backup_files_finish(struct backup_files *f, time_t begun, size_t keep);
/* Removes the partial file, if there is one. Blocks too. */
void backup_files_abandon(struct backup_files *f);

#endif
