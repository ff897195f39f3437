#ifndef WORKER_CONSENSUS_PEERS_PEER_ROUTES_H
#define WORKER_CONSENSUS_PEERS_PEER_ROUTES_H

#include "common/conf/conf.h"
#include "worker/peer/peer.h"
#include "worker/raft/config.h"

/*
 * What the peer URLs of members mean for the transport. A member has one peer address, by which the replica knows it, and each of
 * its URLs is a route there. A node with a certificate tries TLS on every route, and then plain text if the URL has http://.
 * All functions are pure.
 */

/* Fills `out`, and returns the number of routes. */
size_t peer_routes_of(const struct conf *c, const struct raft_member *m, struct peer_routes *out);
/* The same for the member with URLs that has this address among them. 0 if there is none, or if `config` is NULL. */
size_t peer_routes_to(
    const struct conf *c, const struct raft_config *config, struct bytes address, struct peer_routes *out);
/* Do this node's http:// listeners take plain text, although it has a certificate? They do if it has no other listener, or if one of
 * these members has no https:// URL. Accepts NULL. */
bool peer_routes_need_plain(const struct conf *c, const struct raft_config *config);
bool peer_routes_have_plain_url(const struct raft_member *m);

#endif
