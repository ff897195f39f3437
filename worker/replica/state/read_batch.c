#include "worker/replica/state/read_batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/threshold.h"
#include "common/report/log.h"
#include "worker/kv/history/window.h"
#include "worker/replica/state/queue.h"

/* The bound on results that the state lane has produced and the loop has not taken yet. Small ones may double it. */
#define LANE_BYTES_MAX ((size_t)4 * 1024 * 1024)
/* A read pauses after this much work. A job of big reads begins no further one after half as much. */
#define SLICE_WORK threshold(700000, 20000)
/* Work is only an estimate. So a job also begins no further read after big or dropped ones have taken this time. */
#define JOB_MS 1
/* A smaller result is not worth waking a load lane. */
#define PLACEHOLDERS_FROM_BYTES threshold((size_t)32 * 1024, 1)
#define RESERVED_BYTES_MAX (LANE_BYTES_MAX / 4 * 3) /* for results that have not been read yet */
#define WORK_OF_READ 4000 /* besides its steps */

static bool has_big_reads(const struct read_batch *w)
{
	return w->job == JOB_BIG || w->job == JOB_TRIAL;
}

/* ---- on the state lane ---- */

static bool has_lane_room(const struct replica *r, const struct read_batch *w, bool for_small)
{
	size_t most = (r->o.lane_bytes != 0 ? r->o.lane_bytes : LANE_BYTES_MAX) * (for_small ? 2 : 1);

	return atomic_load(w->lane_bytes) < most;
}

static uint64_t work_of_a_slice(const struct replica *r)
{
	return r->o.slice_work != 0 ? r->o.slice_work : SLICE_WORK;
}

static size_t bytes_before_placeholders(const struct replica *r)
{
	return r->o.placeholders_from != 0 ? r->o.placeholders_from : PLACEHOLDERS_FROM_BYTES;
}

/* The read has paused, or needs a fetch. */
static void take_unfinished_read(struct read_outcome *o, struct value_fetch *fetch)
{
	o->dropped = kv_reading_result_bytes(o->progress->reading) > o->bytes_max;
	o->undone = fetch == NULL && !o->dropped && !o->unreadable;
	if (o->dropped || o->unreadable) {
		read_progress_drop(&o->progress);
		free(fetch);
	} else {
		o->fetch = fetch;
	}
}

/* The room is checked before the read, not after: a result larger than the bound is kept when nothing else waits. */
static enum err run_one_read(struct replica *r, struct read_batch *w, struct read_outcome *o, uint64_t *work)
{
	size_t most = has_lane_room(r, w, false) ? o->bytes_max : o->small_bytes;
	uint64_t failed_reads = window_failed_reads(kv_window(r->kv));
	struct kv_slice slice = { .work_most = w->job == JOB_PROMPT ? UINT64_MAX : work_of_a_slice(r),
		.spared = o->spared,
		.placeholders_from = o->may_draft ? bytes_before_placeholders(r) : 0 };
	size_t bytes = 0;
	enum err e;

	o->from = w->results.size;
	e = read_progress_step(r, &o->progress, o->caller, blob_bytes(o->txn), &slice, &w->results);
	*work += slice.work;
	o->work_us = (uint32_t)((slice.work + WORK_OF_READ) / 1000);
	o->unreadable = window_failed_reads(kv_window(r->kv)) != failed_reads;
	if (e == ERR_BUSY) {
		take_unfinished_read(o, slice.fetch);
		return ERR_OK;
	}
	o->draft = slice.draft;
	bytes = o->draft != NULL ? o->draft->result.size : w->results.size - o->from;
	o->dropped = !o->unreadable && bytes > most;
	if (o->unreadable || o->dropped)
		w->results.size = o->from;
	o->size = w->results.size - o->from;
	atomic_fetch_add(w->lane_bytes, o->size);
	return e;
}

static enum err run_reads(struct replica *r, struct work *work)
{
	struct read_batch *w = (struct read_batch *)work;
	bool big = has_big_reads(w), late = false;
	struct instant until = big ? instant_add(lane_now(r), span_ms(JOB_MS)) : INSTANT_NEVER;
	uint64_t floor = kv_floor(r->kv), work_done = 0;
	enum err e = ERR_OK;

	if (big)
		leader_clock_set_late(r, &w->clock);
	else
		leader_clock_set(r, &w->clock);
	for (size_t i = 0; e == ERR_OK && i < w->count; i++) {
		struct read_outcome *o = &w->outcomes[i];

		o->undone = late || !(w->job == JOB_PROMPT || has_lane_room(r, w, w->job != JOB_BIG));
		if (o->undone)
			continue;
		e = run_one_read(r, w, o, &work_done);
		/* The other results tend to be like the first, and each doubling of the buffer would copy it. */
		if (i == 0 && w->job == JOB_GETS)
			buf_reserve_exactly(&w->results, MIN(o->size * (w->count - 1), RESERVED_BYTES_MAX));
		/* Most jobs of gets need no clock. */
		if (o->dropped)
			until = instant_least(until, instant_add(lane_now(r), span_ms(JOB_MS)));
		late = (big && work_done > work_of_a_slice(r) / 2) ||
		       ((big || o->dropped) && instant_passed(until, lane_now(r)));
	}
	w->misses = kv_take_misses(r->kv);
	if (e == ERR_OK && kv_floor(r->kv) != floor)
		log_warnx("only past revisions used the damaged file, so this node drops them and continues; "
			  "check its disk floor=%" PRIu64,
		    kv_floor(r->kv));
	return e;
}

/* ---- on the loop ---- */

static void finish_read_batch(struct replica *r, struct work *work)
{
	struct read_batch *w = (struct read_batch *)work;

	w->done(r, w);
	metric_add(r->metrics->value_misses_total, w->misses);
	/* From now on the lane may produce more results. */
	atomic_fetch_sub(w->lane_bytes, w->results.size);
}

static void free_read_batch(struct replica *r, struct work *work)
{
	struct read_batch *w = (struct read_batch *)work;

	for (size_t i = 0; i < w->count; i++) {
		blob_unref(w->outcomes[i].txn);
		free(w->outcomes[i].fetch);
		kv_draft_free(w->outcomes[i].draft);
		read_progress_drop(&w->outcomes[i].progress);
	}
	free(w->outcomes);
	buf_free(&w->results);
	work_free(r, work);
}

void read_batch_submit(struct replica *r, struct read_batch *w)
{
	static const struct work_kind kind = { run_reads, finish_read_batch, free_read_batch, PART_STATE,
		"the state" };

	w->clock = leader_clock_read(r);
	state_queue_submit(r, has_big_reads(w) ? STATE_LARGE_READ : STATE_SMALL_READ, &kind, &w->work);
}
