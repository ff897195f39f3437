#include "tests/sim/losses.h"

#include <string.h>
#include <sys/param.h>

#include "tests/sim/universe.h"
#include "tests/sim/what_if.h"
#include "worker/replica/base/context.h"

#define RANDOM_GAP_MOST span_ms(30000)
#define AIMED_MOST 8
/* An election of a node that only stands in, and then one of a voter, may each take several timeouts. */
#define SERVES_WITHIN span_times(PLAN_RECOVERY, 2)

static struct random *dice(struct universe *u)
{
	return &u->losses.dice;
}

/* ---- who may be lost ---- */

static void note_open_config(struct universe *u, const struct raft_config *c)
{
	struct losses *l = &u->losses;
	size_t kept = 0;
	bool is_known = c->index <= u->laws.config.index;

	for (size_t i = 0; i < l->open_count; i++) {
		is_known |= l->open[i].index == c->index &&
			    memcmp(&l->open[i].quorum, &c->quorum, sizeof(c->quorum)) == 0;
		if (l->open[i].index > u->laws.config.index)
			l->open[kept++] = l->open[i];
	}
	l->open_count = kept;
	if (is_known)
		return;
	if (l->open_count == OPEN_CONFIGS_MAX)
		universe_fail(u, "more than %d configurations are not committed", OPEN_CONFIGS_MAX);
	l->open[l->open_count++] = (struct open_config){ c->index, c->quorum };
}

static bool survives(const struct node *n)
{
	return !n->is_gone && !n->set_back && n->incarnation != 0 &&
	       n->universe->losses.with_log[n->number] == n->incarnation;
}

static enum quorum_vote vote_by_survival(void *arg, uint64_t id)
{
	const struct universe *u = arg;

	for (int i = 0; i < u->plan.nodes; i++)
		if (u->nodes[i].incarnation == id && survives(&u->nodes[i]))
			return VOTE_YES;
	return VOTE_NO;
}

static bool majorities_survive(struct universe *u)
{
	bool all = quorum_decide(&u->laws.config.quorum, vote_by_survival, u) == QUORUM_WON;

	for (size_t i = 0; i < u->losses.open_count; i++)
		all = all && quorum_decide(&u->losses.open[i].quorum, vote_by_survival, u) == QUORUM_WON;
	return all;
}

static void lose_if_minority(struct universe *u, struct node *n)
{
	if (n == NULL || n->is_gone)
		return;
	n->is_gone = true;
	n->is_gone = majorities_survive(u);
}

static void choose_the_lost(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		u->nodes[i].is_gone = u->nodes[i].set_back;
	if (dice_chance(dice(u), 700000))
		lose_if_minority(u, node_leading(u));
	for (int i = 0; i < u->plan.nodes; i++)
		lose_if_minority(u, &u->nodes[random_below(dice(u), (uint64_t)u->plan.nodes)]);
}

/* ---- the law ---- */

static bool is_surviving_voter(const struct node *n)
{
	return survives(n) && voter_set_has(&n->universe->laws.config.quorum.incoming, n->incarnation);
}

static const struct raft *raft_of(const struct node *n)
{
	return survives(n) && node_up(n) ? replica_raft(n->replica) : NULL;
}

/* A quarantined node cannot send an image, so it helps only a voter whose log reaches the beginning of its own. */
static bool is_continued(const struct universe *u, const struct raft *sound)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		const struct raft *other = raft_of(&u->nodes[i]);
		uint64_t base;

		if (other == NULL || !replica_view(u->nodes[i].replica).quarantined)
			continue;
		base = raft_view(other).first - 1;
		if (base > raft_view(sound).commit && raft_term_at(sound, base) != raft_term_at(other, base))
			return false;
	}
	return true;
}

static bool is_excused(const struct universe *u)
{
	bool has_sound_voter = false;

	for (int i = 0; i < u->plan.nodes; i++) {
		const struct node *n = &u->nodes[i];

		if (raft_of(n) == NULL)
			continue;
		if (n->replica->disputed != 0)
			return true;
		has_sound_voter |= is_surviving_voter(n) && !replica_view(n->replica).quarantined &&
				   is_continued(u, raft_of(n));
	}
	return !has_sound_voter;
}

static const struct node *find_unserved(const struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (is_surviving_voter(&u->nodes[i]) && !clients_have_probed(u, i))
			return &u->nodes[i];
	return NULL;
}

/* False if they do not, and are excused. */
static bool survivors_serve(struct universe *u, const char *after)
{
	const struct instant limit = instant_add(u->now, SERVES_WITHIN);
	const struct node *n;

	clients_probe(u);
	while ((n = find_unserved(u)) != NULL && !instant_passed(limit, u->now))
		universe_step(u);
	if (n != NULL && !is_excused(u))
		universe_fail(u, "liveness: n%d does not serve %d seconds after %s, and %s", n->number + 1,
		    (int)(span_to_ms(SERVES_WITHIN) / 1000), after,
		    node_leading(u) == NULL ? "nobody leads" : "there is a leader");
	u->deeds.cases[n == NULL ? CASE_LOSS_SURVIVED : CASE_LOSS_EXCUSED]++;
	return n == NULL;
}

/* ---- a future with a loss ---- */

/* The loss then meets the recovery from this fault: the first steps of the next leader. */
static void depose_leader(struct universe *u, const struct node *leader)
{
	const struct instant limit = instant_add(u->now, span_times(u->plan.election, 4));

	story_tell(u, leader->number, "nemesis: is cut off first");
	slow_disks_end_laws(u);
	for (int i = 0; i < u->plan.nodes; i++) {
		net_cut(u, leader->number, i);
		net_cut(u, i, leader->number);
	}
	while ((node_leading(u) == leader || node_leading(u) == NULL) && !instant_passed(limit, u->now))
		universe_step(u);
	for (uint64_t steps = random_below(dice(u), 64); steps > 0; steps--)
		universe_step(u);
}

/* Without a restart, a leader could take a change of members for which it still counts the lost ones. */
static void strike_loss(struct universe *u)
{
	const bool restarts = u->churn.has_wanted || u->plan.installed || dice_chance(dice(u), 500000);

	for (int i = 0; i < u->plan.nodes; i++) {
		struct node *n = &u->nodes[i];

		if (n->is_gone)
			story_tell(u, i, "nemesis: is lost for good");
		if (node_up(n) && (n->is_gone || restarts))
			node_crash(n, dice_chance(dice(u), 500000));
		u->deeds.cases[CASE_LOSS_QUARANTINED] += n->lost && is_surviving_voter(n);
	}
	u->deeds.cases[CASE_LOSS_CHANGING] += u->losses.open_count > 0;
	universe_heal(u);
	clients_stop(u);
}

/* As tools do that replace machines: they move the leadership away, and remove a member at once. */
static void operate(struct universe *u)
{
	struct node *n = &u->nodes[random_below(dice(u), (uint64_t)u->plan.nodes)];
	const struct instant limit = instant_add(u->now, SERVES_WITHIN);
	struct instant transfer_at = instant_add(u->now, span_times(u->plan.election, 2));

	if (u->churn.busy || !laws_member(u, n))
		return;
	/* No leader can know of a loss within its last election timeout. */
	while (!instant_passed(transfer_at, u->now))
		universe_step(u);
	churn_remove(u, n);
	while (u->churn.busy && !instant_passed(limit, u->now)) {
		if (instant_passed(transfer_at, u->now)) {
			strike_transfer(u);
			transfer_at =
			    instant_add(u->now, dice_span(dice(u), u->plan.election, span_ms(4000)));
		}
		universe_step(u);
	}
	u->deeds.cases[laws_member(u, n) ? CASE_LOSS_KEEPS_MEMBER : CASE_LOSS_REMOVES_MEMBER]++;
	survivors_serve(u, "the attempt to remove a member");
}

static void live_with_loss(struct universe *u)
{
	if (node_leading(u) != NULL && dice_chance(dice(u), u->losses.open_count > 0 ? 700000 : 100000))
		depose_leader(u, node_leading(u));
	if (!majorities_survive(u))
		return;
	choose_the_lost(u);
	strike_loss(u);
	if (survivors_serve(u, "a minority was lost for good") && dice_chance(dice(u), 200000))
		operate(u);
}

/* ---- when ---- */

static void plan_random_loss(struct universe *u)
{
	const struct span most = { MIN(RANDOM_GAP_MOST.ns, 2 * u->plan.length.ns) };

	u->losses.random_at = instant_add(u->now, dice_span(dice(u), span_ms(1), most));
}

void losses_start(struct universe *u)
{
	u->losses.dice.state = u->plan.seed ^ 0x6c6f73736573;
	u->losses.aimed_left = AIMED_MOST;
	plan_random_loss(u);
}

void losses_on_turn(struct node *n, const struct raft *r)
{
	struct universe *u = n->universe;
	struct losses *l = &u->losses;
	const struct raft_config *c = raft_config(r);
	const struct raft_view v = raft_view(r);
	const bool has_grown = v.last.index > l->last_index[n->number];

	l->with_log[n->number] = n->incarnation;
	l->last_index[n->number] = v.last.index;
	if (!has_grown && c->index <= u->laws.config.index)
		return;
	note_open_config(u, c);
	if (has_grown && c->quorum.outgoing.count > 0 && c->index == v.last.index)
		l->is_aimed |= dice_chance(dice(u), v.role == RAFT_LEADER ? 700000 : 100000);
	else if (has_grown && raft_is_quarantined(r))
		l->is_aimed |= dice_chance(dice(u), 300000);
}

void losses_try(struct universe *u)
{
	struct losses *l = &u->losses;
	const bool is_aimed = l->is_aimed && l->aimed_left > 0;

	l->is_aimed = false;
	if (!is_aimed && !instant_passed(l->random_at, u->now))
		return;
	l->aimed_left -= is_aimed;
	plan_random_loss(u);
	if (u->plan.nodes >= 3 && u->sabotage == SABOTAGE_NONE && u->laws.config.data != NULL &&
	    !swap_is_running(u))
		what_if(u, "a minority is lost for good", live_with_loss);
}
