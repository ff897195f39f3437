#ifndef WORKER_BACKUP_SCHEDULED_FILES_H
#define WORKER_BACKUP_SCHEDULED_FILES_H

#include <time.h>

#include "worker/backup/uploader.h"

/*
 * The files of a node's scheduled backups: holdfast-CLUSTER-NODE-20261225T031500Z-REVISION.backup, and then .age if it is encrypted.
 * A file gets such a name only after it was synced and read back. Until then it is holdfast-CLUSTER-NODE-partial. No other name is ever
 * touched, so nodes and clusters may share a directory.
 */
struct backup_file {
	time_t time; /* 0: there is none */
	uint64_t revision, bytes;
	bool is_encrypted;
};

struct backup_files {
	struct target target; /* of an uploader; it has no `ops` */
	char *directory, *prefix, *partial;
	time_t begun;
	uint64_t revision; /* of the backup that is being written; UINT64_MAX before that */
	uint64_t reserve;
	struct age_keys recipients; /* none: the next file is plain */
	struct age_stream age;
	struct buf header, sealed;
	_Atomic size_t keep;
	int dir,
	    fd; /* open during a job or a backup only, so that the operator can mount another filesystem */
	uint64_t written, synced;
	struct backup_file newest;
};

/* Prepares for an inspection and a backup. The uploader must have no jobs. */
void backup_files_name(struct backup_files *f, struct bytes directory, uint64_t cluster, const char *node);
/* The uploader's `run`. An inspection sets `newest`, and removes a partial file. The last piece of a base sets `newest` too. */
enum err backup_files_run(struct uploader *u, struct upload_job *j);

#endif
