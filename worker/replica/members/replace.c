#include "worker/replica/members/replace.h"

#include "common/net/addr.h"

static bool is_connected(const struct replica *r, uint64_t incarnation)
{
	const struct node *a = node_find(r, incarnation);

	return a != NULL && (a->reachable || a->connected);
}

/* For how long has this leader not heard the member? Silence counts only from the beginning of its leadership,
 * because nobody watched the member before. */
static struct span silence_of(const struct replica *r, uint64_t incarnation)
{
	struct raft_peer_view v;
	struct instant since = r->led_since;

	if (!raft_peer_view(r->raft, incarnation, &v))
		return span_ms(0);
	if (v.heard.ns > since.ns)
		since = v.heard;
	return instant_between(since, r->now);
}

static bool is_lost(const struct replica *r, const struct raft_member *old)
{
	return r->o.replace_after.ns > 0 && silence_of(r, old->incarnation).ns >= r->o.replace_after.ns;
}

/* The new node has answered at the old member's address, where the old member no longer does. So it is the same
 * machine, with an empty disk. */
static bool is_wiped(const struct replica *r, const struct member_change *c, const struct raft_member *old)
{
	return addr_same(old->peer, c->peer) && !is_connected(r, old->incarnation);
}

/* A node that joins has no [cluster] members to tell it its host name, so by default it advertises an IP address. */
static char *describe_holder(
    const struct replica *r, const struct member_change *c, const struct raft_member *old)
{
	const bool is_alive =
	    is_connected(r, old->incarnation) || old->incarnation == r->identity.incarnation;
	struct buf text = { 0 };
	struct addr a;
	char *sentence;

	buf_printf(&text,
	    "the id %.*s is in use by the member at %.*s, which %s, so the node at %.*s is not added: ",
	    (int)old->id.size, (const char *)old->id.data, (int)old->peer.size, (const char *)old->peer.data,
	    is_alive ? "is alive" : "may come back", (int)c->peer.size, (const char *)c->peer.data);
	if (!is_alive && addr_parse(old->peer, &a) && addr_has_name(&a))
		buf_printf(&text,
		    "if it has taken over that host name, set [peer] advertise = %.*s; otherwise ",
		    (int)old->peer.size, (const char *)old->peer.data);
	buf_append_text(&text, "give it an id of its own and an empty data directory; if that member is "
			       "lost for good, set \"replace\":true, or start the new node with --replace");
	sentence = xstrdup(buf_text(&text));
	buf_free(&text);
	return sentence;
}

char *replace_objection(const struct replica *r, const struct member_change *c, const struct node *newcomer)
{
	const struct raft_config *config = raft_config(r->raft);
	struct raft_member old;

	/* The node is a member already, or the operator insists. */
	if (raft_config_has(config, newcomer->incarnation) || c->replace != 0)
		return NULL;
	for (size_t i = 0; i < config->count; i++)
		if (raft_config_find(config, config->members[i], &old) &&
		    bytes_equal(old.id, bytes_text(newcomer->id)) && !is_wiped(r, c, &old) &&
		    !is_lost(r, &old))
			return describe_holder(r, c, &old);
	return NULL;
}
