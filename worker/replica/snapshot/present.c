#include "worker/replica/snapshot/present.h"

#include <sys/param.h>

#include "worker/replica/base/read_barrier.h"

#define APPLY_WAIT_MS 10000

enum present_stage { PRESENT_UNWANTED, PRESENT_AWAITS_CLOCK, PRESENT_AWAITS_MAJORITY, PRESENT_AWAITS_STATE };

struct present_search {
	enum present_stage stage;
	struct instant until; /* the end of that stage */
	struct read_barrier barrier;
	struct present found;
};

void present_init(struct replica *r)
{
	r->present = xcalloc(1, sizeof(*r->present));
}

static void enter_present_stage(struct replica *r, enum present_stage stage, struct span most)
{
	r->present->stage = stage;
	r->present->until = instant_add(r->now, most);
}

struct present present_take(struct replica *r, bool is_wanted)
{
	struct present_search *p = r->present;

	if (!is_wanted) {
		p->stage = PRESENT_UNWANTED;
	} else if (p->stage == PRESENT_AWAITS_STATE && p->found.index <= r->meta.applied_index) {
		p->stage = PRESENT_UNWANTED;
		return p->found;
	} else if (p->stage == PRESENT_UNWANTED ||
		   (p->stage != PRESENT_AWAITS_CLOCK && instant_passed(p->until, r->now))) {
		p->stage = PRESENT_AWAITS_CLOCK;
		p->until = INSTANT_NEVER;
	}
	return (struct present){ 0 };
}

bool present_needs_clock(const struct replica *r)
{
	return r->present->stage == PRESENT_AWAITS_CLOCK;
}

/* Entries that are not committed yet have their dates already, so the commit index would not do. */
static struct peer_clock read_leader_clock(const struct replica *r)
{
	return (struct peer_clock){ r->env.wall_clock != NULL ? r->env.wall_clock(r->env.arg) : 0,
		raft_view(r->raft).last.index };
}

void present_tell_clock(struct replica *r, uint64_t to)
{
	const struct peer_clock m = read_leader_clock(r);

	wire_put_u8(&r->frame, PEER_CLOCK);
	peer_clock_put(&r->frame, &m);
	send_frame(r, to);
}

/* The next write may fall into the same millisecond. */
static void take_leader_clock(struct replica *r, struct peer_clock m)
{
	r->present->found = (struct present){ m.last, MAX(m.wall_ms, 1) - 1 };
	r->present->until = r->now;
}

void on_clock(struct replica *r, uint64_t from, const struct peer_clock *m)
{
	if (takes_part(r) && from == raft_view(r->raft).leader && present_needs_clock(r))
		take_leader_clock(r, *m);
}

void present_question(struct replica *r)
{
	if (!present_needs_clock(r) || !takes_part(r))
		return;
	if (leads(r))
		take_leader_clock(r, read_leader_clock(r));
	if (!instant_passed(r->present->until, r->now))
		return;
	enter_present_stage(r, PRESENT_AWAITS_MAJORITY, span_times(r->o.election, 2));
	read_barrier_ask(r, &r->present->barrier);
}

void present_read_done(struct replica *r, const struct raft_read_done *done)
{
	struct present_search *p = r->present;

	if (p->stage != PRESENT_AWAITS_MAJORITY || !read_barrier_take(&p->barrier, done))
		return;
	p->found.index = MAX(p->found.index, done->index);
	enter_present_stage(r, PRESENT_AWAITS_STATE, span_ms(APPLY_WAIT_MS));
}
