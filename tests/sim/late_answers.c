#include "tests/sim/late_answers.h"

#include "tests/sim/universe.h"

#define RESTARTS_MOST 24
#define UNDER_WAY_MOST span_ms(10000)

static const struct event_kind arrival_kind, handover_kind;

#define NUMBER_OF(NAME, name)                                                                                \
	case PEER_##NAME: {                                                                                  \
		struct peer_##name m;                                                                        \
                                                                                                             \
		return peer_##name##_get(&reader, &m) ? m.number : 0;                                        \
	}

/* 0: it is no question. */
static uint64_t number_of_question(struct bytes frame)
{
	struct reader reader = reader_of(frame);

	switch (wire_get_u8(&reader)) {
		NUMBER_OF(FORWARD, forward)
		NUMBER_OF(ASK, ask)
		NUMBER_OF(CHANGE, change)
		NUMBER_OF(TRANSFER, transfer)
	default:
		return 0;
	}
}

static uint64_t number_of_answer(struct bytes frame)
{
	struct reader reader = reader_of(frame);

	switch (wire_get_u8(&reader)) {
		NUMBER_OF(REFUSE, refuse)
		NUMBER_OF(TELL, tell)
		NUMBER_OF(CHANGED, changed)
	default:
		return 0;
	}
}

static void arrive_later(struct node *n, struct span delay)
{
	universe_add(n->universe, delay, &arrival_kind, NOBODY, (uint64_t)n->number,
	    n->universe->late_answers.to[n->number].number, NULL);
}

static void on_arrival(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->a];
	struct late_answer *a = &u->late_answers.to[e->a];
	const struct link *l = &u->net.links[a->from][e->a];
	struct blob *frame = a->frame;

	if (frame == NULL || a->number != e->b)
		return;
	a->frame = NULL;
	if (node_up(n) && l->accepted_up && instant_passed(n->paused_until, u->now) && l->near == a->sender) {
		story_tell(u, n->number, "gets an answer of n%d to its former run", a->from + 1);
		u->deeds.cases[CASE_LATE_ANSWER]++;
		replica_on_frame(n->replica, a->sender, blob_bytes(frame), node_now(n));
		node_touch(n);
	}
	blob_unref(frame);
}

static void on_handover(struct universe *u, const struct event *e)
{
	(void)e;
	if (u->nemesis.stopped)
		return;
	u->late_answers.loses_handover = true;
	strike_transfer(u);
}

static const struct event_kind arrival_kind = { "late answer", on_arrival },
			       handover_kind = { "failing handover", on_handover };

static void restart_quickly(struct node *n)
{
	struct universe *u = n->universe;

	node_crash(n, false);
	node_restart_later(n, dice_span_skewed(&u->late_answers.dice, span_us(100), u->plan.election));
}

bool strike_quick_restart(struct universe *u)
{
	struct node *n = nemesis_any_node(u);

	if (u->late_answers.left == 0 || !node_up(n) || node_leading(u) == NULL || n == node_leading(u))
		return false;
	restart_quickly(n);
	universe_add(u, dice_span(&u->late_answers.dice, span_ms(1), u->plan.election), &handover_kind,
	    NOBODY, 0, 0, NULL);
	return true;
}

static bool is_handover(const struct blob *frame)
{
	return frame->size > 1 && frame->data[0] == PEER_RAFT && frame->data[1] == RAFT_TIMEOUT_NOW;
}

bool late_answers_take(struct node *n, int from, struct blob *frame)
{
	struct universe *u = n->universe;
	struct late_answers *all = &u->late_answers;
	struct late_answer *a = &all->to[n->number];
	uint64_t number;

	if (all->loses_handover && is_handover(frame)) {
		all->loses_handover = false;
		return true;
	}
	if (all->left == 0 || u->nemesis.stopped || !instant_passed(all->ready, u->now) ||
	    (number = number_of_answer(blob_bytes(frame))) == 0)
		return false;
	/* The other answers are rare, and must not find all restarts used up. */
	if (frame->data[0] == PEER_TELL && (a->frame != NULL || !dice_chance(&all->dice, 20000)))
		return false;
	all->left--;
	all->ready = instant_add(u->now, dice_span_skewed(&all->dice, span_ms(20), span_ms(2000)));
	blob_unref(a->frame);
	*a = (struct late_answer){ blob_ref(frame), from, u->net.links[from][n->number].near, number };
	restart_quickly(n);
	arrive_later(n, dice_span(&all->dice, span_ms(1), UNDER_WAY_MOST));
	return true;
}

void late_answers_on_frame(struct node *n, struct bytes frame)
{
	const struct late_answer *a = &n->universe->late_answers.to[n->number];

	if (a->frame != NULL && number_of_question(frame) == a->number)
		arrive_later(n, span_us(10));
}

void late_answers_start(struct universe *u)
{
	u->late_answers.dice.state = u->plan.seed ^ 0x6c617465;
	u->late_answers.left = u->plan.faults[FAULT_QUICK_RESTART] ? RESTARTS_MOST : 0;
}

void late_answers_fini(struct universe *u)
{
	for (int i = 0; i < NODES_MAX; i++)
		blob_unref(u->late_answers.to[i].frame);
}
