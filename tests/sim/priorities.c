#include "tests/sim/priorities.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/ipc/member.h"
#include "tests/sim/universe.h"
#include "worker/replica/members/priority.h"

/* So long a settled cluster is watched. */
#define STEADY_DELAYS (NODES_MAX + 1)
#define TRANSFER_ELECTIONS 2

static unsigned priority_of_node(const struct node *n)
{
	const struct plan *p = &n->universe->plan;

	return p->priority_delay.ns > 0 && n->level_most >= FEATURE_LEVEL_PREVIOUS ? p->priorities[n->number]
										   : PRIORITY_DEFAULT;
}

void priorities_configure(struct node *n, struct replica_options *o)
{
	o->priority = priority_of_node(n);
	o->priority_delay = n->universe->plan.priority_delay;
	n->universe->priorities.calm_since[n->number] = node_now(n);
	n->universe->priorities.of_life[n->number] = o->priority;
}

void priorities_on_frame(struct node *from, const struct node *to, struct bytes frame)
{
	struct universe *u = from->universe;
	struct priorities *all = &u->priorities;
	struct instant *since = &all->calm_since[from->number];
	struct reader r = reader_of(frame);
	struct peer_transfer m;

	if (wire_get_u8(&r) != PEER_TRANSFER || !peer_transfer_get(&r, &m) ||
	    !bytes_equal(m.id, bytes_text(from->id)))
		return;
	/* An upgrade changes a priority, and the sender may not have noticed that restart yet. */
	if (all->of_life[from->number] <= all->of_life[to->number] && !u->drawn.faults[FAULT_UPGRADE])
		universe_fail(u, "n%d claims the leadership of n%d, whose priority is no lower",
		    from->number + 1, to->number + 1);
	if (!instant_passed(instant_add(*since, u->plan.priority_delay), node_now(from)))
		universe_fail(u, "n%d claims the leadership before its delay is over", from->number + 1);
	*since = node_now(from);
	all->settled_at = instant_add(u->now, span_times(u->plan.election, TRANSFER_ELECTIONS));
	slow_disks_on_claim(u);
	u->deeds.cases[CASE_CLAIM]++;
	u->deeds.cases[CASE_CLAIM_FROM_TIE_BREAKER] += all->of_life[to->number] == 0;
}

/* A voter whose volume stays too small is not healthy. */
static bool is_led_by_the_best(struct universe *u)
{
	const struct node *leader = node_leading(u);
	const struct raft *r = leader != NULL ? replica_raft(leader->replica) : NULL;

	for (const struct node *n = u->nodes; r != NULL && n < u->nodes + u->plan.nodes; n++) {
		struct raft_peer_view peer;

		if (laws_member(u, n) && quorum_has(&raft_config(r)->quorum, n->incarnation) &&
		    priority_of_node(n) > priority_of_node(leader) &&
		    raft_peer_view(r, n->incarnation, &peer) && peer.space == RAFT_SPACE_ENOUGH)
			return false;
	}
	return r != NULL;
}

/* False: a better voter has got space again, so the leadership has to move once more. */
static bool stays_settled(struct universe *u)
{
	const struct instant end = instant_add(u->now, span_times(u->plan.priority_delay, STEADY_DELAYS));
	const struct node *leader = node_leading(u);

	while (!instant_passed(end, u->now)) {
		universe_step(u);
		if (is_led_by_the_best(u))
			continue;
		if (node_leading(u) != leader)
			universe_fail(u, "a voter of the best priority does not keep the leadership");
		return false;
	}
	return true;
}

void priorities_settle(struct universe *u)
{
	const struct span delay = u->plan.priority_delay;
	/* Each better node may wait for the longest pause, and begins again under each new leader. */
	const struct instant limit = instant_add(instant_add(u->now, PLAN_RECOVERY),
	    span_times(delay, (int64_t)(PRIORITY_DELAYS_MAX + NODES_MAX) * u->plan.nodes));
	const uint64_t elections = u->deeds.elections;

	if (delay.ns == 0)
		return;
	while (!is_led_by_the_best(u) || !stays_settled(u)) {
		if (instant_passed(limit, u->now))
			universe_fail(
			    u, "the healed cluster does not come under a voter of the best priority");
		universe_step(u);
	}
	if (u->deeds.elections > elections + (uint64_t)u->plan.nodes)
		universe_fail(u, "the healed cluster takes %" PRIu64 " elections to settle",
		    u->deeds.elections - elections);
	u->deeds.cases[CASE_SETTLED_LATE] += u->deeds.elections > elections;
}
