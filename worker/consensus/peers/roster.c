#include "worker/consensus/peers/roster.h"

#include <string.h>

#include "common/ipc/member.h"
#include "common/ipc/member_address.h"
#include "common/net/addr.h"

#define ROSTER_MAX (1 + 2 * RAFT_MEMBERS_MAX + RAFT_GONE_MAX)

struct roster {
	struct known_node {
		struct bytes id, peer, urls;
		bool expected; /* it should answer at that address */
		bool is_present; /* a member, or without a configuration a listed node */
		uint64_t incarnation; /* 0: unknown */
	} list[ROSTER_MAX];
	size_t count;
};

static void enrol(struct roster *r, struct known_node node)
{
	if (r->count < ROSTER_MAX)
		r->list[r->count++] = node;
}

static void fill_roster(struct roster *r, const struct conf *c, const struct raft_config *config)
{
	struct bytes listed = bytes_text(c->cluster_members), id, peer;

	enrol(r, (struct known_node){ .id = bytes_text(c->node_id), .peer = bytes_text(c->peer_advertise) });
	if (config != NULL) {
		struct raft_members all = raft_members_of(blob_bytes(config->data));
		struct raft_member m;

		while (raft_members_next(&all, &m))
			enrol(r, (struct known_node){ m.id, m.peer, m.listing.peer_urls,
				     (m.roles & RAFT_GONE) == 0 && !m.listing.unstarted,
				     (m.roles & RAFT_GONE) == 0, m.listing.unstarted ? 0 : m.incarnation });
	}
	while (addr_next_member(&listed, &id, &peer))
		enrol(r,
		    (struct known_node){
			.id = id, .peer = peer, .expected = config == NULL, .is_present = config == NULL });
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

/* Go matches no certificate with an address that has a zone. */
static bool names_host_of(struct x509_st *certificate, struct bytes address)
{
	return !bytes_has(address, '%') && tls_names_node(certificate, (struct bytes){ 0 }, address);
}

static bool names_by_dns(struct x509_st *certificate, struct bytes address)
{
	struct addr a;

	return addr_parse(address, &a) && addr_has_name(&a) && names_host_of(certificate, address);
}

/* The host of a known node counts without a lookup, so that members reach each other while the name server is down. */
static bool names_known_host(const struct roster *r, const struct conf *c, struct x509_st *certificate)
{
	struct bytes initial = bytes_text(c->etcd_initial_cluster), item, name, url;
	struct endpoint e;

	for (size_t i = 0; i < r->count; i++) {
		if (names_by_dns(certificate, r->list[i].peer))
			return true;
		for (struct bytes rest = r->list[i].urls; member_urls_next(&rest, &url);)
			if (endpoint_parse_url(url, &e) && names_by_dns(certificate, e.bare))
				return true;
	}
	while (member_urls_next(&initial, &item))
		if (endpoint_parse_named_url(item, &name, &url, &e) && names_by_dns(certificate, e.bare))
			return true;
	return false;
}

/* A listener on all addresses sees a caller of IPv4 under an address of IPv6. */
static bool names_caller(struct x509_st *certificate, const char *from)
{
	const struct bytes mapped = bytes_text("::ffff:");
	struct addr a;

	return addr_parse(bytes_text(from), &a) &&
	       tls_names_any(
		   certificate, a.host + (bytes_begins(bytes_text(a.host), mapped) ? mapped.size : 0));
}

static bool names_dialed_host(const struct conf *c, struct x509_st *certificate, struct bytes route)
{
	struct addr a;

	return names_host_of(certificate, route) ||
	       (tls_is_like_go(c) && addr_parse(route, &a) &&
		   tls_names_by_wildcard(certificate, bytes_text(a.host)));
}

static bool is_certified(
    const struct roster *r, const struct conf *c, struct bytes id, const struct peer_evidence *e)
{
	if (c->peer_tls_self_signed || tls_names_any(e->certificate, c->peer_tls_names))
		return true;
	if (!c->peer_tls_by_address)
		return has_known_name(r, e->certificate, id);
	if (e->dialed != NULL)
		return names_dialed_host(c, e->certificate, bytes_text(e->route));
	return e->is_resolved || c->peer_tls_any_caller || c->peer_tls_anonymous_callers ||
	       !tls_names_some_host(e->certificate) || names_caller(e->certificate, e->from) ||
	       names_known_host(r, c, e->certificate);
}

/* Where a certificate vouches for a name, the name must stay with its incarnation. A node with a new name at an address that
 * nobody has listed runs on a copy of the member's directory. */
static bool allows_renaming(const struct conf *c, const struct raft_member *m, const struct peer_hello *hello,
    const struct peer_evidence *e)
{
	return c->etcd_peer_urls[0] != '\0' && hello->peer_urls.size > 0 &&
	       (member_urls_overlap(m->listing.peer_urls, hello->peer_urls) ||
		   (e->dialed != NULL && bytes_equal(m->peer, bytes_text(e->dialed)))) &&
	       (e->certificate == NULL || c->peer_tls_by_address);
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
	return expects_another && !addr_same(hello->peer, dialed);
}

enum peer_fit roster_fit(const struct conf *c, const struct raft_config *config,
    const struct peer_hello *hello, struct bytes dialed)
{
	bool is_listed = false, resembles_this = false, resembles_other = false;
	struct roster r = { .count = 0 };

	fill_roster(&r, c, config);
	for (const struct known_node *n = r.list; n < r.list + r.count; n++) {
		const bool is_here = member_is_at(n->peer, n->urls, dialed),
			   is_same = n->incarnation == hello->incarnation;

		if (!n->is_present)
			continue;
		if (is_here && is_same)
			return FIT_MEMBER;
		is_listed |= is_here;
		if (is_same || bytes_equal(n->id, hello->id) || member_is_at(n->peer, n->urls, hello->peer))
			*(is_here ? &resembles_this : &resembles_other) = true;
	}
	if (!is_listed)
		return FIT_POSSIBLE;
	if (config != NULL && raft_config_is_gone(config, hello->incarnation))
		return FIT_STRANGER;
	return resembles_this ? FIT_POSSIBLE : resembles_other ? FIT_OTHER_MEMBER : FIT_STRANGER;
}

enum hello_verdict roster_identify(const struct conf *c, const struct raft_config *config,
    const struct peer_hello *hello, const struct peer_evidence *e)
{
	struct roster r = { .count = 0 };
	struct raft_member m;

	fill_roster(&r, c, config);
	if (e->certificate != NULL && !is_certified(&r, c, hello->id, e))
		return HELLO_UNNAMED;
	if (config != NULL && raft_config_find(config, hello->incarnation, &m) &&
	    !bytes_equal(m.id, hello->id) && !allows_renaming(c, &m, hello, e))
		return HELLO_IMPOSTOR;
	if (e->authentic && e->dialed != NULL && is_diverted(&r, hello, bytes_text(e->dialed)))
		return HELLO_DIVERTED;
	return HELLO_WELCOME;
}
