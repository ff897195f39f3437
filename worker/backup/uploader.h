#ifndef WORKER_BACKUP_UPLOADER_H
#define WORKER_BACKUP_UPLOADER_H

#include "common/os/lane.h"
#include "worker/backup/chain/envelope.h"
#include "worker/backup/upkeep.h"

/* A lane with a target of its own, which does all of a shipper's work that blocks or computes. */

enum upload_task { UPLOAD_WRITE, UPLOAD_ABANDON, UPLOAD_INSPECT, UPLOAD_PRUNE, UPLOAD_BEAT, UPLOAD_LOOK };

struct upload_job {
	struct job job;
	enum upload_task task;
	struct backup_history history;
	struct chain_file file; /* WRITE: its size is set with the last piece. INSPECT: only `keys` */
	struct blob *piece; /* WRITE: of a base, or the payload of one frame of a delta */
	bool is_first, is_last;
	uint64_t now_ms, retention_ms; /* PRUNE */
	struct beat beat; /* BEAT. LOOK: only `heartbeat`, which is the result */
	uint64_t attempt;
	/* Results: */
	enum err error;
	char *failure; /* NULL: none */
	struct target_inspection inspection;
	struct pruning pruning;
};

struct uploader {
	void (*done)(void *arg, const struct upload_job *j);
	void *arg;
	/* Does each job on the lane, for files that belong to no chain. NULL: they belong to one. */
	enum err (*run)(struct uploader *u, struct upload_job *j);
	struct lane *lane;
	size_t jobs; /* on the lane, also cancelled ones */
	uint64_t attempt; /* rises with each cancellation */
	uint64_t progress; /* the target's, as last seen */
	struct instant moved_at;
	/* The lane's: */
	struct envelope_writer writer;
	struct buf frame;
	uint32_t crc;
	bool is_writing;
};

/* Set `done`, `arg` and the first two fields of `writer` before. */
void uploader_start(struct uploader *u, struct lane_maker *lanes, const char *name);
/* It must have no jobs. */
void uploader_fini(struct uploader *u);
/* Takes the piece. */
void uploader_submit(struct uploader *u, struct upload_job job, struct instant now);
/* `done` is not called for the jobs so far, and an unfinished file is removed. */
void uploader_cancel(struct uploader *u, struct instant now);
/* Returns for how long it has had jobs without any progress. Call it often. */
struct span uploader_stall(struct uploader *u, struct instant now);

#endif
