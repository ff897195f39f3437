#include "worker/replica/state/marks.h"

#include <stdlib.h>

#include "worker/replica/state/queue.h"
#include "worker/replica/state/write_behind.h"

struct mark_work {
	struct work work;
	char *why;
	uint64_t index;
	void (*done)(struct replica *r);
};

struct state_marks marks_read(const struct replica *r)
{
	return (struct state_marks){ kv_is_image(r->kv), kv_is_copy(r->kv), kv_quarantined(r->kv),
		kv_disputed(r->kv) };
}

enum err marks_quarantine_now(struct replica *r, const char *why)
{
	return kv_quarantine(r->kv, bytes_text(why));
}

/* ---- on the state lane ---- */

static enum err run_mark(struct replica *r, struct work *work)
{
	enum err e = write_behind_commit(r);

	return e != ERR_OK ? e : marks_quarantine_now(r, ((struct mark_work *)work)->why);
}

/* Confirming commits the entries of this turn, so the window's files come first. */
static enum err run_confirm(struct replica *r, struct work *work)
{
	enum err e = write_behind_commit(r);

	(void)work;
	return e != ERR_OK ? e : kv_confirm(r->kv);
}

static enum err run_dispute(struct replica *r, struct work *work)
{
	enum err e = write_behind_commit(r);

	return e != ERR_OK ? e : kv_dispute(r->kv, ((struct mark_work *)work)->index);
}

/* ---- on the loop ---- */

static void finish_mark(struct replica *r, struct work *work)
{
	((struct mark_work *)work)->done(r);
}

static void free_mark(struct replica *r, struct work *work)
{
	free(((struct mark_work *)work)->why);
	work_free(r, work);
}

void marks_quarantine(struct replica *r, const char *why, void (*done)(struct replica *r))
{
	static const struct work_kind kind = { run_mark, finish_mark, free_mark, PART_STATE, "the state" };
	struct mark_work *w = xcalloc(1, sizeof(*w));

	w->why = xstrdup(why);
	w->done = done;
	state_queue_submit(r, STATE_BARRIER, &kind, &w->work);
}

void marks_confirm(struct replica *r)
{
	static const struct work_kind kind = { run_confirm, NULL, work_free, PART_STATE, "the state" };

	state_queue_submit(r, STATE_BARRIER, &kind, xcalloc(1, sizeof(struct work)));
}

void marks_dispute(struct replica *r, uint64_t index)
{
	static const struct work_kind kind = { run_dispute, NULL, work_free, PART_STATE, "the state" };
	struct mark_work *w = xcalloc(1, sizeof(*w));

	w->index = index;
	state_queue_submit(r, STATE_BARRIER, &kind, &w->work);
}
