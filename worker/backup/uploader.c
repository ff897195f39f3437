#include "worker/backup/uploader.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/backup/chain/delta.h"

/* --- on the lane --- */

static enum err write_upload_piece(struct uploader *u, struct upload_job *j)
{
	struct bytes piece = blob_bytes(j->piece);
	enum err e;

	if (j->is_first) {
		const struct chain_text name = chain_file_name(j->history, &j->file);

		u->crc = 0;
		u->is_writing = envelope_begin(&u->writer, name.text) == ERR_OK;
	}
	/* Pieces that were queued behind a failed one must not finish the file. */
	if (!u->is_writing)
		return ERR_IO;
	if (j->file.entries > 0) {
		buf_clear(&u->frame);
		delta_put_frame(&u->frame, &u->crc, piece);
		piece = buf_bytes(&u->frame);
	}
	e = envelope_write(&u->writer, piece, j->is_last);
	u->is_writing = e == ERR_OK && !j->is_last;
	j->file.size = u->writer.size;
	return e;
}

static enum err run_upload_job(struct uploader *u, struct upload_job *j)
{
	struct target *t = u->writer.target;

	switch (j->task) {
	case UPLOAD_WRITE:
		return write_upload_piece(u, j);
	case UPLOAD_INSPECT:
		return upkeep_inspect(t, j->history, j->file.keys, &j->inspection);
	case UPLOAD_PRUNE:
		return upkeep_prune(&(struct inventory){ .target = t, .history = j->history }, j->now_ms,
		    j->retention_ms, &j->pruning);
	case UPLOAD_BEAT:
		return upkeep_beat(&(struct inventory){ .target = t, .history = j->history }, &j->beat);
	case UPLOAD_LOOK:
		/* A node ships without the right to read the heartbeat. Any other failure counts as a missing one. */
		return heartbeat_read(&(struct inventory){ .target = t, .history = j->history },
			   &j->beat.heartbeat) == ERR_PERMISSION
			   ? ERR_PERMISSION
			   : ERR_OK;
	case UPLOAD_ABANDON:
		t->ops->abandon(t);
	}
	return ERR_OK;
}

static void run_upload_jobs(void *arg, struct jobs *jobs)
{
	struct uploader *u = arg;
	struct job *job;

	STAILQ_FOREACH (job, jobs, link) {
		struct upload_job *j = (struct upload_job *)job;

		j->error = (u->run != NULL ? u->run : run_upload_job)(u, j);
		if (j->error != ERR_OK)
			j->failure = xstrdup(buf_text(&u->writer.target->why));
		u->writer.target->progress++;
	}
}

/* --- on the loop --- */

static void on_upload_job_done(void *arg, struct job *job)
{
	struct uploader *u = arg;
	struct upload_job *j = (struct upload_job *)job;

	assert(u->jobs > 0);
	u->jobs--;
	if (j->attempt == u->attempt && j->task != UPLOAD_ABANDON)
		u->done(u->arg, j);
	blob_unref(j->piece);
	free(j->failure);
	free(j);
}

void uploader_start(struct uploader *u, struct lane_maker *lanes, const char *name)
{
	u->lane = lanes->make(
	    lanes, name, (struct lane_work){ run_upload_jobs, on_upload_job_done, u }, span_ms(0));
}

void uploader_fini(struct uploader *u)
{
	assert(u->jobs == 0);
	lane_free(u->lane);
	envelope_writer_fini(&u->writer);
	buf_free(&u->frame);
}

void uploader_submit(struct uploader *u, struct upload_job job, struct instant now)
{
	struct upload_job *j = xmalloc(sizeof(*j));

	*j = job;
	j->attempt = u->attempt;
	if (u->jobs++ == 0)
		u->moved_at = now;
	lane_submit(u->lane, &j->job);
}

void uploader_cancel(struct uploader *u, struct instant now)
{
	u->attempt++;
	uploader_submit(u, (struct upload_job){ .task = UPLOAD_ABANDON }, now);
}

struct span uploader_stall(struct uploader *u, struct instant now)
{
	const uint64_t progress = u->writer.target->progress;

	if (u->jobs == 0 || progress != u->progress)
		u->moved_at = now;
	u->progress = progress;
	return instant_between(u->moved_at, now);
}
