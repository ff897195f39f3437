#include "tests/sim/squeeze.h"

#include "tests/sim/universe.h"

#define OUT_OF_REACH ((uint64_t)1 << 40)

static const struct event_kind squeeze_kind, quota_reload_kind;

/* A rotten state has lost a key, so it would count another use. */
static bool has_state_quota(const struct universe *u)
{
	return u->plan.seed % 3 == 1 && !u->drawn.faults[FAULT_ROT] && !u->plan.is_disaster &&
	       u->plan.founding == FOUNDING_NONE;
}

uint64_t squeeze_option_of(const struct universe *u, const struct node *n)
{
	if (u->squeeze.limit != 0)
		return u->squeeze.limit + (uint64_t)n->number;
	return has_state_quota(u) ? OUT_OF_REACH * (uint64_t)((n->number + 1) % 3) : 0;
}

static void plan_squeeze(struct universe *u)
{
	const struct span most = span_ms(u->squeeze.limit != 0 ? 1500 : 8000);

	universe_add(u, dice_span(&u->squeeze.dice, span_ms(200), most), &squeeze_kind, NOBODY, 0, 0, NULL);
}

/* From a little below the use to where a fifth is free, so that a refusal may or may not raise the alarm. */
static void on_squeeze(struct universe *u, const struct event *e)
{
	const uint64_t used = model_last(&u->model)->key_bytes;
	struct squeeze *s = &u->squeeze;

	(void)e;
	s->limit =
	    s->limit != 0 || u->healed ? 0 : used - used / 50 + dice_skewed(&s->dice, 1, 100 + used / 4);
	story_tell(u, NOBODY, "[state] quota is squeezed to %llu", (unsigned long long)s->limit);
	for (int i = 0; i < u->plan.nodes; i++)
		if (node_up(&u->nodes[i]))
			universe_add(u, span_us(0), &quota_reload_kind, i, 0, 0, NULL);
	if (!u->healed)
		plan_squeeze(u);
}

static void on_quota_reload(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];

	replica_set_state_quota(n->replica, squeeze_option_of(u, n));
	node_touch(n);
}

static const struct event_kind squeeze_kind = { "squeeze", on_squeeze },
			       quota_reload_kind = { "quota reload", on_quota_reload };

void squeeze_start(struct universe *u)
{
	u->squeeze = (struct squeeze){ .dice.state = u->plan.seed ^ 0x73717565657a65 };
	/* A sabotage is there to try other laws. */
	if (has_state_quota(u) && u->plan.seed % 2 == 0 && u->sabotage == SABOTAGE_NONE)
		plan_squeeze(u);
}
