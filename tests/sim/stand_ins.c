#include "tests/sim/stand_ins.h"

#include "tests/sim/universe.h"

#define FIRST_INCARNATION UINT64_C(0x8000000000000000) /* those of real nodes have 63 bits */
#define FRESH_SEEDS_FROM UINT64_C(1798900000000)

static bool has_stand_ins(const struct plan *p)
{
	return !p->installed && (p->seed / 10000 == 9 || (p->seed >= FRESH_SEEDS_FROM && p->seed % 4 == 1));
}

static void connect_stand_in(struct node *n, struct node *caller, bool is_up)
{
	struct stand_in *s = &n->stand_in;
	const struct peer_hello hello = { .incarnation = FIRST_INCARNATION + (uint64_t)n->number,
		.start = 1,
		.id = bytes_text(n->id),
		.peer = bytes_text(n->address),
		.damaged = s->keeps_log ? DAMAGE_STATE : DAMAGE_ANY,
		.stands_for = n->incarnation,
		.base_term = s->base.term,
		.base_index = s->base.index };

	if (!node_up(caller) || is_up == (s->greeted[caller->number] == caller->life))
		return;
	s->greeted[caller->number] = is_up ? caller->life : 0;
	if (is_up)
		replica_on_hello(caller->replica, &hello, &hello.peer, node_now(caller));
	else
		replica_on_unreachable(caller->replica, hello.incarnation, node_now(caller));
	node_touch(caller);
}

bool stand_ins_hold_start(struct node *n)
{
	struct universe *u = n->universe;
	struct stand_in *s = &n->stand_in;
	bool waits;

	if (s->until.ns == 0) {
		if (!has_stand_ins(&u->plan) || n->life == 0 ||
		    !(n->losing || n->incarnation == 0 || dice_chance(&n->dice, 400000)))
			return false;
		s->until = instant_add(u->now, span_ms(1500));
		s->keeps_log = n->losing || (n->incarnation != 0 && dice_chance(&n->dice, 500000));
		s->is_granted = false;
		u->net.spare.damaged_at[n->number] = u->now;
	}
	waits = !s->is_granted && !u->nemesis.stopped && !instant_passed(s->until, u->now);
	for (int i = 0; i < u->plan.nodes; i++) {
		const struct link *l = &u->net.links[i][n->number];

		connect_stand_in(
		    n, &u->nodes[i], waits && l->wanted && !l->dialed_up && !u->net.cut[i][n->number]);
	}
	if (waits)
		node_restart_later(n, span_ms(50));
	else
		s->until.ns = 0;
	return waits;
}

static void judge_stand_in_grant(const struct node *judge, struct node *n)
{
	const struct raft *raft = replica_raft(judge->replica);
	const struct stand_in *s = &n->stand_in;

	story_tell(n->universe, n->number, "may set its %s aside", s->keeps_log ? "state" : "log");
	if (!s->keeps_log || raft_is_quarantined(raft))
		spare_laws_judge_grant(judge, n);
	else if (raft_view(raft).last.index < s->base.index)
		universe_fail(n->universe, "n%d lets n%d give up entries that it lacks itself",
		    judge->number + 1, n->number + 1);
}

bool stand_ins_take(struct node *from, uint64_t incarnation, struct bytes frame)
{
	struct universe *u = from->universe;
	const struct raft *raft = from->replica != NULL ? replica_raft(from->replica) : NULL;
	struct reader reader = reader_of(frame);
	struct peer_spare m;
	struct node *n;

	if (!has_stand_ins(&u->plan) || raft == NULL)
		return false;
	from->stand_in.base.index = raft_view(raft).first - 1;
	from->stand_in.base.term = raft_term_at(raft, from->stand_in.base.index);
	if (incarnation - FIRST_INCARNATION >= NODES_MAX)
		return false;
	n = &u->nodes[incarnation - FIRST_INCARNATION];
	spare_laws_pass_out(from, n, incarnation, frame);
	if (wire_get_u8(&reader) == PEER_SPARE && peer_spare_get(&reader, &m) && m.peers.size > 0 &&
	    n->stand_in.until.ns != 0) {
		judge_stand_in_grant(from, n);
		n->stand_in.is_granted = true;
	}
	return true;
}
