#include "worker/raft/change.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/raft/append.h"
#include "worker/raft/configs.h"
#include "worker/raft/draft.h"
#include "worker/raft/election.h"
#include "worker/raft/outbox.h"
#include "worker/raft/pace.h"
#include "worker/raft/priority.h"
#include "worker/raft/progress.h"
#include "worker/raft/replication.h"
#include "worker/raft/rounds.h"

/*
 * Changes of the cluster's members (§4). Only one change is made at a time (M2), and only after the leader has
 * committed an entry of its own term (M1). A new member starts as a learner and is promoted to voter when it has
 * caught up (§4.2.1). Voters change by joint configurations (§4.3), which the leader ends by itself (M6).
 */

static bool is_config_committed(const struct raft *r)
{
	return config_now(r)->index <= r->log.commit && raft_log_term(&r->log, r->log.commit) == r->hard.term;
}

static bool is_joint(const struct raft *r)
{
	return config_now(r)->quorum.outgoing.count > 0;
}

static enum err propose_draft(
    struct raft *r, const struct raft_draft *d, struct instant now, struct raft_pos *pos)
{
	struct blob *data = draft_blob(d);
	enum err e = raft_propose(r, ENTRY_CONFIG, data, now, pos);

	blob_unref(data);
	return e;
}

static struct quorum quorum_after(const struct raft_draft *d)
{
	struct quorum next = { 0 };

	for (size_t i = 0; i < d->count; i++)
		if (d->members[i].roles & RAFT_VOTER)
			next.incoming.ids[next.incoming.count++] = d->members[i].incarnation;
	return next;
}

/* The answer to a heartbeat needs no disk, so only a fresh entry shows who stores. Where full voters count, they must get it too. */
static void hold_trial(struct raft *r, const struct voter_set *voters, struct instant now)
{
	if (instant_passed(r->trial.until, now)) {
		if (raft_time_ms(r, now) > r->log.last_time_ms)
			add_noop(r, raft_time_ms(r, now));
		r->trial.index = r->log.last.index;
	}
	r->trial.until = instant_add(now, r->o.election);
	for (size_t i = 0; i < voters->count && !r->quorum_has_space; i++)
		raft_feed(r, voters->ids[i], r->trial.index);
}

/* A full voter counts only if writes are refused already. */
static bool passes_trial(const struct raft *r, uint64_t stored, enum raft_space space)
{
	return stored >= r->trial.index && (space == RAFT_SPACE_ENOUGH || !r->quorum_has_space);
}

static bool is_storing(const struct raft *r, const struct progress *p, struct instant now)
{
	return is_answering(r, p, now) && passes_trial(r, p->match, p->space);
}

static bool drops_heard_voter(const struct raft *r, const struct voter_set *next, struct instant now)
{
	const struct voter_set *voters = &config_now(r)->quorum.incoming;

	for (size_t i = 0; i < voters->count; i++) {
		uint64_t id = voters->ids[i];

		if (!voter_set_has(next, id) && (id == r->o.self || is_heard(r, progress_of(r, id), now)))
			return true;
	}
	return false;
}

/* A majority of the remaining voters must store entries, or the cluster could commit nothing afterwards (M13). A new leader
 * gives them an election timeout to answer. */
static enum err propose_fewer_voters(
    struct raft *r, const struct raft_draft *d, struct instant now, struct raft_pos *pos)
{
	const struct quorum next = quorum_after(d);

	if (!quorum_is_heard(r, &next, now))
		return ERR_NO_QUORUM;
	/* Writes already do without a silent voter, and a slow disk might never pass the trial in time. */
	if (!drops_heard_voter(r, &next.incoming, now) && quorum_passes(r, &next, now, true, is_answering))
		return propose_draft(r, d, now, pos);
	r->now = now;
	hold_trial(r, &next.incoming, now);
	if (!quorum_passes(r, &next, now, passes_trial(r, r->log.durable, r->space), is_storing))
		return ERR_CHANGING;
	r->trial.until = now;
	return propose_draft(r, d, now, pos);
}

/* ---- requested changes ---- */

static bool same_name(const struct raft_member *a, const struct raft_member *b)
{
	return bytes_equal(a->id, b->id);
}

/* Does `m` name the place of this member? */
static bool same_place(const struct raft_member *member, const struct raft_member *m)
{
	return same_name(member, m) || raft_member_id(member) == m->listing.member_id;
}

/* Removes members that have the place of `m` but another incarnation, if they have one of these roles. */
static void drop_rivals(struct raft_draft *d, const struct raft_member *m, unsigned roles)
{
	for (size_t i = d->count; i-- > 0;)
		if (d->members[i].incarnation != m->incarnation && same_place(&d->members[i], m) &&
		    d->members[i].roles & roles)
			draft_remove(d, d->members[i].incarnation);
}

static enum err already_there(const struct raft *r, struct raft_pos *pos)
{
	uint64_t index = config_now(r)->index;

	*pos = (struct raft_pos){ raft_log_term(&r->log, index), index };
	return ERR_OK;
}

static enum err add_new_member(
    struct raft *r, const struct raft_member *m, struct instant now, struct raft_pos *pos)
{
	struct raft_draft d;
	struct raft_member *known;
	enum err e;

	draft_of(&d, config_now(r));
	if ((known = draft_find(&d, m->incarnation)) != NULL) {
		/* A removed incarnation never becomes a member again. */
		if (known->roles == RAFT_GONE)
			return ERR_CONFLICT;
		if (!same_name(known, m))
			return ERR_CONFLICT;
		if (bytes_equal(known->peer, m->peer) && bytes_equal(known->http, m->http))
			return already_there(r, pos);
		known->listing.peer_urls = m->listing.peer_urls;
		known->peer = m->peer;
		known->http = m->http;
		known->start = m->start;
		return propose_draft(r, &d, now, pos);
	}
	if (m->level < d.level)
		return ERR_VERSION; /* it could not read the log */
	/* A learner has no vote that would have to be kept until the new member is ready. */
	drop_rivals(&d, m, RAFT_LEARNER);
	if ((e = draft_learner(&d, m)) != ERR_OK)
		return e;
	return propose_draft(r, &d, now, pos);
}

/* Gives `m` what outlasts the incarnation of the member that it replaces. */
static void inherit_place(struct raft_member *m, const struct raft_member *old)
{
	if (old->roles == RAFT_LEARNER)
		m->roles = RAFT_LEARNER;
	if (!raft_member_has_urls(old))
		return;
	m->listing.member_id = raft_member_id(old);
	if (bytes_equal(m->peer, old->peer))
		m->listing.peer_urls = old->listing.peer_urls;
}

static enum err add_with_roles(
    struct raft *r, struct raft_member m, uint8_t roles, struct instant now, struct raft_pos *pos)
{
	const struct raft_config *c = config_now(r);
	struct raft_member old;

	m.roles = roles;
	m.listing.cluster_id = c->cluster_id;
	for (size_t i = 0; i < c->count; i++) {
		if (!raft_config_find(c, c->members[i], &old) || !same_place(&old, &m))
			continue;
		/* A voter leaves only when its successor is promoted. */
		if (roles == RAFT_LEARNER && old.roles != RAFT_LEARNER)
			return ERR_CONFLICT;
		inherit_place(&m, &old);
	}
	return add_new_member(r, &m, now, pos);
}

static enum err want_as_voter(struct raft *r, uint64_t incarnation, struct instant now, struct raft_pos *pos)
{
	struct raft_member *learner;
	struct raft_draft d;

	if (!raft_config_has(config_now(r), incarnation))
		return ERR_NOT_FOUND;
	draft_of(&d, config_now(r));
	learner = draft_find(&d, incarnation);
	if (learner->roles != RAFT_LEARNER)
		return already_there(r, pos);
	learner->roles |= RAFT_WANTED;
	return propose_draft(r, &d, now, pos);
}

static enum err remove_named(
    struct raft *r, const struct raft_member *m, struct instant now, struct raft_pos *pos)
{
	struct raft_draft d;
	bool voter = false, any = false;

	draft_of(&d, config_now(r));
	for (size_t i = 0; i < d.count; i++)
		if (d.members[i].roles != RAFT_GONE && same_place(&d.members[i], m)) {
			any = true;
			voter |= (d.members[i].roles & RAFT_VOTER) != 0;
		}
	if (!any)
		return ERR_NOT_FOUND;
	/* The removal of a voter needs a joint configuration; a learner can be removed in one step. */
	if (voter && draft_enter(&d) != ERR_OK)
		return ERR_CONFLICT;
	for (size_t i = d.count; i-- > 0;)
		if (same_place(&d.members[i], m))
			draft_remove(&d, d.members[i].incarnation);
	/* Without voters nobody could ever add one again. */
	if (draft_voters(&d) == 0)
		return ERR_CONFLICT;
	return voter ? propose_fewer_voters(r, &d, now, pos) : propose_draft(r, &d, now, pos);
}

/* At level 0 a configuration contains only the addresses. */
static bool same_attributes(unsigned level, const struct raft_member *a, const struct raft_member *b)
{
	return bytes_equal(a->peer, b->peer) && bytes_equal(a->http, b->http) &&
	       (level == 0 || (a->start == b->start && a->level == b->level));
}

static bool same_urls(const struct raft_listing *a, const struct raft_listing *b)
{
	return bytes_equal(a->peer_urls, b->peer_urls) && bytes_equal(a->client_urls, b->client_urls);
}

static enum err change_attributes(
    struct raft *r, const struct raft_member *m, struct instant now, struct raft_pos *pos)
{
	struct raft_member *known;
	struct raft_draft d;

	draft_of(&d, config_now(r));
	known = draft_find(&d, m->incarnation);
	if (known == NULL || known->roles == RAFT_GONE)
		return ERR_NOT_FOUND;
	if (!same_name(known, m) &&
	    (!raft_member_has_urls(m) || raft_config_has_name(config_now(r), m->id, 0)))
		return ERR_CONFLICT;
	if (same_name(known, m) && same_attributes(d.level, known, m) &&
	    same_urls(&known->listing, &m->listing))
		return already_there(r, pos);
	known->id = m->id;
	known->listing.peer_urls = m->listing.peer_urls;
	known->listing.client_urls = m->listing.client_urls;
	known->peer = m->peer;
	known->http = m->http;
	known->start = m->start;
	known->level = m->level;
	return propose_draft(r, &d, now, pos);
}

/* At level 0 a configuration can't contain the members' levels, so the caller must have checked them. From level 1 on
 * the configuration is checked here. */
static enum err raise_level(struct raft *r, unsigned level, struct instant now, struct raft_pos *pos)
{
	struct raft_draft d;

	draft_of(&d, config_now(r));
	if (level <= d.level)
		return already_there(r, pos);
	for (size_t i = 0; i < d.count; i++) {
		if (d.members[i].roles == RAFT_GONE)
			continue;
		if (d.level == 0)
			d.members[i].level = level;
		if (d.members[i].level < level)
			return ERR_VERSION;
	}
	d.level = level;
	return propose_draft(r, &d, now, pos);
}

bool raft_may_change(const struct raft *r)
{
	return is_config_committed(r) && !is_joint(r);
}

enum err raft_change(struct raft *r, enum raft_change_kind kind, const struct raft_member *m,
    struct instant now, struct raft_pos *pos)
{
	/* During a transfer nothing is added to the log (T1). */
	if (r->role != RAFT_LEADER || raft_is_handing_over(r))
		return ERR_NOT_LEADER;
	if (!raft_may_change(r))
		return ERR_CHANGING;
	switch (kind) {
	case RAFT_ADD:
		return add_with_roles(r, *m, RAFT_LEARNER | RAFT_WANTED, now, pos);
	case RAFT_ADD_LEARNER:
		return add_with_roles(r, *m, RAFT_LEARNER, now, pos);
	case RAFT_PROMOTE:
		return want_as_voter(r, m->incarnation, now, pos);
	case RAFT_REMOVE:
		return remove_named(r, m, now, pos);
	case RAFT_DESCRIBE:
		return change_attributes(r, m, now, pos);
	case RAFT_RAISE:
		return raise_level(r, m->level, now, pos);
	}
	return ERR_INTERNAL;
}

/* ---- steps that follow automatically ---- */

/* Begins a round of catching up. The answers to these heartbeats also say whether the learner's state is quarantined. */
static void begin_round(struct raft *r, struct progress *p, struct instant now)
{
	p->goal = r->log.commit;
	p->goal_round = r->round + 1;
	p->goal_at = now;
	send_heartbeats(r);
}

/* Has the learner caught up (§4.2.1)? In each round it receives what was committed when the round began. If a round
 * takes less than an election timeout, the learner lags by less than that, and can become a voter. If not, a new
 * round begins, which has less to transfer. Where the leader's disk is as slow as the learner's, a round may take longer. */
static bool has_caught_up(struct raft *r, uint64_t id, struct instant now)
{
	struct progress *p = progress_of(r, id);

	if (p == NULL || !is_answering(r, p, now))
		return false;
	if (p->goal == 0)
		begin_round(r, p, now);
	if (p->match < p->goal || p->round < p->goal_round || p->quarantined)
		return false;
	if (!instant_passed(instant_add(p->goal_at, pace_patience(r, p, now)), now))
		return true;
	begin_round(r, p, now);
	return false;
}

static void promote(struct raft *r, struct instant now)
{
	const struct raft_config *c = config_now(r);
	struct raft_member m;
	struct raft_draft d;
	struct raft_pos pos;
	struct quorum next;

	if (c->wanted_count == 0)
		return; /* return early, because this runs for every message */
	for (size_t i = 0; i < c->count; i++) {
		if (!raft_config_find(c, c->members[i], &m) || !(m.roles & RAFT_WANTED) ||
		    !has_caught_up(r, m.incarnation, now))
			continue;
		draft_of(&d, c);
		if (draft_enter(&d) != ERR_OK || draft_voter(&d, &m) != ERR_OK)
			return;
		/* In the same joint change, it replaces the voter that has its name. */
		drop_rivals(&d, &m, RAFT_VOTER | RAFT_LEARNER);
		/* No trial is needed: the learner has just stored entries, and makes up for the larger majority. */
		next = quorum_after(&d);
		if (quorum_passes(r, &next, now, true, is_answering) &&
		    propose_draft(r, &d, now, &pos) == ERR_OK)
			return; /* one change at a time */
	}
}

static void leave_joint(struct raft *r, struct instant now)
{
	struct raft_draft d;
	struct raft_pos pos;
	enum err e;

	draft_of(&d, config_now(r));
	e = draft_leave(&d);
	assert(e == ERR_OK);
	/* If this is refused because of limits, the next input tries again. */
	(void)propose_draft(r, &d, now, &pos);
}

/* A leader that is no longer a member leads until the change is committed. Then it steps down and asks the most
 * up-to-date member to start an election at once (§4.2.2). */
static void step_aside(struct raft *r, struct instant now)
{
	const struct progress *p = priority_choose_successor(r, false);

	/* There is no time to send the rest of the log. */
	if (p != NULL && p->match != r->log.last.index)
		p = furthest(r, false);
	/* These heartbeats carry the commit index, from which the others learn that the change is complete. */
	send_heartbeats(r);
	if (p != NULL && p->match == r->log.last.index)
		send_now(r, RAFT_TIMEOUT_NOW, p->id);
	become_follower(r, r->hard.term, 0, now);
}

/* A leader that leaves must not take the last trusted state with it. Until one of the others has an image, it goes on (M14). */
static bool has_successor(const struct raft *r)
{
	const struct progress *p = furthest(r, false);

	return voter_set_has(&config_now(r)->quorum.incoming, r->o.self) || (p != NULL && p->round > 0);
}

void drive_change(struct raft *r, struct instant now)
{
	if (r->role != RAFT_LEADER || raft_is_handing_over(r) || !is_config_committed(r))
		return;
	if (is_joint(r) && has_successor(r))
		leave_joint(r, now);
	else if (!is_voter(r))
		step_aside(r, now);
	else if (!is_joint(r))
		promote(r, now);
}
