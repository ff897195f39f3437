#include "worker/replica/base/space.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "common/soft_assert.h"
#include "worker/replica/base/work.h"

/* Unless an option says otherwise, the window may take a share of the space that it has or could have, within these bounds. */
#define WINDOW_DISK_SHARE 4
#define WINDOW_DISK_BYTES_LEAST ((uint64_t)1 << 30)
#define WINDOW_DISK_BYTES_MOST ((uint64_t)8 << 30)
#define MIB ((uint64_t)1024 * 1024)
#define CHECKPOINT_LEAST (4 * MIB)
#define CHECKPOINT_MOST (64 * MIB)
#define BOUNDLESS_BYTES ((uint64_t)1 << 60) /* more than any disk has, and safe to add to */
#define DELETE_BYTES_LEAST ((uint64_t)32 * 1024) /* for the longest key */
#define LOOK_MS 1000
#define LOOK_SHORT_MS 100

struct space {
	struct work work;
	struct space_view view;
	struct ballast_space looked; /* what the lane has seen */
	bool busy;
	struct instant at; /* when to check next */
	uint64_t written; /* bytes written since the last check */
	/* Running sums for entries: given to the state lane; applied; applied when the last completed check began. */
	uint64_t reserved, settled, measured;
	uint64_t look_settled, look_index; /* when the check on the lane began */
	bool is_awaited; /* an entry waits for the next check */
	uint64_t too_little; /* see space_call_too_little() */
	struct instant too_little_until;
};

uint64_t space_checkpoint_bytes(uint64_t segment_bytes)
{
	if (segment_bytes < CHECKPOINT_LEAST)
		return CHECKPOINT_LEAST;
	return segment_bytes < CHECKPOINT_MOST ? segment_bytes : CHECKPOINT_MOST;
}

struct space_marks space_marks(uint64_t segment_bytes)
{
	uint64_t checkpoint = space_checkpoint_bytes(segment_bytes), full = 2 * segment_bytes + checkpoint;
	uint64_t start = segment_bytes + checkpoint;

	return (
	    struct space_marks){ full, full + full / 4, start, start + checkpoint, WINDOW_DISK_BYTES_LEAST };
}

enum raft_space space_judge(const struct space_marks *m, enum raft_space was, struct ballast_space seen)
{
	uint64_t both = seen.free + seen.held;

	/* Back to normal only when the ballast is complete, too: the next full disk needs it. */
	if (was != RAFT_SPACE_ENOUGH && seen.held == m->ballast && seen.free >= m->again)
		return RAFT_SPACE_ENOUGH;
	if (was == RAFT_SPACE_ENOUGH && both >= m->full + m->ballast)
		return RAFT_SPACE_ENOUGH;
	if (both < m->spent || (was == RAFT_SPACE_NONE && both < m->spent + m->spent / 4))
		return RAFT_SPACE_NONE;
	return RAFT_SPACE_SHORT;
}

/* What may be in progress when the last free byte is used. */
static uint64_t checkpoint_of(const struct space_marks *m)
{
	return m->ballast - m->spent;
}

static uint64_t bytes_above(struct ballast_space seen, uint64_t floor)
{
	uint64_t both = MIN(seen.free, BOUNDLESS_BYTES) + seen.held;

	return both - MIN(both, floor);
}

struct space_room space_room(const struct space_marks *m, enum raft_space left, struct ballast_space seen)
{
	uint64_t margin = checkpoint_of(m) / 2;

	return (struct space_room){
		.to_add = left == RAFT_SPACE_ENOUGH ? bytes_above(seen, m->ballast + m->full - margin) : 0,
		.to_free = left != RAFT_SPACE_NONE ? bytes_above(seen, m->spent + margin) : 0,
	};
}

uint64_t space_for_delete(const struct space_marks *m, struct space_room room)
{
	uint64_t from_reserve = MIN(checkpoint_of(m), MAX(room.to_free / 4 * 3, DELETE_BYTES_LEAST));

	return MAX(room.to_add - MIN(room.to_add, checkpoint_of(m) / 2), from_reserve);
}

static void log_space(const struct space_view *s)
{
	unsigned long long free = s->seen.free, held = s->seen.held, full = s->marks.full;

	switch (s->left) {
	case RAFT_SPACE_ENOUGH:
		log_info("the filesystem has free space again: this node accepts writes free=%llu mark=%llu "
			 "ballast=%llu",
		    free, full, held);
		break;
	case RAFT_SPACE_SHORT:
		log_warnx("the filesystem is full: this node rejects writes until there is more space "
			  "free=%llu mark=%llu ballast=%llu again=%llu",
		    free, full, held, (unsigned long long)s->marks.again);
		break;
	case RAFT_SPACE_NONE:
		log_errorx("the filesystem is full and the reserve is nearly used up: this node now also "
			   "rejects entries from other nodes free=%llu mark=%llu ballast=%llu",
		    free, (unsigned long long)s->marks.spent, held);
		break;
	}
}

static void look_no_later(struct replica *r, struct instant at)
{
	if (r->space_lane == NULL || r->space->at.ns <= at.ns)
		return;
	r->space->at = at;
	wake_parts(r, WAKE_ALL);
}

static void judge_space(struct replica *r)
{
	struct space *s = r->space;
	struct space_view *v = &s->view;
	bool is_stuck =
	    v->is_paused || (v->seen.free < s->too_little && !instant_passed(s->too_little_until, r->now));
	enum raft_space left =
	    MAX(space_judge(&v->marks, v->left, v->seen), is_stuck ? RAFT_SPACE_SHORT : RAFT_SPACE_ENOUGH);
	/* Check more often while the disk is nearly full, because then every moment counts. */
	bool short_of = left != RAFT_SPACE_ENOUGH || !space_has_plenty(r) || s->is_awaited;

	s->at = instant_add(r->now, span_ms(short_of ? LOOK_SHORT_MS : LOOK_MS));
	s->written = 0;
	v->looks++;
	wake_parts(r, WAKE_ALL);
	v->room = v->is_paused ? (struct space_room){ 0 } : space_room(&v->marks, left, v->seen);
	if (left == v->left)
		return;
	v->left = left;
	log_space(v);
	if (r->raft != NULL)
		raft_set_space(r->raft, left, r->now);
}

static enum err run_look(struct replica *r, struct work *w)
{
	(void)w;
	return ballast_look(r->env.ballast, r->space->view.marks.again, &r->space->looked);
}

static void take_look(struct replica *r, struct work *w)
{
	(void)w;
	r->space->busy = false;
	r->space->view.seen = r->space->looked;
	r->space->view.index = r->space->look_index;
	r->space->measured = r->space->look_settled;
	judge_space(r);
	space_settle(r, 0);
}

static const struct work_kind look = { run_look, take_look, NULL, PART_NONE, "checking free space" };

void space_init(struct replica *r)
{
	struct space *s = xcalloc(1, sizeof(*s));

	s->view.marks = space_marks(r->o.segment_bytes);
	if (r->o.window_disk_least != 0)
		s->view.marks.window_least = r->o.window_disk_least;
	/* Until the first check there is enough space. */
	s->view.seen.free = UINT64_MAX;
	s->view.room = space_room(&s->view.marks, RAFT_SPACE_ENOUGH, s->view.seen);
	s->at = INSTANT_NEVER;
	r->space = s;
}

const struct space_view *space_of(const struct replica *r)
{
	return &r->space->view;
}

bool space_has_plenty(const struct replica *r)
{
	return !r->space->view.is_paused && r->space->view.seen.free >= 2 * r->space->view.marks.full;
}

bool space_is_scarce(const struct replica *r)
{
	return !space_has_plenty(r) || r->space->view.left != RAFT_SPACE_ENOUGH || r->space->is_awaited;
}

bool space_has_less_reserve(const struct replica *r, unsigned checkpoints)
{
	const struct space_view *v = &r->space->view;

	return v->left != RAFT_SPACE_ENOUGH && v->room.to_free < checkpoints * checkpoint_of(&v->marks);
}

uint64_t space_window_default(const struct space_marks *m, uint64_t free, uint64_t used)
{
	uint64_t share = free / WINDOW_DISK_SHARE + used / WINDOW_DISK_SHARE;
	uint64_t spare = MIN(free - MIN(free, 2 * m->full), 2 * WINDOW_DISK_BYTES_MOST) + used;

	/* A window that took all spare space would lose all of its files at once, again and again. */
	return MIN(MIN(MAX(share, m->window_least), WINDOW_DISK_BYTES_MOST), spare / 4 * 3);
}

uint64_t space_for_window(const struct replica *r, uint64_t used)
{
	const struct space_view *v = &r->space->view;

	if (!space_has_plenty(r))
		return 0;
	return r->o.window_disk != 0 ? r->o.window_disk : space_window_default(&v->marks, v->seen.free, used);
}

enum err space_look(struct replica *r)
{
	struct space_view *v = &r->space->view;
	enum err e;

	if (r->env.ballast == NULL)
		return ERR_OK;
	v->index = r->meta.applied_index;
	if ((e = ballast_look(r->env.ballast, v->marks.again, &v->seen)) == ERR_OK)
		judge_space(r);
	return e;
}

void space_start(struct replica *r)
{
	if (r->env.ballast != NULL)
		r->space_lane = work_lane_new(r, "space", NULL);
}

void space_turn(struct replica *r)
{
	struct space *s = r->space;

	if (r->space_lane == NULL)
		return;
	work_take_over(r->space_lane);
	if (s->busy || r->failed || !instant_passed(s->at, r->now))
		return;
	s->busy = true;
	s->look_index = r->meta.applied_index;
	s->look_settled = s->settled;
	work_submit(r->space_lane, &look, &s->work);
}

struct instant space_deadline(const struct replica *r)
{
	return r->space->busy ? INSTANT_NEVER : r->space->at;
}

void space_look_soon(struct replica *r)
{
	look_no_later(r, instant_add(r->now, span_ms(LOOK_SHORT_MS)));
}

bool space_fits(const struct replica *r, uint64_t bytes, uint64_t spare)
{
	const struct space *s = r->space;

	return bytes == 0 || s->reserved - s->measured + bytes <= bytes_above(s->view.seen, spare);
}

bool space_reserve(struct replica *r, uint64_t bytes, uint64_t spare)
{
	struct space *s = r->space;
	struct space_view *v = &s->view;
	uint64_t unmeasured = s->reserved - s->measured;

	if (space_fits(r, bytes, spare)) {
		s->reserved += bytes;
		space_unpause(r);
		return true;
	}
	s->is_awaited = true;
	wake_parts(r, WAKE_ALL);
	if (unmeasured > 0 || v->is_paused) {
		space_settle(r, 0);
		return false;
	}
	log_warnx("the next committed entry does not fit on the filesystem: this node pauses before it and "
		  "frees as much space as it can needed=%" PRIu64 " room=%" PRIu64,
	    bytes, bytes_above(v->seen, spare));
	v->is_paused = true;
	judge_space(r);
	return false;
}

/* Allowances are generous. Unless checks keep up with them, writes would wait for room that is there. */
void space_settle(struct replica *r, uint64_t bytes)
{
	struct space *s = r->space;
	uint64_t unseen = (s->settled += bytes) - s->measured;

	soft_assert(s->measured <= s->settled && s->settled <= s->reserved);
	if (unseen > (s->is_awaited ? 0 : bytes_above(s->view.seen, s->view.marks.spent) / 16))
		look_no_later(r, r->now);
}

void space_unpause(struct replica *r)
{
	r->space->is_awaited = r->space->view.is_paused = false;
}

void space_call_too_little(struct replica *r, uint64_t free, struct instant until)
{
	const struct space_marks *m = &r->space->view.marks;

	r->space->too_little = MIN(free, BOUNDLESS_BYTES) + (m->again - m->full);
	r->space->too_little_until = until;
	space_look_soon(r);
}

void space_written(struct replica *r, uint64_t bytes)
{
	struct space *s = r->space;

	s->written += bytes;
	/* After this much, don't wait for the next regular check. */
	if (s->written > r->o.segment_bytes / 4)
		look_no_later(r, r->now);
}
