#ifndef WORKER_CONSENSUS_PEERS_ROSTER_H
#define WORKER_CONSENSUS_PEERS_ROSTER_H

#include "common/conf/conf.h"
#include "worker/peer/peer.h"
#include "worker/raft/config.h"

/*
 * Compares a hello with the nodes that this one knows: itself, those in [cluster] members, and the present and removed
 * members of its configuration. TLS proves only that the far end has the secret or some certificate of the authority.
 * It does not tell which node that is (RFC 9257 §4.1).
 */

/* Answers identify() of struct peer_events. `config` is NULL while this node has none. Pure. */
enum hello_verdict roster_identify(const struct conf *c, const struct raft_config *config,
    const struct peer_hello *hello, const struct peer_evidence *e);
/* Answers fit() in the same way. */
enum peer_fit roster_fit(const struct conf *c, const struct raft_config *config,
    const struct peer_hello *hello, struct bytes dialed);

#endif
