#include "worker/consensus/peer_routes.h"

#include <stdio.h>

#include "common/ipc/member.h"
#include "common/net/addr.h"

static bool has_plain_listener(const struct conf *c)
{
	return c->peer_tls_by_address && c->peer_protect == PROTECT_AUTO &&
	       endpoint_count(c->etcd_more_peer_listen, false) >
		   endpoint_count(c->etcd_more_peer_listen, true);
}

static bool may_speak_plain(const struct conf *c, const struct raft_member *m)
{
	struct endpoint e;

	for (struct bytes rest = m->listing.peer_urls, url; member_urls_next(&rest, &url);)
		if (endpoint_parse_url(url, &e) && e.kind == ENDPOINT_TLS)
			return false;
	return raft_member_has_urls(m) && has_plain_listener(c);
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
	out->allows_plain = may_speak_plain(c, m);
	add_peer_route(out, m->peer);
	for (struct bytes rest = m->listing.peer_urls, url; member_urls_next(&rest, &url);)
		if (endpoint_parse_url(url, &e))
			add_peer_route(out, e.bare);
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

	for (size_t i = 0; config != NULL && i < config->count; i++)
		if (raft_config_find(config, config->members[i], &m) && may_speak_plain(c, &m))
			return true;
	return false;
}
