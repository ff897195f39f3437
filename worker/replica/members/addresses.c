#include "worker/replica/members/addresses.h"

#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"

#define LEADERLESS_ELECTIONS 4 /* longer than an election takes */
#define FOUND_ELECTIONS 20 /* time for the leader to dial a node that has moved, and to log its address */

/* Whether this node knows a leader, and if not, where else the members could be. */
struct leaderless {
	bool leader; /* a leader is known */
	struct instant leader_at; /* since when `leader` has its value; {0}: not checked yet */
	bool on; /* no leader has been known for a long time */
	char *hints[HINTS_MAX]; /* peer addresses that other nodes have named */
	size_t hint_count;
};

struct said {
	const char *peer, *http;
	uint64_t start;
};

/* ---- on the leader ---- */

/* Does this node's address work? The leader can't test its own address by dialing it, because 127.0.0.1 leads every
 * node to itself. It must have been reached there by another member. */
static bool is_reached_at(const struct replica *r, const struct raft_config *c, const char *address)
{
	const struct node *a;
	size_t i = 0;

	while ((a = node_next(r, &i)) != NULL)
		if (a->connected && a->dialed_me != NULL && strcmp(a->dialed_me, address) == 0 &&
		    raft_config_has(c, a->incarnation))
			return true;
	return c->count == 1;
}

static bool said_itself(
    const struct replica *r, const struct raft_config *c, const struct raft_member *m, struct said *said)
{
	*said = (struct said){ r->o.peer, r->o.http, r->identity.start };
	return bytes_equal(m->peer, bytes_text(r->o.peer)) || is_reached_at(r, c, r->o.peer);
}

/* Finds the addresses that the member says about itself. False if it was not reached at them. */
static bool said_by(
    const struct replica *r, const struct raft_config *c, const struct raft_member *m, struct said *said)
{
	const struct node *a;

	if (m->incarnation == r->identity.incarnation)
		return said_itself(r, c, m, said);
	a = node_find(r, m->incarnation);
	if (a == NULL || !a->reachable || a->dialed == NULL || strcmp(a->dialed, a->peer) != 0)
		return false;
	*said = (struct said){ a->peer, a->http, a->start };
	return true;
}

/* Must the member's HTTP address in the configuration stay? One that an operator gave does, because it may lead
 * through a proxy that the member doesn't know. At level 0 the configuration doesn't say who gave it, so it changes
 * only together with the peer address. */
static bool keeps_http(unsigned level, const struct raft_member *m, const struct said *said)
{
	if (level == 0)
		return bytes_equal(m->peer, bytes_text(said->peer));
	return m->start == 0 && !bytes_equal(m->http, bytes_text(said->http));
}

/* Changes *m to what the configuration should say. False if it says so already. */
static bool has_news(const struct replica *r, const struct raft_config *c, struct raft_member *m)
{
	struct raft_member old = *m;
	struct said said;
	bool moved;

	/* A delayed hello of an earlier run must not bring back old addresses. */
	if (!said_by(r, c, m, &said) || said.start < m->start)
		return false;
	if (!keeps_http(c->level, m, &said)) {
		m->http = bytes_text(said.http);
		m->start = said.start;
	}
	m->peer = bytes_text(said.peer);
	moved = !bytes_equal(m->peer, old.peer) || !bytes_equal(m->http, old.http);
	/* A new start counter alone is no reason for a new configuration. But the member's own statement is, if none
	 * has been logged yet. */
	return moved || (c->level > 0 && old.start == 0 && m->start != 0);
}

/* The same for a node that was started in etcd's way. Its peer URLs count only until the cluster has some for it, because
 * installers let these flags go stale. */
static bool has_listed_news(const struct raft_config *c, const struct node *n, struct raft_member *m)
{
	const struct raft_member old = *m;

	if (n->start < m->start)
		return false;
	*m = node_in_place_of(n, &old);
	if (raft_config_has_name(c, m->id, 0))
		m->id = old.id;
	if (!raft_member_has_urls(m))
		m->listing.peer_urls = bytes_text(n->peer_urls);
	return !bytes_equal(m->id, old.id) || !bytes_equal(m->http, old.http) ||
	       !bytes_equal(m->listing.client_urls, old.listing.client_urls) || !raft_member_has_urls(&old);
}

static bool follows_node(const struct replica *r, const struct raft_config *c, struct raft_member *m)
{
	const struct node self = node_of_self(r);
	const struct node *n = m->incarnation == self.incarnation ? &self : node_find(r, m->incarnation);

	if (n == NULL || (n != &self && !n->reachable))
		return false;
	if (raft_member_has_urls(m) || (c->level >= RAFT_LEVEL_LISTINGS && n->peer_urls[0] != '\0' &&
					   bytes_equal(m->peer, bytes_text(n->peer))))
		return has_listed_news(c, n, m);
	return has_news(r, c, m);
}

void addresses_anticipate(const struct replica *r, struct raft_member *m)
{
	const struct node self = node_of_self(r);

	if (m->incarnation == self.incarnation && raft_member_has_urls(m))
		has_listed_news(raft_config(r->raft), &self, m);
}

void addresses_follow(struct replica *r)
{
	const struct raft_config *config = raft_config_committed(r->raft);
	struct raft_pos pos;
	struct raft_member m;

	for (size_t i = 0; i < config->count; i++) {
		if (!raft_config_find(config, config->members[i], &m) || !follows_node(r, config, &m))
			continue;
		if (raft_change(r->raft, RAFT_DESCRIBE, &m, r->now, &pos) == ERR_OK)
			log_info("member %.*s announced its addresses %.*s, %.*s", (int)m.id.size,
			    (const char *)m.id.data, (int)m.peer.size, (const char *)m.peer.data,
			    (int)m.http.size, (const char *)m.http.data);
		return; /* one change at a time; the rest follows at the next call */
	}
}

/* ---- on a member without a leader ---- */

void addresses_init(struct replica *r)
{
	r->leaderless = xcalloc(1, sizeof(*r->leaderless));
}

void addresses_fini(struct replica *r)
{
	for (size_t i = 0; i < r->leaderless->hint_count; i++)
		free(r->leaderless->hints[i]);
}

bool addresses_are_lost(const struct replica *r)
{
	return r->leaderless->on;
}

char *const *addresses_hints(const struct replica *r, size_t *count)
{
	*count = r->leaderless->hint_count;
	return r->leaderless->hints;
}

static void set_leaderless(struct replica *r, bool on)
{
	r->leaderless->on = on;
	if (on)
		log_info("no leader is known; looking for peers through [cluster] members and join");
	r->peers_due = true;
}

void addresses_tick(struct replica *r)
{
	struct span lost = span_times(r->o.election, LEADERLESS_ELECTIONS);
	struct span found = span_times(r->o.election, FOUND_ELECTIONS);
	bool leader = raft_view(r->raft).leader != 0;

	if (leader != r->leaderless->leader || r->leaderless->leader_at.ns == 0) {
		r->leaderless->leader = leader;
		r->leaderless->leader_at = r->now;
	}
	if (!r->leaderless->on && !leader &&
	    instant_passed(instant_add(r->leaderless->leader_at, lost), r->now))
		set_leaderless(r, true);
	else if (r->leaderless->on && leader &&
		 instant_passed(instant_add(r->leaderless->leader_at, found), r->now))
		set_leaderless(r, false);
}

/* When the list is full, the oldest hint is dropped. */
static void add_hint(struct replica *r, struct bytes address)
{
	struct leaderless *a = r->leaderless;

	for (size_t i = 0; i < a->hint_count; i++)
		if (bytes_equal(bytes_text(a->hints[i]), address))
			return;
	if (address.size == 0 || bytes_equal(address, bytes_text(r->o.peer)))
		return;
	if (a->hint_count == HINTS_MAX) {
		free(a->hints[0]);
		memmove(&a->hints[0], &a->hints[1], (HINTS_MAX - 1) * sizeof(a->hints[0]));
		a->hint_count--;
	}
	a->hints[a->hint_count++] = bytes_dup_text(address);
}

void addresses_take_hints(struct replica *r, const struct bytes *peers, size_t count)
{
	for (size_t i = 0; i < count; i++)
		add_hint(r, peers[i]);
	if (r->leaderless->on)
		r->peers_due = true;
}
