#include "worker/replica/state/backfill_step.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/history/window.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/collector_driver.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/state/write_behind.h"

/* ---- on the state lane ---- */

static enum err add_excerpts(struct replica *r, struct backfill_step *s, const struct backfill_limits *limits)
{
	struct instant began = lane_now(r);
	enum err e = backfill_add(r->kv, limits, buf_bytes(&s->excerpts));

	s->took = instant_between(began, lane_now(r));
	s->has_failed = e == ERR_BAD_REQUEST || e == ERR_TOO_LARGE || e == ERR_COMPACTED;
	if (e == ERR_BAD_REQUEST)
		log_warnx("another member sent a malformed part of the history revision=%" PRIu64,
		    s->from.revision);
	return s->has_failed ? ERR_OK : e;
}

static enum err run_backfill_step(struct replica *r, struct work *work)
{
	struct backfill_step *s = (struct backfill_step *)work;
	struct backfill_limits limits = { retention_oldest_ms(r, kv_meta(r->kv)->time_ms), s->disk_bytes };
	bool was_sealed = s->need == BACKFILL_SEGMENT;
	enum err e;

	s->need = BACKFILL_ROOM;
	s->has_changed = false;
	s->base = window_extent(kv_window(r->kv)).base;
	/* A start would not keep the past of an image to which nothing is applied. */
	s->awaits_entry = kv_is_image(r->kv);
	s->lacks_archive = s->base > MAX(kv_meta(r->kv)->compacted, 1) &&
			   s->disk_bytes / 2 < r->o.window_memory && kv_was_copy(r->kv);
	if (s->awaits_entry || !retention_may_archive(r, s->disk_bytes)) {
		backfill_cancel(r->kv);
		return ERR_OK;
	}
	if (s->excerpts.size > 0 && (e = add_excerpts(r, s, &limits)) != ERR_OK)
		return e;
	if (s->has_failed)
		backfill_seal(r->kv);
	if ((e = backfill_plan(r->kv, &limits, &s->need, &s->from)) != ERR_OK)
		return e;
	s->has_changed = s->excerpts.size > 0 || (s->need == BACKFILL_SEGMENT && !was_sealed);
	if (s->has_changed)
		write_behind_note_own(r, s->excerpts.size);
	if (s->has_changed && s->need == BACKFILL_SEGMENT)
		write_behind_hurry(r);
	retention_show(r);
	return ERR_OK;
}

/* ---- on the loop ---- */

static void finish_backfill_step(struct replica *r, struct work *work)
{
	struct backfill_step *s = (struct backfill_step *)work;

	if (s->has_changed) {
		space_written(r, s->excerpts.size);
		maintenance_applied(r, false);
		collector_driver_wake(r);
	}
	s->done(r, s);
}

void backfill_step_submit(struct replica *r, struct backfill_step *s)
{
	static const struct work_kind kind = { run_backfill_step, finish_backfill_step, NULL, PART_STATE,
		"the history" };

	s->disk_bytes = space_for_window(r, collector_driver_window_bytes(r));
	state_queue_submit(r, STATE_BACKGROUND, &kind, &s->work);
}
