#ifndef WORKER_CONSENSUS_PEERS_NETWORK_H
#define WORKER_CONSENSUS_PEERS_NETWORK_H

#include "worker/consensus/peers/crl_watch.h"
#include "worker/peer/channel.h"
#include "worker/raft/config.h"
#include "worker/replica/replica.h"
#include "worker/worker.h"

/* Connects the replica with other nodes: passes it the events of their connections. Everything happens on the loop's
 * thread. */
struct network {
	struct worker *worker;
	struct transport *transport;
	struct more_listeners *more_listeners;
	struct crl_watch crl_watch;
	struct replica *replica; /* set by the owner, before the first event */
	/* Likewise: the members while the node has no cluster; may be NULL. */
	const struct raft_config *initial;
	struct raft_config listed; /* the members of [etcd] initial_cluster; empty if that is not valid */
	struct channel_traffic counted; /* what the metrics already contain */
};

/* Takes over the listening socket. There are no connections before the replica sets its first hello. `n` must not be
 * moved. */
void network_open(struct network *n, struct worker *w, int listener);
/* Takes over the secret or the certificates of the worker's new configuration, if they have changed. */
void network_reload(struct network *n, const struct conf *before);
/* Updates the metrics of connections and of their bytes. */
void network_count_traffic(struct network *n);

#endif
