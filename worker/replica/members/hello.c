#include "worker/replica/members/hello.h"

#include <stdlib.h>
#include <string.h>

#include "worker/replica/base/nodes.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/change_queue.h"
#include "worker/replica/members/etcd_formation.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/member_list.h"
#include "worker/replica/members/visit.h"

/* The founders of this node's cluster, or without a cluster, its own list. */
static char *make_list_text(const struct replica *r)
{
	struct raft_config founders;
	char *text;

	if (r->identity.phase < IDENTITY_FORMED || !raft_config_get(&founders, 1, r->identity.founding))
		return xstrdup(formation_list_text(r));
	text = member_list_text_of(&founders);
	raft_config_free(&founders);
	return text;
}

static void say_hello(struct replica *r)
{
	char *list = make_list_text(r);
	struct raft_view v = { 0 };
	struct peer_hello hello = {
		.version_least = PEER_VERSION_LEAST,
		.version_most = PEER_VERSION_MOST,
		.cluster = r->identity.phase >= IDENTITY_FORMED ? r->identity.cluster : 0,
		.incarnation = r->identity.incarnation,
		.start = r->identity.start,
		.boot = r->identity.boot,
		.id = bytes_text(r->identity.id),
		.peer = bytes_text(r->o.peer),
		.http = bytes_text(r->o.http),
		.build = bytes_text(r->o.build),
		.list = bytes_text(list),
		.visits = r->visits,
		.removed = formation_state(r) == FORMATION_REMOVED,
		.level = (uint16_t)r->o.level_most,
		.opened_term = r->opened_at.term,
		.opened_index = r->opened_at.index,
		.peer_urls = bytes_text(r->o.peer_urls),
		.client_urls = bytes_text(r->o.client_urls),
		.founds = r->o.initial.is_generic ? 0 : r->founds,
		.tells_spare = 2,
		.parent = r->parent,
		.refuses_unvouched = 1,
		.keeps_disputes = 1,
		.priority_plus_one = (uint8_t)(r->o.priority + 1),
		.zone = bytes_text(r->o.zone),
		.takes_vitals = 1,
		.listed_cluster = r->raft != NULL ? raft_config(r->raft)->cluster_id : 0,
	};

	if (r->raft != NULL)
		v = raft_view(r->raft);
	hello.last_term = v.last.term;
	hello.last_index = v.last.index;
	transport_set_hello(r->env.transport, &hello);
	free(list);
}

/* The addresses to dial: members of two configurations, connected nodes, listed ones and so on. */
struct dialed {
	struct bytes list[RAFT_MEMBERS_MAX * 10 + NEWCOMERS_MAX + HINTS_MAX];
	size_t count;
};

static void add_texts(struct dialed *d, char *const *texts, size_t count)
{
	for (size_t i = 0; i < count; i++)
		d->list[d->count++] = bytes_text(texts[i]);
}

static void add_listed(const struct replica *r, struct dialed *d)
{
	const struct member_list *l = formation_list(r);

	for (size_t i = 0; i < l->count; i++)
		if (strcmp(l->nodes[i].id, r->identity.id) != 0)
			d->list[d->count++] = bytes_text(l->nodes[i].peer);
	d->count += etcd_formation_peers(r, &d->list[d->count]);
	if (r->way != FORMATION_ETCD)
		d->count += founding_survivor_peers(r, l, &d->list[d->count]);
}

/* A member that is still listed with this node's own address is skipped, except for this node's former address:
 * another member may have taken that over and be found nowhere else. With peer URLs, that address is just another
 * one of its own. */
static bool is_dialed_member(const struct replica *r, const struct raft_member *m)
{
	return !bytes_equal(m->peer, bytes_text(r->o.peer)) &&
	       !(m->incarnation == r->identity.incarnation && raft_member_has_urls(m));
}

static void add_members(const struct replica *r, const struct raft_config *c, struct dialed *d)
{
	struct raft_member m;

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) && is_dialed_member(r, &m))
			d->list[d->count++] = m.peer;
}

static bool is_member_address(const struct replica *r, const char *address)
{
	const struct raft_config *c = raft_config(r->raft);
	struct raft_member m;

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) && is_dialed_member(r, &m) &&
		    node_address_is_of(&m, address))
			return true;
	return false;
}

/* Keeps connections to members, at whatever address they were found. Also dials every connected node that belongs to
 * this cluster or passes requests to it, because answers are sent on dialed connections. It may be a removed node
 * that must be told, or a new leader that this node's log doesn't contain yet. */
static void add_connected(const struct replica *r, struct dialed *d)
{
	const struct node *n;
	size_t i = 0;

	while ((n = node_next(r, &i)) != NULL) {
		if (n->connected && (n->cluster == r->identity.cluster || n->visits == r->identity.cluster) &&
		    !is_member_address(r, n->peer))
			d->list[d->count++] = bytes_text(n->peer);
		if (n->reachable && n->dialed != NULL &&
		    raft_config_has(raft_config(r->raft), n->incarnation))
			d->list[d->count++] = bytes_text(n->dialed);
	}
}

static void dial_peers(struct replica *r)
{
	struct dialed d = { .count = 0 };
	char *const *texts;
	size_t count;

	if (r->raft == NULL) {
		add_listed(r, &d);
		texts = visit_peers(r, &count);
		add_texts(&d, texts, count);
	} else {
		add_members(r, raft_config(r->raft), &d);
		/* Until the change is committed, the old leader still needs this node's answers, even if the change
		 * removes it. */
		if (raft_config_committed(r->raft) != raft_config(r->raft))
			add_members(r, raft_config_committed(r->raft), &d);
		d.count += change_queue_newcomers(r, &d.list[d.count]);
		add_connected(r, &d);
		if (addresses_are_lost(r)) {
			add_listed(r, &d);
			texts = addresses_hints(r, &count);
			add_texts(&d, texts, count);
		}
	}
	transport_set_peers(r->env.transport, d.list, d.count);
}

void hello_turn(struct replica *r)
{
	/* A member that has joined learns its listed cluster only with a configuration. */
	if (r->hello_due || (r->peers_due && r->o.peer_urls[0] != '\0'))
		say_hello(r);
	if (r->peers_due)
		dial_peers(r);
	r->hello_due = r->peers_due = false;
}
