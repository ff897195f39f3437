#include "worker/replica/members/listed_changes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "worker/kv/format/feature.h"

_Static_assert(
    RAFT_LEVEL_LISTINGS == FEATURE_LEVEL_ETCD_MEMBERS, "a configuration has room for what these changes set");

/* A learner that lacks at most this many committed entries catches up within the time of a request. */
#define IN_SYNC_ENTRIES 10000

static int compare_listed_ids(const void *a, const void *b)
{
	return (raft_member_id(a) > raft_member_id(b)) - (raft_member_id(a) < raft_member_id(b));
}

struct listed_members listed_members_of(const struct raft_config *c)
{
	struct listed_members all = { .count = 0 };

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find_listed(c, c->member_ids[i], &all.list[all.count]) &&
		    all.list[all.count].incarnation == c->members[i])
			all.count++;
	/* A cluster that has etcd's ids has its order too. */
	if (c->cluster_id != 0)
		qsort(all.list, all.count, sizeof(all.list[0]), compare_listed_ids);
	return all;
}

static bool has_answered(const struct replica *r, const struct raft_member *m)
{
	struct raft_peer_view v;

	return m->incarnation == r->identity.incarnation ||
	       (raft_peer_view(r->raft, m->incarnation, &v) && v.answered &&
		   !instant_passed(instant_add(v.heard, r->o.election), r->now));
}

/* A new leader holds the change until all members have had the time to answer it (M13). */
static enum err refuse_for_silence(const struct replica *r, enum err e)
{
	return instant_passed(instant_add(r->led_since, r->o.election), r->now) ? e : ERR_CHANGING;
}

/* The members other than the one that a change names. A learner that will become a voter by itself counts as a voter. */
struct other_members {
	size_t learners, voters, started_voters, answering_voters;
	bool has_url; /* one of them has a peer URL of the change */
};

static struct other_members count_other_members(const struct replica *r, const struct member_change *c)
{
	const struct listed_members all = listed_members_of(raft_config(r->raft));
	struct other_members others = { 0 };

	for (const struct raft_member *m = all.list; m < all.list + all.count; m++) {
		if (raft_member_id(m) == c->member_id)
			continue;
		others.has_url |=
		    bytes_equal(m->peer, c->peer) || member_urls_overlap(m->listing.peer_urls, c->peer_urls);
		if (m->roles == RAFT_LEARNER) {
			others.learners++;
			continue;
		}
		others.voters++;
		others.started_voters += !m->listing.unstarted;
		others.answering_voters += has_answered(r, m);
	}
	return others;
}

static enum err reserve_place(struct replica *r, const struct member_change *c, struct raft_pos *pos)
{
	const struct other_members others = count_other_members(r, c);
	char name[17];
	struct raft_member m = { .incarnation = c->member_id,
		.peer = c->peer,
		.level = raft_config(r->raft)->level,
		.listing = { .member_id = c->member_id, .peer_urls = c->peer_urls, .unstarted = true } };

	if (others.has_url)
		return ERR_URL_IN_USE;
	if (!c->learner && others.voters > 1 && others.started_voters <= (others.voters + 1) / 2)
		return ERR_UNSTARTED;
	/* As in etcd, the new member counts as a silent voter, even a learner. Only a single voter can never outnumber it. */
	if (others.answering_voters < others.voters && others.answering_voters <= (others.voters + 1) / 2)
		return refuse_for_silence(r, ERR_NO_QUORUM);
	if (c->learner && others.learners >= r->o.learners_max)
		return ERR_LEARNERS;
	/* Until its node brings a name, /v1/members shows and removes it by this one. */
	snprintf(name, sizeof(name), "%" PRIx64, c->member_id);
	m.id = bytes_text(name);
	return raft_change(r->raft, c->learner ? RAFT_ADD_LEARNER : RAFT_ADD, &m, r->now, pos);
}

static enum err promote_listed(struct replica *r, const struct raft_member *m, struct raft_pos *pos)
{
	struct raft_peer_view v;
	enum err e;

	if (!(m->roles & RAFT_LEARNER) || (m->listing.unstarted && m->roles != RAFT_LEARNER))
		return ERR_NOT_LEARNER;
	if (!has_answered(r, m))
		return refuse_for_silence(r, ERR_LEARNER_LAGS);
	if (!raft_peer_view(r->raft, m->incarnation, &v) || v.needs_image ||
	    v.match + IN_SYNC_ENTRIES < raft_view(r->raft).commit)
		return ERR_LEARNER_LAGS;
	e = raft_change(r->raft, RAFT_PROMOTE, m, r->now, pos);
	metric_add(
	    r->metrics->etcd_server_learner_promote_successes, e == ERR_OK && m->roles == RAFT_LEARNER);
	return e;
}

static enum err update_listed(
    struct replica *r, const struct member_change *c, struct raft_member m, struct raft_pos *pos)
{
	if (count_other_members(r, c).has_url)
		return ERR_URL_IN_USE;
	m.peer = c->peer;
	m.listing.peer_urls = c->peer_urls;
	return raft_change(r->raft, RAFT_DESCRIBE, &m, r->now, pos);
}

static enum err remove_listed(
    struct replica *r, const struct member_change *c, const struct raft_member *m, struct raft_pos *pos)
{
	const struct other_members others = count_other_members(r, c);

	/* Raft itself refuses to remove the last voter. */
	if ((m->roles & RAFT_VOTER) && others.voters > 0 && others.started_voters <= others.voters / 2)
		return ERR_UNSTARTED;
	return raft_change(r->raft, RAFT_REMOVE, m, r->now, pos);
}

enum err listed_change_propose(struct replica *r, const struct member_change *c, struct raft_pos *pos)
{
	const struct raft_config *config = raft_config(r->raft);
	struct raft_member m;

	/* A refusal must not rest on a configuration that may be taken back, or on a new leader's ignorance. */
	if (!raft_may_change(r->raft))
		return ERR_CHANGING;
	if (c->kind != MEMBER_REMOVE && config->level < RAFT_LEVEL_LISTINGS)
		return ERR_VERSION;
	if (!raft_config_find_listed(config, c->member_id, &m))
		return c->kind == MEMBER_RESERVE ? reserve_place(r, c, pos) : ERR_NOT_FOUND;
	switch ((enum member_kind)c->kind) {
	case MEMBER_RESERVE:
		pos->index = config->index;
		return ERR_OK;
	case MEMBER_PROMOTE:
		return promote_listed(r, &m, pos);
	case MEMBER_UPDATE:
		return update_listed(r, c, m, pos);
	case MEMBER_REMOVE:
		return remove_listed(r, c, &m, pos);
	case MEMBER_ADD:
		break;
	}
	return ERR_BAD_REQUEST;
}

bool listed_change_is_done(const struct raft_config *config, const struct member_change *c)
{
	struct raft_member m;

	if (!raft_config_find_listed(config, c->member_id, &m))
		return c->kind == MEMBER_REMOVE;
	return c->kind == MEMBER_RESERVE || (c->kind == MEMBER_PROMOTE && (m.roles & RAFT_VOTER)) ||
	       (c->kind == MEMBER_UPDATE && bytes_equal(m.listing.peer_urls, c->peer_urls));
}
