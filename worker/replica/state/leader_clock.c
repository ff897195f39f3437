#include "worker/replica/state/leader_clock.h"

#include "worker/kv/lease/timers.h"

struct leader_clock leader_clock_read(const struct replica *r)
{
	if (!leads(r))
		return (struct leader_clock){ 0 };
	return (struct leader_clock){ raft_view(r->raft).term, raft_time_ms(r->raft, r->now), r->now };
}

uint64_t leader_clock_now_ms(const struct replica *r, const struct leader_clock *c)
{
	/* The loop's time is that of the turn's beginning. If the process was stopped since, a renewal may be younger. */
	int64_t since_ms = c->term == 0 ? 0 : span_to_ms(instant_between(c->read, lane_now(r)));

	return c->time_ms + (uint64_t)(since_ms > 0 ? since_ms : 0);
}

void leader_clock_set(struct replica *r, const struct leader_clock *c)
{
	*r->lane_clock = *c;
	kv_set_clock(r->kv, c->term, leader_clock_now_ms(r, c));
}

/* An earlier term would start all timers again, and so forget which ends are proposed. */
void leader_clock_set_late(struct replica *r, const struct leader_clock *c)
{
	if (c->term == r->lane_clock->term)
		leader_clock_set(r, c);
}

void leader_clock_end_turn(struct replica *r)
{
	if (kv_has_written_leases(r->kv))
		kv_restart_written(r->kv, leader_clock_now_ms(r, r->lane_clock));
}
