#include "tests/sim/universe.h"
#include "worker/replica/members/listed_changes.h"

/* A replica compares URLs and never parses them, so the addresses serve as URLs. */
static bool find_member_at(const struct raft_config *c, const struct node *n, struct raft_member *out)
{
	const struct listed_members all = listed_members_of(c);

	for (size_t i = 0; i < all.count; i++)
		if (bytes_equal(all.list[i].listing.peer_urls, bytes_text(n->address))) {
			*out = all.list[i];
			return true;
		}
	return false;
}

static bool is_initial_member(const struct node *n)
{
	return !n->wiped && n->number < n->universe->plan.members;
}

static void put_initial_member(struct buf *out, const struct node *n, uint64_t cluster_id)
{
	const struct raft_member m = { .incarnation = (uint64_t)n->number + 1,
		.roles = RAFT_VOTER,
		.id = bytes_text(n->id),
		.peer = bytes_text(n->address),
		.level = FEATURE_LEVEL_MOST,
		.listing = { INSTALLER_FIRST_MEMBER_ID + (uint64_t)n->number, cluster_id,
		    bytes_text(n->address), .unstarted = true } };

	raft_config_put(out, FEATURE_LEVEL_MOST, &m);
}

void installer_configure(struct node *n, struct replica_options *o)
{
	const struct universe *u = n->universe;
	const bool lists_itself = n == u->founders.victim && u->founders.lists_itself;
	bool exists = !is_initial_member(n) && !lists_itself;
	struct buf data = { 0 };
	struct raft_member m;

	o->peer_urls = n->address;
	o->client_urls = n->http;
	o->learners_max = 1;
	o->joins = true;
	n->initial_count = 0;
	if (exists && !find_member_at(&u->laws.config, n, &m))
		return;
	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	if (lists_itself)
		put_initial_member(&data, n, INSTALLER_CLUSTER_ID + 1);
	for (int i = 0; i < u->plan.nodes && !lists_itself; i++)
		if (exists ? find_member_at(&u->laws.config, &u->nodes[i], &m) : i < u->plan.members) {
			put_initial_member(&data, &u->nodes[i], INSTALLER_CLUSTER_ID);
			n->initial_count++;
		}
	o->initial = (struct initial_cluster){ blob_new(buf_bytes(&data)),
		INSTALLER_FIRST_MEMBER_ID + (uint64_t)n->number, exists, .is_generic = lists_itself };
	buf_free(&data);
}

bool installer_starts_late(struct node *n)
{
	const struct plan *p = &n->universe->plan;

	if (!p->installed || p->swapped || p->members < 3 || (uint64_t)n->number != p->seed / 10 % 4)
		return false;
	node_restart_later(n, dice_span(&n->dice, span_ms(1000), span_ms(6000)));
	return true;
}

bool installer_is_founding(const struct universe *u)
{
	return u->plan.installed && (u->laws.committed < 2 || swap_is_running(u));
}

bool installer_is_adding(const struct universe *u)
{
	return u->plan.installed && u->churn.kind == MEMBER_ADD;
}

bool installer_start_subject(struct universe *u)
{
	const struct raft_config *c = &u->laws.config;
	struct node *n = &u->nodes[u->churn.subject];
	struct raft_member m;

	if (n->incarnation != 0 && raft_config_is_gone(c, n->incarnation))
		node_wipe(n);
	else if (node_up(n) && !is_initial_member(n) && !laws_member(u, n) && find_member_at(c, n, &m) &&
		 n->initial_count != listed_members_of(c).count)
		node_crash(n, false);
	else
		return false;
	node_restart_later(n, dice_span_skewed(&u->churn.dice, span_ms(1), span_ms(1000)));
	return true;
}

struct member_change installer_next_change(struct universe *u)
{
	struct churn *c = &u->churn;
	const struct node *n = &u->nodes[c->subject];
	struct member_change change = {
		.id = bytes_text(n->id), .peer = bytes_text(n->address), .peer_urls = bytes_text(n->address)
	};
	struct raft_member m;
	bool has_place = find_member_at(&u->laws.config, n, &m);

	c->member_id = has_place ? raft_member_id(&m) : random_next(&c->dice) >> 1;
	c->step = c->kind == MEMBER_REMOVE ? MEMBER_REMOVE : has_place ? MEMBER_PROMOTE : MEMBER_RESERVE;
	change.kind = (uint8_t)c->step;
	change.member_id = c->member_id;
	change.learner = c->step == MEMBER_RESERVE && dice_chance(&c->dice, 600000);
	return change;
}

bool installer_expects(const struct universe *u, enum err e)
{
	if (!u->plan.installed)
		return false;
	if (u->churn.step == MEMBER_PROMOTE)
		return e == ERR_NOT_LEARNER || e == ERR_LEARNER_LAGS || e == ERR_NOT_FOUND;
	return e == ERR_UNSTARTED || (u->churn.step == MEMBER_RESERVE && e == ERR_URL_IN_USE);
}

bool installer_has_added(struct universe *u, enum err e)
{
	const struct churn *c = &u->churn;
	struct raft_member m;
	bool listed = raft_config_find_listed(&u->laws.config, c->member_id, &m);

	if (e == ERR_OK && c->step == MEMBER_RESERVE && !listed)
		universe_fail(u, "n%d is said to have a place, which is not so", c->subject + 1);
	if (e == ERR_OK && c->step == MEMBER_PROMOTE && listed && m.roles == RAFT_LEARNER)
		universe_fail(u, "n%d is said to be promoted, which is not so", c->subject + 1);
	u->deeds.cases[c->step == MEMBER_RESERVE ? CASE_PLACE_RESERVED : CASE_LEARNER_PROMOTED] +=
	    e == ERR_OK;
	return listed && m.roles == RAFT_VOTER && m.incarnation == u->nodes[c->subject].incarnation;
}

void installer_check_members(struct universe *u, const struct raft_config *next)
{
	struct raft_member m, other;

	for (size_t i = 0; u->plan.installed && i < next->count; i++) {
		raft_config_find(next, next->members[i], &m);
		u->deeds.cases[CASE_LATE_FOUNDER] += next->index == 1 && m.listing.unstarted;
		if (m.listing.cluster_id != INSTALLER_CLUSTER_ID || m.listing.member_id == 0 ||
		    !bytes_equal(m.listing.peer_urls, m.peer))
			universe_fail(u, "a member has lost its ids or its URL");
		if (m.listing.unstarted && m.incarnation > NODES_MAX &&
		    quorum_has(&next->quorum, m.incarnation))
			universe_fail(u, "a member that was added has a vote before it has a node");
		for (size_t j = 0; j < i; j++)
			if (raft_config_find(next, next->members[j], &other) &&
			    bytes_equal(other.peer, m.peer) &&
			    (other.listing.member_id != m.listing.member_id ||
				(other.roles & m.roles & RAFT_VOTER)))
				universe_fail(u, "one URL has two member ids, or two votes");
	}
}
