#include "worker/replica/log/segments.h"

#include <sys/param.h>

#include "worker/replica/base/chore.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/compaction_budget.h"

#define FULL_MS 1000 /* how long to wait before filling again on a full disk */
/* All members need the next file at the same time. To write its zeros at full speed would delay the syncs of them all. So a step
 * of wal_fill() follows the last after this time, or when this much has been logged: the log then takes half of its last quarter. */
#define FILL_PAUSE_MS 100
#define FILL_PAUSE_BYTES ((uint64_t)32 * 1024)

/* The fields after each chore belong to the lane while that chore is busy. */
struct segments {
	uint64_t logged_bytes; /* that no step of filling has kept up with */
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

static void want_fill(struct replica *r)
{
	struct segments *s = r->segments;

	chore_want(r, &s->fill, span_ms(s->logged_bytes < FILL_PAUSE_BYTES ? FILL_PAUSE_MS : 0));
}

void segments_note_logged(struct replica *r, const struct entries *entries)
{
	struct segments *s = r->segments;

	if (wal_spare(r->wal) != WAL_SPARE_DUE) {
		s->logged_bytes = FILL_PAUSE_BYTES; /* the first step does not wait */
		return;
	}
	for (size_t i = 0; i < entries->count; i++)
		s->logged_bytes += entry_bytes(&entries->data[i]);
	if (!compaction_has_surplus(r))
		want_fill(r);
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
		want_fill(r);
	else /* after its pause, a further step could begin a file where one would be recycled */
		s->fill.due = false;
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

	if (instant_passed(time_of_fill(r), r->now)) {
		s->logged_bytes -= MIN(s->logged_bytes, FILL_PAUSE_BYTES);
		chore_begin(r, &s->fill, &fill_kind);
	}
	if (!instant_passed(chore_time(&s->sweep), r->now))
		return;
	s->may_recycle = space_of(r)->left == RAFT_SPACE_ENOUGH;
	chore_begin(r, &s->sweep, &sweep_kind);
}

struct instant segments_deadline(const struct replica *r)
{
	return instant_least(time_of_fill(r), chore_time(&r->segments->sweep));
}
