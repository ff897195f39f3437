#include "worker/replica/base/nodes.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/ipc/member.h"

struct nodes {
	struct node list[NODES_MAX];
	size_t count;
};

static void free_node(struct node *n)
{
	free(n->id);
	free(n->peer);
	free(n->http);
	free(n->build);
	free(n->peer_urls);
	free(n->client_urls);
	free(n->list);
	free(n->zone);
	free(n->dialed);
	free(n->dialed_me);
	*n = (struct node){ 0 };
}

void nodes_init(struct replica *r)
{
	r->nodes = xcalloc(1, sizeof(*r->nodes));
}

void nodes_fini(struct replica *r)
{
	for (size_t i = 0; i < r->nodes->count; i++)
		free_node(&r->nodes->list[i]);
}

struct node *node_next(const struct replica *r, size_t *i)
{
	return *i < r->nodes->count ? &r->nodes->list[(*i)++] : NULL;
}

struct node *node_find(const struct replica *r, uint64_t incarnation)
{
	for (size_t i = 0; i < r->nodes->count; i++)
		if (r->nodes->list[i].incarnation == incarnation)
			return &r->nodes->list[i];
	return NULL;
}

struct node *node_at(const struct replica *r, struct bytes address)
{
	for (size_t i = 0; i < r->nodes->count; i++) {
		struct node *n = &r->nodes->list[i];

		if (n->reachable && n->dialed != NULL && bytes_equal(bytes_text(n->dialed), address))
			return n;
	}
	return NULL;
}

bool node_address_is_of(const struct raft_member *m, const char *address)
{
	for (struct bytes rest = m->listing.peer_urls, url; member_urls_next(&rest, &url);) {
		size_t scheme = strlen(bytes_begins(url, bytes_text("https")) ? "https://" : "http://");

		if (url.size > scheme && bytes_equal(bytes_from(url, scheme), bytes_text(address)))
			return true;
	}
	return false;
}

struct node *node_at_member(const struct replica *r, const struct raft_member *m)
{
	struct node *found = node_at(r, m->peer), *n;

	for (size_t i = 0; found == NULL && (n = node_next(r, &i)) != NULL;)
		if (n->reachable && n->dialed != NULL && node_address_is_of(m, n->dialed))
			found = n;
	return found;
}

struct node node_of_self(const struct replica *r)
{
	return (struct node){ .incarnation = r->identity.incarnation,
		.start = r->identity.start,
		.level = r->o.level_most,
		.id = r->identity.id,
		.peer = (char *)r->o.peer,
		.http = (char *)r->o.http,
		.build = (char *)r->o.build,
		.peer_urls = (char *)r->o.peer_urls,
		.client_urls = (char *)r->o.client_urls,
		.zone = (char *)r->o.zone,
		.priority = r->o.priority };
}

struct raft_member node_in_place_of(const struct node *n, const struct raft_member *place)
{
	struct raft_member m = *place;

	m.incarnation = n->incarnation;
	m.id = bytes_text(n->id);
	m.http = bytes_text(n->http);
	m.start = n->start;
	m.level = n->level;
	m.listing.member_id = raft_member_id(place);
	m.listing.client_urls = bytes_text(n->client_urls);
	m.listing.unstarted = false;
	return m;
}

uint64_t replica_member_id(const struct replica *r, uint64_t incarnation)
{
	const struct raft_config *c = r->raft != NULL ? raft_config(r->raft) : NULL;

	for (size_t i = 0; c != NULL && i < c->count; i++)
		if (c->members[i] == incarnation)
			return c->member_ids[i];
	return incarnation;
}

/* Only one node answers at an address, so the one that did before no longer does. */
static void forget_dialed(struct replica *r, struct bytes dialed)
{
	for (size_t i = 0; i < r->nodes->count; i++) {
		struct node *n = &r->nodes->list[i];

		if (n->dialed != NULL && bytes_equal(bytes_text(n->dialed), dialed)) {
			free(n->dialed);
			n->dialed = NULL;
			n->reachable = false;
		}
	}
}

/* When the list is full, a node that this one doesn't dial is forgotten. So the list can't grow without bound,
 * whoever connects. */
static struct node *new_node(struct replica *r)
{
	struct nodes *all = r->nodes;

	if (all->count < NODES_MAX)
		return &all->list[all->count++];
	for (size_t i = 0; i < all->count; i++)
		if (all->list[i].dialed == NULL) {
			free_node(&all->list[i]);
			return &all->list[i];
		}
	free_node(&all->list[0]);
	return &all->list[0];
}

static void set_node_text(char **to, struct bytes text)
{
	free(*to);
	*to = bytes_dup_text(text);
}

void nodes_learn(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed)
{
	struct node *n;

	if (dialed != NULL)
		forget_dialed(r, *dialed);
	if ((n = node_find(r, hello->incarnation)) == NULL)
		n = new_node(r);
	n->incarnation = hello->incarnation;
	n->cluster = hello->cluster;
	/* An earlier run of the node is back. The later one was a copy or an impostor, so its acknowledgements don't
	 * count. */
	if (hello->start < n->start)
		n->accepted = (struct raft_pos){ 0 };
	n->start = hello->start;
	n->boot = hello->boot;
	n->level = hello->level;
	n->keeps_log = hello->damaged == DAMAGE_STATE;
	n->log_base = (struct raft_pos){ hello->base_term, hello->base_index };
	n->stands_for = hello->stands_for;
	set_node_text(&n->id, hello->id);
	set_node_text(&n->peer, hello->peer);
	set_node_text(&n->http, hello->http);
	set_node_text(&n->build, hello->build);
	set_node_text(&n->list, hello->list);
	set_node_text(&n->peer_urls, hello->peer_urls);
	set_node_text(&n->client_urls, hello->client_urls);
	n->founds = hello->founds;
	/* What stands in for a damaged member tells neither. */
	if (hello->damaged == DAMAGE_NONE) {
		set_node_text(&n->zone, hello->zone);
		n->priority = MAX(hello->priority_plus_one, 1U) - 1;
	}
	n->listed_cluster = hello->listed_cluster;
	n->visits = hello->visits;
	n->has_login_key = false;
	n->log_first = 0;
	n->removed = hello->removed != 0;
	if (dialed != NULL) {
		set_node_text(&n->dialed, *dialed);
		n->reachable = true;
		n->damaged_since = hello->damaged ? r->now : (struct instant){ 0 };
	} else {
		n->connected = true;
		n->sends_for = hello->cluster;
		set_node_text(&n->dialed_me, hello->dialed);
	}
}

void nodes_lose(struct replica *r, uint64_t incarnation)
{
	struct node *n = node_find(r, incarnation);

	if (n != NULL)
		n->connected = false;
}

void nodes_lose_dialed(struct replica *r, uint64_t incarnation)
{
	struct node *n = node_find(r, incarnation);

	if (n != NULL)
		n->reachable = false;
}
