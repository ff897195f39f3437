#include "worker/replica/log/segments.h"

#include "worker/replica/base/chore.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/compaction_budget.h"

#define FULL_MS 1000 /* how long to wait before filling again on a full disk */

/* The fields after each chore belong to the lane while that chore is busy. */
struct segments {
	struct chore fill;
	bool fills_more;
	bool is_disk_full;
	struct chore sweep;
	bool may_recycle; /* the filesystem does not need the file back */
	bool sweeps_more;
};

/* ---- on the maintenance lane ---- */

/* A full disk doesn't end the node here: filling ahead only makes later writes faster. */
static enum err run_fill(struct replica *r, struct work *w)
{
	enum err e = wal_fill(r->wal, &r->segments->fills_more);

	(void)w;
	r->segments->is_disk_full = e == ERR_NO_SPACE;
	return e == ERR_NO_SPACE ? ERR_OK : e;
}

static enum err run_sweep(struct replica *r, struct work *w)
{
	(void)w;
	return wal_sweep(r->wal, r->segments->may_recycle, &r->segments->sweeps_more);
}

/* ---- on the loop ---- */

void segments_init(struct replica *r)
{
	r->segments = xcalloc(1, sizeof(*r->segments));
}

void segments_want_fill(struct replica *r)
{
	if (!compaction_has_surplus(r))
		chore_want(r, &r->segments->fill, span_ms(0));
}

bool segments_await_recycling(const struct replica *r)
{
	const struct chore *fill = &r->segments->fill;

	return wal_spare(r->wal) == WAL_SPARE_DUE && !fill->due && !fill->busy && compaction_has_surplus(r);
}

void segments_want_sweep(struct replica *r)
{
	chore_want(r, &r->segments->sweep, span_ms(0));
}

static void on_filled(struct replica *r, struct work *w)
{
	struct segments *s = r->segments;

	(void)w;
	s->fill.busy = false;
	/* Space may become free at any time. */
	if (s->is_disk_full)
		chore_want(r, &s->fill, span_ms(FULL_MS));
	else if (s->fills_more)
		chore_want(r, &s->fill, span_ms(0));
}

static void on_swept(struct replica *r, struct work *w)
{
	(void)w;
	r->segments->sweep.busy = false;
	if (r->segments->sweeps_more)
		segments_want_sweep(r);
}

static const struct work_kind fill_kind = { run_fill, on_filled, NULL, PART_LOG, "the log" };
static const struct work_kind sweep_kind = { run_sweep, on_swept, NULL, PART_LOG, "the log" };

/* Filling ahead must not use the space that is left on a full disk. */
static struct instant time_of_fill(const struct replica *r)
{
	return space_of(r)->left == RAFT_SPACE_ENOUGH ? chore_time(&r->segments->fill) : INSTANT_NEVER;
}

void segments_turn(struct replica *r)
{
	struct segments *s = r->segments;

	if (instant_passed(time_of_fill(r), r->now))
		chore_begin(r, &s->fill, &fill_kind);
	if (!instant_passed(chore_time(&s->sweep), r->now))
		return;
	s->may_recycle = space_of(r)->left == RAFT_SPACE_ENOUGH;
	chore_begin(r, &s->sweep, &sweep_kind);
}

struct instant segments_deadline(const struct replica *r)
{
	return instant_least(time_of_fill(r), chore_time(&r->segments->sweep));
}
