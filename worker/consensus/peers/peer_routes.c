#include "worker/consensus/peers/peer_routes.h"

#include <stdio.h>

#include "common/ipc/member.h"
#include "common/net/addr.h"

/* Does the member have a URL of this kind? With an empty address, any counts. */
static bool has_peer_url(const struct raft_member *m, enum endpoint_kind kind, struct bytes address)
{
	struct endpoint e;

	for (struct bytes rest = m->listing.peer_urls, url; member_urls_next(&rest, &url);)
		if (endpoint_parse_url(url, &e) && e.kind == kind &&
		    (address.size == 0 || bytes_equal(e.bare, address)))
			return true;
	return false;
}

bool peer_routes_have_plain_url(const struct raft_member *m)
{
	return has_peer_url(m, ENDPOINT_PLAIN, (struct bytes){ 0 });
}

static bool has_peer_route(const struct peer_routes *routes, struct bytes address)
{
	for (size_t i = 0; i < routes->count; i++)
		if (bytes_equal(bytes_text(routes->list[i]), address))
			return true;
	return false;
}

static void add_peer_route(struct peer_routes *out, struct bytes address)
{
	if (out->count < PEER_ROUTES_MOST && !has_peer_route(out, address))
		snprintf(out->list[out->count++], sizeof(out->list[0]), "%.*s", (int)address.size,
		    (const char *)address.data);
}

size_t peer_routes_of(const struct conf *c, const struct raft_member *m, struct peer_routes *out)
{
	struct endpoint e;

	out->count = 0;
	add_peer_route(out, m->peer);
	for (struct bytes rest = m->listing.peer_urls, url; member_urls_next(&rest, &url);)
		if (endpoint_parse_url(url, &e))
			add_peer_route(out, e.bare);
	for (size_t i = 0; i < out->count; i++)
		out->allows_plain[i] =
		    conf_follows_peer_schemes(c) && has_peer_url(m, ENDPOINT_PLAIN, bytes_text(out->list[i]));
	return out->count;
}

size_t peer_routes_to(
    const struct conf *c, const struct raft_config *config, struct bytes address, struct peer_routes *out)
{
	struct raft_member m;

	for (size_t i = 0; config != NULL && i < config->count; i++)
		if (raft_config_find(config, config->members[i], &m) && raft_member_has_urls(&m) &&
		    peer_routes_of(c, &m, out) > 0 && has_peer_route(out, address))
			return out->count;
	return 0;
}

bool peer_routes_need_plain(const struct conf *c, const struct raft_config *config)
{
	struct raft_member m;

	if (conf_is_peer_listen_plain(c))
		return true;
	for (size_t i = 0; conf_follows_peer_schemes(c) && config != NULL && i < config->count; i++)
		if (raft_config_find(config, config->members[i], &m) && raft_member_has_urls(&m) &&
		    !has_peer_url(&m, ENDPOINT_TLS, (struct bytes){ 0 }))
			return true;
	return false;
}
