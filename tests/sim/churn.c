#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/universe.h"

#define TRIES_MOST 12
#define REQUEST_MS_MOST 3000
#define ANSWER_SLACK span_ms(1000)

static const struct event_kind ask_kind, change_kind, late_kind, unmask_kind;

static struct random *dice(struct universe *u)
{
	return &u->churn.dice;
}

static void ask_later(struct universe *u, struct span least, struct span most)
{
	universe_add(u, dice_span_skewed(dice(u), least, most), &ask_kind, NOBODY, 0, 0, NULL);
}

static void want(struct universe *u, enum member_kind kind, struct node *n, bool lost, bool clone)
{
	struct churn *c = &u->churn;

	story_tell(u, n->number, "nemesis: shall be %s", kind == MEMBER_ADD ? "added" : "removed");
	c->busy = c->has_wanted = true;
	c->lost = lost;
	c->clone = clone;
	c->kind = kind;
	c->subject = n->number;
	c->tries = 0;
	c->member_id = 0;
	c->by_itself = clone || (kind == MEMBER_ADD && u->plan.faults[FAULT_JOIN] && !u->plan.installed &&
				    !laws_member(u, n) && dice_chance(dice(u), 700000));
	if (c->by_itself)
		joins_restart(n);
	ask_later(u, span_us(10), span_ms(500));
}

void churn_remove(struct universe *u, struct node *n)
{
	want(u, MEMBER_REMOVE, n, false, false);
}

void churn_add(struct universe *u, struct node *n)
{
	want(u, MEMBER_ADD, n, false, false);
}

/* Whoever looks after it sees the mistake. */
static void unmask_later(struct universe *u)
{
	universe_add(
	    u, dice_span_skewed(dice(u), span_ms(10), span_ms(4000)), &unmask_kind, NOBODY, 0, 0, NULL);
}

/* Giving up undoes nothing: the change may be in a log, or on its way to the leader. */
static void give_up(struct universe *u)
{
	struct churn *c = &u->churn;

	story_tell(u, c->subject, "nemesis: the change is given up");
	if (c->kind == MEMBER_ADD)
		u->nodes[c->subject].may_be_added = true;
	c->given_up_at = u->now;
	c->busy = false;
}

static void try_again(struct universe *u)
{
	struct churn *c = &u->churn;

	c->waits = false;
	if (++c->tries >= TRIES_MOST && !c->lost && !installer_is_adding(u))
		give_up(u);
	else
		ask_later(u, span_ms(5), span_ms(1000));
}

static bool knows(const struct node *n, const struct node *other)
{
	const struct raft *r = replica_raft(n->replica);
	const struct raft_config *c = r == NULL ? NULL : raft_config(r);
	struct raft_member m;

	for (size_t i = 0; c != NULL && i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) && bytes_equal(m.peer, bytes_text(other->address)))
			return true;
	return false;
}

/* One that is out and knows no member any more has nobody to pass a request to: others that are out refuse it. */
static bool reaches_members(const struct universe *u, const struct node *n)
{
	if (!replica_view(n->replica).removed)
		return true;
	for (int i = 0; i < u->plan.nodes; i++)
		if (laws_member(u, &u->nodes[i]) && knows(n, &u->nodes[i]))
			return true;
	return false;
}

/* A node that asks by itself never gives up. A removal that was given up may still have hit it. */
static void look_after_joiner(struct universe *u)
{
	struct churn *c = &u->churn;
	const struct node *n = &u->nodes[c->subject];
	const struct replica_view v = node_up(n) ? replica_view(n->replica) : (struct replica_view){ 0 };

	if (c->clone && (v.visits || laws_member(u, n))) {
		u->deeds.cases[CASE_CLONE_VISITS]++;
		unmask_later(u);
	} else if (v.cluster != 0 && (quorum_has(&u->laws.config.quorum, v.incarnation) ||
					 raft_config_is_gone(&u->laws.config, v.incarnation))) {
		u->deeds.cases[CASE_JOINED]++;
		c->busy = false;
	} else {
		ask_later(u, span_ms(5), span_ms(200));
	}
}

static void on_ask(struct universe *u, const struct event *e)
{
	struct churn *c = &u->churn;
	struct node *n = &u->nodes[random_below(dice(u), (uint64_t)u->plan.nodes)];

	(void)e;
	if (c->by_itself) {
		look_after_joiner(u);
		return;
	}
	if (!node_up(n) || replica_view(n->replica).cluster == 0 || !reaches_members(u, n)) {
		ask_later(u, span_ms(5), span_ms(200));
		return;
	}
	if (installer_is_adding(u) && installer_start_subject(u)) {
		ask_later(u, span_ms(5), span_ms(200));
		return;
	}
	c->request++;
	c->waits = true;
	c->asked = n->number;
	c->life = n->life;
	c->due = INSTANT_NEVER;
	universe_add(
	    u, dice_span(dice(u), span_us(10), span_us(200)), &change_kind, n->number, c->request, 0, NULL);
	universe_add(u, span_ms(500), &late_kind, NOBODY, c->request, 0, NULL);
}

/* The request has reached the node. */
static void on_change(struct universe *u, const struct event *e)
{
	struct churn *c = &u->churn;
	struct node *n = &u->nodes[e->node], *subject = &u->nodes[c->subject];
	struct member_change change = { .kind = (uint8_t)c->kind,
		.wait = c->kind == MEMBER_ADD && (c->lost || dice_chance(dice(u), 500000)),
		.id = bytes_text(subject->id) };
	struct buf operation = { 0 };
	struct ipc_request q = { .id = e->a, .kind = REQUEST_CHANGE };

	if (c->kind == MEMBER_ADD)
		change.peer = bytes_text(subject->address);
	if (u->plan.installed)
		change = installer_next_change(u);
	member_change_put(&operation, &change);
	q.operation = buf_bytes(&operation);
	q.time_ms = (uint32_t)dice_between(dice(u), 500, REQUEST_MS_MOST);
	story_tell(u, n->number, "is asked to %s n%d, within %" PRIu32 " ms",
	    c->kind == MEMBER_ADD ? "add" : "remove", c->subject + 1, q.time_ms);
	q.credential = users_admin_credential(u);
	n->in_request = true;
	replica_request(n->replica, CHURN_CLIENT, &q, node_now(n));
	n->in_request = false;
	c->due = instant_add(instant_add(node_now(n), span_ms(q.time_ms)), ANSWER_SLACK);
	buf_free(&operation);
	node_touch(n);
}

/* Its node may have died with it; else it must have been answered. */
static void on_late(struct universe *u, const struct event *e)
{
	struct churn *c = &u->churn;
	struct node *n = &u->nodes[c->asked];

	if (!c->waits || c->request != e->a)
		return;
	if (n->life != c->life || !node_up(n)) {
		try_again(u);
		return;
	}
	if (c->due.ns != INSTANT_NEVER.ns && instant_passed(c->due, node_now(n)) &&
	    n->paused_until.ns + ANSWER_SLACK.ns < u->now.ns && !node_is_slow(n))
		universe_fail(u, "n%d does not answer a change of members", n->number + 1);
	universe_add(u, span_ms(500), &late_kind, NOBODY, e->a, 0, NULL);
}

static bool known_by_name(const struct universe *u, const struct node *n)
{
	const struct raft_config *c = &u->laws.config;
	struct raft_member m;

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) && bytes_equal(m.id, bytes_text(n->id)))
			return true;
	return false;
}

/* What was answered OK is committed by then, and nobody else changes anything. */
static void check_done(struct universe *u, const struct node *answered)
{
	const struct node *n = &u->nodes[u->churn.subject];

	if (known_by_name(u, n) != (u->churn.kind == MEMBER_ADD))
		universe_fail(u, "n%d says that n%d was %s, which is not so", answered->number + 1,
		    n->number + 1, u->churn.kind == MEMBER_ADD ? "added" : "removed");
}

static bool may_happen(const struct churn *c, enum err e)
{
	switch (e) {
	case ERR_NOT_LEADER:
	case ERR_NO_LEADER:
	case ERR_NO_QUORUM:
	case ERR_CHANGING:
	case ERR_LOST:
	case ERR_BUSY:
	case ERR_STARTING:
	case ERR_TIMEOUT:
	case ERR_CONFLICT:
		return true;
	case ERR_ID_IN_USE:
		return c->lost;
	case ERR_UNREACHABLE:
		return c->kind == MEMBER_ADD;
	case ERR_NOT_FOUND:
		return c->kind == MEMBER_REMOVE;
	default:
		return false;
	}
}

/* As they are now: who told the node may be in the middle of its turn. */
static void see_members(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		const struct node *n = &u->nodes[i];

		if (node_up(n) && replica_raft(n->replica) != NULL)
			laws_see_members(u, replica_raft(n->replica));
	}
}

void churn_on_answer(struct universe *u, struct node *n, const struct ipc_answer *a)
{
	struct churn *c = &u->churn;

	story_tell(u, n->number, "answers the change %" PRIu64 ": %s %.*s", a->id,
	    err_name((enum err)a->error), (int)a->text.size, (const char *)a->text.data);
	if (!c->waits || a->id != c->request || n->number != c->asked || n->life != c->life)
		universe_fail(
		    u, "n%d answers a change of members twice, or that nobody asked of it", n->number + 1);
	if (a->error != ERR_OK && !may_happen(c, (enum err)a->error) &&
	    !installer_expects(u, (enum err)a->error))
		universe_fail(u, "n%d answers a change of members with %s: %.*s", n->number + 1,
		    err_name((enum err)a->error), (int)a->text.size, (const char *)a->text.data);
	see_members(u);
	if (installer_is_adding(u)) {
		if (installer_has_added(u, (enum err)a->error))
			c->waits = c->busy = false;
		else
			try_again(u);
		return;
	}
	/* For a moment a leader may take the process that was on a lost disk for the one that is there. */
	if (a->error != ERR_OK || (c->lost && !laws_member(u, &u->nodes[c->subject]))) {
		try_again(u);
		return;
	}
	c->waits = c->busy = false;
	check_done(u, n);
}

/* ---- what the nemesis does ---- */

bool strike_members(struct universe *u)
{
	const struct raft_config *c = &u->laws.config;
	struct node *n = nemesis_any_node(u);

	if (u->churn.busy || c->data == NULL)
		return false;
	if (n->incarnation != 0 && raft_config_is_gone(c, n->incarnation)) {
		node_wipe(n);
		n->unlisted = true;
		node_restart_later(n, dice_span_skewed(&u->nemesis.dice, span_ms(1), span_ms(3000)));
		return true;
	}
	if (!laws_member(u, n) || dice_chance(&u->nemesis.dice, 100000)) {
		want(u, MEMBER_ADD, n, false, false);
		return true;
	}
	if (u->plan.faults[FAULT_WIPE] || c->quorum.incoming.count < 2)
		return false;
	churn_remove(u, n);
	return true;
}

static bool is_alive(const struct universe *u, uint64_t incarnation)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (u->nodes[i].incarnation == incarnation)
			return true;
	return false;
}

/* One lost disk at a time, and only where two more voters are left. */
bool strike_wipe(struct universe *u)
{
	const struct raft_config *c = &u->laws.config;
	struct node *leader = node_leading(u), *n = nemesis_victim(u);

	if (u->churn.busy || leader == NULL || c->quorum.incoming.count < 3 || c->quorum.outgoing.count > 0 ||
	    raft_config(replica_raft(leader->replica))->index != c->index || !laws_member(u, n))
		return false;
	for (size_t i = 0; i < c->count; i++)
		if (!is_alive(u, c->members[i]))
			return false;
	node_wipe(n);
	n->unlisted = n->number >= u->plan.members || dice_chance(&u->nemesis.dice, 500000);
	node_restart_later(n, dice_span_skewed(&u->nemesis.dice, span_ms(1), span_ms(3000)));
	want(u, MEMBER_ADD, n, true, false);
	return true;
}

/* All others hold durably what this one has acknowledged, and are in its term: what it forgets costs nothing, whoever leads
 * next, and whether anybody notices or not. */
static bool is_spare(struct universe *u, const struct node *n)
{
	const struct node *leader = node_leading(u);
	struct raft_view v, led;

	if (leader == NULL || leader == n || replica_raft(n->replica) == NULL)
		return false;
	v = raft_view(replica_raft(n->replica));
	led = raft_view(replica_raft(leader->replica));
	if (v.term != led.term || v.last.term != led.term || led.durable < v.last.index)
		return false;
	for (int i = 0; i < u->plan.nodes; i++) {
		struct raft_peer_view p;

		if (&u->nodes[i] != leader && &u->nodes[i] != n &&
		    (!raft_peer_view(replica_raft(leader->replica), u->nodes[i].incarnation, &p) ||
			p.match < v.last.index))
			return false;
	}
	return true;
}

/* One at a time. A copy that was made in an earlier life is known by its start counter (COPY). */
bool strike_set_back(struct universe *u)
{
	struct node *n = NULL;

	for (int i = 0; i < u->plan.nodes; i++) {
		if (u->nodes[i].set_back || u->churn.busy)
			return false;
		if (u->nodes[i].copy != NULL && u->nodes[i].copied_life == u->nodes[i].life)
			n = &u->nodes[i];
	}
	if (n == NULL) {
		n = nemesis_any_node(u);
		if (node_up(n) && laws_member(u, n))
			node_copy(n);
		return false;
	}
	if (!node_up(n) || !is_spare(u, n))
		return false;
	node_set_back(n);
	node_restart_later(n, dice_span_skewed(&u->nemesis.dice, span_ms(1), span_ms(1000)));
	return true;
}

void churn_set_back_noticed(struct universe *u, struct node *n)
{
	n->set_back = false;
	node_wipe(n);
	n->unlisted = true;
	node_restart_later(n, dice_span_skewed(dice(u), span_ms(1), span_ms(1000)));
	want(u, MEMBER_ADD, n, true, false);
}

/* It gives up the name, and the disk that has it. */
static void on_unmask(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[u->churn.subject];

	(void)e;
	if (laws_member(u, n))
		universe_fail(u, "n%d is a member as a second %s", n->number + 1, n->id);
	node_wipe(n);
	node_name(n, n);
	node_restart_later(n, dice_span_skewed(dice(u), span_ms(1), span_ms(1000)));
	u->churn.busy = false;
}

/* A machine that is none of the cluster's is started with the name of one that is. A node that may still be added keeps
 * its disk: it would become a dead learner, and nobody here would remove that. */
bool strike_clone(struct universe *u)
{
	struct node *n = nemesis_any_node(u), *original = nemesis_any_node(u);

	if (u->churn.busy || laws_member(u, n) || n->may_be_added || !laws_member(u, original))
		return false;
	node_wipe(n);
	n->unlisted = true;
	node_name(n, original);
	node_restart_later(n, dice_span_skewed(&u->nemesis.dice, span_ms(1), span_ms(1000)));
	want(u, MEMBER_ADD, n, false, true);
	return true;
}

bool strike_copy(struct universe *u)
{
	return net_present_copy(u, nemesis_any_node(u));
}

/* ---- the end ---- */

static bool all_is_said(const struct universe *u, const struct raft_config *c)
{
	struct raft_member m;

	if (c->index != u->laws.config.index || c->quorum.outgoing.count > 0)
		return false;
	for (size_t i = 0; i < c->count; i++)
		if (!is_alive(u, c->members[i]) ||
		    (raft_config_find(c, c->members[i], &m) && m.roles != RAFT_VOTER))
			return false;
	return true;
}

/* Nobody dials who is out: where it has had nothing of the log yet, or not even noted which cluster had added it, and who
 * founded that are no members any more, nobody can tell it. */
static bool knows_that_it_is_out(const struct universe *u, const struct node *n)
{
	if (!node_up(n))
		return false;
	if (replica_view(n->replica).removed)
		return true;
	for (int i = 0; i < u->plan.nodes; i++)
		if (laws_member(u, &u->nodes[i]) && knows(n, &u->nodes[i]))
			return false;
	return true;
}

bool churn_settled(struct universe *u)
{
	const struct node *leader = node_leading(u);

	if (u->churn.busy || leader == NULL || !all_is_said(u, raft_config(replica_raft(leader->replica))))
		return false;
	for (int i = 0; i < u->plan.nodes; i++) {
		const struct node *n = &u->nodes[i];

		if (n->incarnation != 0 && raft_config_is_gone(&u->laws.config, n->incarnation) &&
		    !knows_that_it_is_out(u, n))
			return false;
	}
	return true;
}

/* A partition may hold a request until the faults end, and its time begins anew where it arrives. */
bool churn_ended(struct universe *u)
{
	const struct instant arrival = { MAX(u->churn.given_up_at.ns, u->plan.length.ns) };
	const struct instant expiry =
	    instant_add(instant_add(arrival, span_ms(REQUEST_MS_MOST)), ANSWER_SLACK);

	return (u->churn.given_up_at.ns == 0 || instant_passed(expiry, u->now)) && churn_settled(u);
}

void churn_start(struct universe *u)
{
	u->churn.dice = dice_fork(&u->dice);
}

static const struct event_kind ask_kind = { "ask", on_ask }, change_kind = { "change", on_change },
			       late_kind = { "late", on_late }, unmask_kind = { "unmask", on_unmask };
