#include <string.h>

#include "common/random.h"
#include "worker/consensus/network.h"
#include "worker/consensus/roster.h"
#include "worker/peer/channel.h"
#include "worker/peer/peer.h"
#include "worker/raft/raft.h"

static enum hello_verdict on_identify(
    void *arg, const struct peer_hello *hello, const struct peer_evidence *e)
{
	const struct network *n = arg;
	const struct raft *raft = replica_raft(n->replica);

	return roster_identify(n->worker->conf, raft == NULL ? n->initial : raft_config(raft), hello, e);
}

static void on_peer_hello(void *arg, const struct peer_hello *hello, const struct bytes *dialed)
{
	struct network *n = arg;

	replica_on_hello(n->replica, hello, dialed, loop_now(n->worker->loop));
}

static void on_peer_refused(void *arg, const struct bytes *dialed, const char *why)
{
	struct network *n = arg;

	replica_on_refused(n->replica, dialed, why, loop_now(n->worker->loop));
}

static void on_unanswered(void *arg, const struct bytes *dialed, const char *why)
{
	struct network *n = arg;

	replica_on_unanswered(n->replica, dialed, why, loop_now(n->worker->loop));
}

static bool on_forgot(void *arg, const struct peer_hello *hello, struct peer_hello *reply)
{
	struct network *n = arg;

	return replica_has_forgotten(n->replica, hello, reply);
}

static void on_other_cluster(void *arg, const struct peer_hello *hello, const struct bytes *dialed)
{
	struct network *n = arg;

	replica_on_other_cluster(n->replica, hello, dialed, loop_now(n->worker->loop));
}

static void on_peer_frame(void *arg, uint64_t incarnation, struct bytes frame)
{
	struct network *n = arg;

	replica_on_frame(n->replica, incarnation, frame, loop_now(n->worker->loop));
}

static void on_lost(void *arg, uint64_t incarnation)
{
	struct network *n = arg;

	replica_on_lost(n->replica, incarnation, loop_now(n->worker->loop));
}

static void on_unreachable(void *arg, uint64_t incarnation)
{
	struct network *n = arg;

	replica_on_unreachable(n->replica, incarnation, loop_now(n->worker->loop));
}

static const struct peer_events network_events = {
	.identify = on_identify,
	.hello = on_peer_hello,
	.forgot = on_forgot,
	.refused = on_peer_refused,
	.unanswered = on_unanswered,
	.other_cluster = on_other_cluster,
	.frame = on_peer_frame,
	.lost = on_lost,
	.unreachable = on_unreachable,
};

static void protect_network(struct network *n)
{
	const struct conf *c = n->worker->conf;

	peer_protect(n->transport, tls_for_peers(c), c->peer_protect == PROTECT_OFFER);
}

void network_open(struct network *n, struct worker *w, int listener)
{
	struct peer_options o = peer_options_preset();

	o.seed = random_secret();
	n->worker = w;
	n->transport = peer_open(w->loop, listener, &o, &network_events, n);
	protect_network(n);
	handshakes_count(w->metrics->peer_tls_handshakes_total, w->metrics->peer_tls_failures_total);
}

void network_reload(struct network *n, const struct conf *before)
{
	const struct conf_option *o;
	/* With `offer`, a reload is how an operator gives plain connections another try. */
	bool changed = before->peer_protect == PROTECT_OFFER && peer_connections(n->transport).plain > 0;
	size_t next = 0;

	/* The options of [peer] that take effect at once are those about its protection. */
	while ((o = conf_difference(before, n->worker->conf, &next)) != NULL)
		changed |= strcmp(o->section, "peer") == 0 && o->effect == CONF_LIVE;
	if (changed)
		protect_network(n);
}

void network_count_traffic(struct network *n)
{
	const struct channel_traffic t = channel_traffic();
	const struct peer_connections open = peer_connections(n->transport);

	metric_set(n->worker->metrics->peer_tls_connections, open.tls);
	metric_set(n->worker->metrics->peer_plain_connections, open.plain);
	metric_add(n->worker->metrics->peer_received_bytes_total, t.received - n->received);
	metric_add(n->worker->metrics->peer_sent_bytes_total, t.sent - n->sent);
	n->received = t.received;
	n->sent = t.sent;
}
