#include "worker/consensus/roster.h"

#include "common/net/addr.h"

#define ROSTER_MAX (1 + 2 * RAFT_MEMBERS_MAX + RAFT_GONE_MAX)

struct roster {
	struct known_node {
		struct bytes id, peer;
		bool expected; /* it should answer at that address */
	} list[ROSTER_MAX];
	size_t count;
};

static void enrol(struct roster *r, struct bytes id, struct bytes peer, bool expected)
{
	if (r->count < ROSTER_MAX)
		r->list[r->count++] = (struct known_node){ id, peer, expected };
}

static void fill_roster(struct roster *r, const struct conf *c, const struct raft_config *config)
{
	struct bytes listed = bytes_text(c->cluster_members), id, peer;

	enrol(r, bytes_text(c->node_id), bytes_text(c->peer_advertise), false);
	if (config != NULL) {
		struct raft_members all = raft_members_of(blob_bytes(config->data));
		struct raft_member m;

		while (raft_members_next(&all, &m))
			enrol(r, m.id, m.peer, (m.roles & RAFT_GONE) == 0);
	}
	while (addr_next_member(&listed, &id, &peer))
		enrol(r, id, peer, config == NULL);
}

/* A known id needs that node's own certificate. Any known node may use an unknown id, as --recover-alone does. */
static bool has_known_name(const struct roster *r, struct x509_st *certificate, struct bytes id)
{
	bool id_known = false, names_any = false;

	for (size_t i = 0; i < r->count; i++) {
		bool same = bytes_equal(r->list[i].id, id),
		     named = tls_names_node(certificate, r->list[i].id, r->list[i].peer);

		if (same && named)
			return true;
		id_known |= same;
		names_any |= named;
	}
	return names_any && !id_known;
}

/* Whoever controls the network can lead a connection to another node, or back to this one, without any key. Another
 * node may well have taken over a member's address (docs/decisions/0024), but then its hello says so. */
static bool is_diverted(const struct roster *r, const struct peer_hello *hello, struct bytes dialed)
{
	bool expects_another = false;

	for (size_t i = 0; i < r->count; i++) {
		if (!r->list[i].expected || !bytes_equal(r->list[i].peer, dialed))
			continue;
		if (bytes_equal(r->list[i].id, hello->id))
			return false;
		expects_another = true;
	}
	return expects_another && !bytes_equal(hello->peer, dialed);
}

enum hello_verdict roster_identify(const struct conf *c, const struct raft_config *config,
    const struct peer_hello *hello, const struct peer_evidence *e)
{
	struct roster r = { .count = 0 };
	struct raft_member m;

	fill_roster(&r, c, config);
	if (e->certificate != NULL && !tls_names_any(e->certificate, c->peer_tls_names) &&
	    !has_known_name(&r, e->certificate, hello->id))
		return HELLO_UNNAMED;
	if (config != NULL && raft_config_find(config, hello->incarnation, &m) &&
	    !bytes_equal(m.id, hello->id))
		return HELLO_IMPOSTOR;
	if (e->authentic && e->dialed != NULL && is_diverted(&r, hello, bytes_text(e->dialed)))
		return HELLO_DIVERTED;
	return HELLO_WELCOME;
}
