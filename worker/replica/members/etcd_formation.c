#include "worker/replica/members/etcd_formation.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "worker/replica/base/nodes.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/outage.h"
#include "worker/replica/members/takeover.h"

#define REPEAT span_ms(100)
#define PLEDGE_COUNTS span_ms(500)
/* The receiver of the last pledge has had the time to found the cluster, and to say so in its hello. */
#define PLEDGE_BINDS span_ms(1500)
/* A majority waits this long for the others, one of which may have a cluster. Nodes are dialed about once a second. */
#define WAIT_FOR_ALL span_ms(1500)
/* One refusal is not final: the leader may not have dialed this node's URL yet, or not have noticed the end of its predecessor. */
#define REFUSALS_FOR span_ms(3000)

struct etcd_formation {
	struct raft_config initial; /* has the reference of r->o.initial.members; empty if there is none */
	struct raft_member members[RAFT_MEMBERS_MAX]; /* of `initial` */
	struct instant again;
	uint64_t pledged_to; /* an incarnation */
	struct instant bound_until; /* nobody else gets this node's pledge before then */
	struct instant found_at; /* INSTANT_NEVER: this node lacks the pledges of a majority */
	struct instant refused_since, refused_at;
};

void etcd_formation_init(struct replica *r)
{
	struct etcd_formation *f = r->etcd_formation = xcalloc(1, sizeof(*f));
	bool valid = r->o.initial.members == NULL || raft_config_get(&f->initial, 0, r->o.initial.members);

	assert(valid);
	for (size_t i = 0; i < f->initial.count; i++)
		raft_config_find(&f->initial, f->initial.members[i], &f->members[i]);
	r->founds = r->o.initial.exists ? 0 : f->initial.cluster_id;
	r->founder_count = f->initial.count;
	f->again = r->now;
	f->found_at = INSTANT_NEVER;
}

void etcd_formation_fini(struct replica *r)
{
	raft_config_free(&r->etcd_formation->initial);
}

static bool seeks_initial_cluster(const struct replica *r)
{
	return r->way == FORMATION_ETCD && formation_is_open(r);
}

static bool is_only_founder(const struct replica *r)
{
	return r->etcd_formation->initial.count == 1 && !r->o.initial.exists && r->o.initial.takeover == NULL;
}

/* The only founder has no list of others. Any node may call it, but only its old cluster counts. */
static bool may_have_my_place(const struct replica *r, const struct node *n)
{
	return n->cluster != 0 && (!is_only_founder(r) || n->cluster == founding_claimant(r));
}

static bool is_own_place(const struct replica *r, const struct raft_member *m)
{
	return m->listing.member_id == r->o.initial.member_id;
}

static bool is_initial_address(const struct replica *r, const char *address)
{
	const struct etcd_formation *f = r->etcd_formation;

	for (size_t i = 0; i < f->initial.count; i++)
		if (!is_own_place(r, &f->members[i]) && node_address_is_of(&f->members[i], address))
			return true;
	return false;
}

size_t etcd_formation_peers(const struct replica *r, struct bytes *addresses)
{
	const struct etcd_formation *f = r->etcd_formation;
	size_t count = 0, next = 0;
	const struct node *n;

	/* The leader may have been added after this node's list was written. */
	while (seeks_initial_cluster(r) && count < RAFT_MEMBERS_MAX && (n = node_next(r, &next)) != NULL)
		if (n->connected && (may_have_my_place(r, n) || r->o.initial.takeover != NULL) &&
		    !is_initial_address(r, n->peer))
			addresses[count++] = bytes_text(n->peer);
	for (size_t i = 0; i < f->initial.count; i++)
		if (!is_own_place(r, &f->members[i]))
			addresses[count++] = f->members[i].peer;
	return count;
}

/* ---- joining ---- */

/* Asks all that have a cluster, because this node does not know the leader. False if there is none. */
static bool ask_to_join(struct replica *r)
{
	const bool lists_all =
	    r->o.initial.takeover == NULL && r->o.initial.member_id != 0 && !r->o.initial.is_generic;
	const struct peer_join m = { lists_all ? (uint8_t)r->etcd_formation->initial.count
					       : JOIN_ANY_MEMBERS };
	const struct node *n;
	bool asked = false;
	size_t i = 0;

	while ((n = node_next(r, &i)) != NULL) {
		if (!n->reachable || !may_have_my_place(r, n))
			continue;
		wire_put_u8(&r->frame, PEER_JOIN);
		peer_join_put(&r->frame, &m);
		send_frame(r, n->incarnation);
		asked = true;
	}
	return asked;
}

void on_join_denied(struct replica *r, uint64_t from, const struct peer_join_denied *m)
{
	const struct node *n = node_find(r, from);
	struct etcd_formation *f = r->etcd_formation;
	char *why;

	if (!seeks_initial_cluster(r) || n == NULL || !n->reachable)
		return;
	if (f->refused_at.ns == 0 || instant_passed(instant_add(f->refused_at, REFUSALS_FOR), r->now))
		f->refused_since = r->now;
	f->refused_at = r->now;
	if (!instant_passed(instant_add(f->refused_since, REFUSALS_FOR), r->now))
		return;
	why = xasprintf(
	    "%s refuses this node: %.*s", n->id, (int)MIN(m->text.size, 1024), (const char *)m->text.data);
	fail_with(r, EX_CONFIG, why);
	free(why);
}

/* ---- founding ---- */

/* Returns the node at the address of an initial member, if it is that member of the same initial cluster. */
static const struct node *find_cofounder(const struct replica *r, const struct raft_member *m)
{
	const struct node *n = node_at_member(r, m);

	return n != NULL && n->founds == r->founds && bytes_equal(bytes_text(n->id), m->id) ? n : NULL;
}

/* A node that cannot call this one would hear pledges, but could tell nobody of its cluster. */
static uint64_t choose_founder(const struct replica *r)
{
	const struct node *n;

	for (const struct raft_member *m = r->etcd_formation->members; !is_own_place(r, m); m++)
		if ((n = find_cofounder(r, m)) != NULL && n->connected)
			return n->incarnation;
	return r->identity.incarnation;
}

/* Returns true if this node's pledge is for itself. */
static bool give_pledge(struct replica *r)
{
	struct etcd_formation *f = r->etcd_formation;
	uint64_t founder = choose_founder(r);

	if (founder != f->pledged_to && !instant_passed(f->bound_until, r->now))
		return false;
	f->pledged_to = founder;
	if (founder == r->identity.incarnation)
		return true;
	f->bound_until = instant_add(r->now, PLEDGE_BINDS);
	wire_put_u8(&r->frame, PEER_PLEDGE);
	peer_pledge_put(&r->frame, &(struct peer_pledge){ r->founds });
	send_frame(r, founder);
	return false;
}

void on_pledge(struct replica *r, uint64_t from, const struct peer_pledge *m)
{
	struct node *n = node_find(r, from);

	if (n != NULL && m->cluster_id == r->founds)
		n->pledged_until = instant_add(r->now, PLEDGE_COUNTS);
}

/* Writes all initial members, and returns how many of them have pledged themselves. The others stay unstarted. */
static size_t list_founders(const struct replica *r, struct raft_member *founders)
{
	const struct node self = node_of_self(r);
	size_t started = 0;

	for (size_t i = 0; i < r->etcd_formation->initial.count; i++) {
		const struct raft_member *m = &r->etcd_formation->members[i];
		const struct node *n = is_own_place(r, m) ? &self : find_cofounder(r, m);
		bool pledged = n == &self || (n != NULL && !instant_passed(n->pledged_until, r->now));

		founders[i] = pledged ? node_in_place_of(n, m) : *m;
		started += pledged;
	}
	return started;
}

void etcd_formation_tick(struct replica *r)
{
	struct etcd_formation *f = r->etcd_formation;
	struct raft_member founders[RAFT_MEMBERS_MAX];
	size_t started = 0;

	if (!seeks_initial_cluster(r) || !instant_passed(f->again, r->now))
		return;
	f->again = instant_add(r->now, REPEAT);
	if (r->o.initial.takeover != NULL) {
		takeover_tick(r, f->members, f->initial.count);
		if (!formation_is_held_by_etcd(r))
			ask_to_join(r);
		return;
	}
	founding_observe(r, EVIDENCE_MEMBER, ask_to_join(r));
	/* A pledge lets another node found the cluster, so it needs the same verdict. */
	if (!r->o.initial.exists && founding_judge(r, FOUNDERS_ALL) == FOUNDING_FOUNDS && give_pledge(r))
		started = list_founders(r, founders);
	if (started <= f->initial.count / 2)
		f->found_at = INSTANT_NEVER;
	else if (started == f->initial.count)
		formation_found(r, founders, f->initial.count, FOUNDERS_ALL);
	else if (instant_passed(f->found_at, r->now))
		formation_found(r, founders, f->initial.count, FOUNDERS_MAJORITY);
	else
		f->found_at = instant_least(f->found_at, instant_add(r->now, WAIT_FOR_ALL));
}

struct instant etcd_formation_deadline(const struct replica *r)
{
	return seeks_initial_cluster(r) ? r->etcd_formation->again : INSTANT_NEVER;
}

static const char *describe_initial_member(const struct replica *r, const struct raft_member *m)
{
	const struct node *n = node_at_member(r, m);

	if (n == NULL)
		return "is not responding";
	if (n->cluster != 0)
		return "belongs to a cluster, which needs a leader that can reach this node's peer URL";
	if (r->o.initial.exists || find_cofounder(r, m) != NULL)
		return "is also waiting";
	return "has a different name, initial cluster, cluster state or token";
}

static void describe_initial_wait(const struct replica *r, struct buf *text)
{
	const struct etcd_formation *f = r->etcd_formation;
	const struct node *n;

	buf_append_text(text, r->o.initial.exists
				  ? "this node is waiting to join its cluster"
				  : "this node is waiting for a quorum of its initial cluster");
	for (const struct raft_member *m = f->members; m < f->members + f->initial.count; m++)
		if (!is_own_place(r, m))
			buf_printf(text, "; %.*s at %.*s %s", (int)m->id.size, (const char *)m->id.data,
			    (int)m->peer.size, (const char *)m->peer.data, describe_initial_member(r, m));
	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (n->reachable && n->cluster != 0) {
			buf_append_text(text, ". " OUTAGE_LATE_MEMBER);
			return;
		}
}

static void describe_lone_wait(const struct replica *r, struct buf *text)
{
	if (founding_claimant(r) == 0)
		buf_append_text(text, FORMATION_LISTENS);
	else
		buf_printf(text,
		    "this node has no data, and its name belongs to a member of cluster %016" PRIx64
		    "; it is waiting for that cluster's leader to add it again. Only if you are abandoning "
		    "that cluster, start this node once with %s",
		    founding_claimant(r), new_cluster_flag(r));
}

char *etcd_formation_describe_wait(const struct replica *r)
{
	const bool is_unanswered = !r->o.initial.exists && !founding_has(r, EVIDENCE_MEMBER);
	struct buf text = { 0 };
	char *made;

	if (r->o.initial.takeover != NULL)
		takeover_describe_wait(
		    r, r->etcd_formation->members, r->etcd_formation->initial.count, &text);
	else if (is_unanswered && founding_survivor_problem(r) != NULL)
		buf_append_text(&text, founding_survivor_problem(r));
	else if (is_only_founder(r) || (is_unanswered && founding_claimant(r) != 0))
		describe_lone_wait(r, &text);
	else
		describe_initial_wait(r, &text);
	if (r->o.initial.takeover == NULL && !r->o.initial.exists && founding_has(r, EVIDENCE_ETCD_CALL))
		buf_append_text(&text,
		    ". A running etcd takes this node for one of its members, but the data directory "
		    "has no etcd data, so this node will not form a cluster. Check --data-dir and its "
		    "mount; for a new cluster, stop that etcd");
	made = xstrdup(buf_text(&text));
	buf_free(&text);
	return made;
}
