#include "tests/sim/slow_disks.h"

#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/universe.h"

#define TURN_MS_MAX 1500
/* Enough for the syncs under way, and for an election in which the votes split once. */
#define SPELL_TURNS 14
#define SPELL_ELECTIONS 6

static bool is_only_fault(const struct plan *p)
{
	for (int f = 0; f < FAULTS; f++)
		if (p->faults[f] && f != FAULT_ALL_SLOW)
			return false;
	return p->members == p->nodes;
}

static uint64_t highest_term(const struct universe *u)
{
	uint64_t term = 0;

	for (int i = 0; i < u->plan.nodes; i++)
		if (node_up(&u->nodes[i]))
			term = MAX(term, replica_view(u->nodes[i].replica).term);
	return term;
}

static bool awaits_verdict(const struct universe *u)
{
	return u->nemesis.spell.is_undisturbed && !u->nemesis.stopped;
}

static void judge_term(struct universe *u)
{
	const struct slow_spell *s = &u->nemesis.spell;

	if (s->keeps_term && highest_term(u) != s->term)
		universe_fail(u,
		    "the term rose from %" PRIu64 " to %" PRIu64 " because all disks take %" PRId64 " ms",
		    s->term, highest_term(u), span_to_ms(s->turn));
}

static void judge_spell(struct universe *u, const struct event *e)
{
	const struct slow_spell *s = &u->nemesis.spell;

	(void)e;
	if (!awaits_verdict(u))
		return;
	if (node_leading(u) == NULL)
		universe_fail(u, "nobody leads on disks that take %" PRId64 " ms", span_to_ms(s->turn));
	slow_disks_end_laws(u);
	u->deeds.cases[s->has_killed ? CASE_SLOW_ELECTION : CASE_SLOW_LEADER]++;
}

void slow_disks_end_laws(struct universe *u)
{
	if (awaits_verdict(u))
		judge_term(u);
	u->nemesis.spell.is_undisturbed = false;
}

void slow_disks_on_claim(struct universe *u)
{
	struct slow_spell *s = &u->nemesis.spell;

	if (awaits_verdict(u))
		judge_term(u);
	s->keeps_term = false;
	if (instant_passed(s->halfway, u->now))
		s->is_undisturbed = false;
}

static const struct event_kind spell_kind = { "spell", judge_spell };

bool strike_all_slow(struct universe *u)
{
	struct slow_spell *s = &u->nemesis.spell;
	struct random *dice = &u->nemesis.dice;
	struct node *leader = node_leading(u);
	struct span election = u->plan.election, length;

	if (leader == NULL || !instant_passed(s->next, u->now))
		return false;
	s->turn = dice_span(dice, (struct span){ election.ns / 2 },
	    (struct span){ MIN(4 * election.ns, span_ms(TURN_MS_MAX).ns) });
	length.ns = (SPELL_TURNS * s->turn.ns) + (SPELL_ELECTIONS * election.ns);
	/* Other faults need time too, and no law waits for the end. */
	if (!is_only_fault(&u->plan))
		length.ns /= 4;
	s->until = instant_add(u->now, length);
	s->halfway = instant_add(u->now, (struct span){ length.ns / 2 });
	/* The clients need time for enough writes. */
	s->next = instant_add(s->until, span_times(length, is_only_fault(&u->plan) ? 1 : 4));
	s->term = highest_term(u);
	s->has_killed = dice_chance(dice, 400000);
	s->spared = dice_chance(dice, 400000) ? (leader->number + 1) % u->plan.nodes : NOBODY;
	s->is_undisturbed = is_only_fault(&u->plan);
	s->keeps_term =
	    !s->has_killed && s->spared == NOBODY && instant_passed(u->priorities.settled_at, u->now);
	if (s->has_killed) {
		node_crash(leader, false);
		node_restart_later(
		    leader, u->plan.nodes < 3 || dice_chance(dice, 500000) ? election : length);
	}
	universe_add(u, length, &spell_kind, NOBODY, 0, 0, NULL);
	return true;
}
