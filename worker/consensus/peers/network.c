#include <string.h>

#include "common/conf/etcd_mode.h"
#include "common/random.h"
#include "common/report/log.h"
#include "worker/consensus/joining/initial_cluster.h"
#include "worker/consensus/peers/more_listeners.h"
#include "worker/consensus/peers/network.h"
#include "worker/consensus/peers/peer_routes.h"
#include "worker/consensus/peers/roster.h"
#include "worker/peer/peer.h"
#include "worker/raft/raft.h"

/* Afterwards, flags that have gone stale must allow no plain text. A node under repair knows no URLs but those of its flags. */
static bool relies_on_flags(const struct raft *raft)
{
	return raft == NULL || raft_view(raft).commit == 0;
}

/* A node that has just got its cluster may know only some of its first members. */
static bool on_routes(void *arg, struct bytes address, struct peer_routes *out)
{
	const struct network *n = arg;
	const struct conf *c = n->worker->conf;
	const struct raft *raft = replica_raft(n->replica);

	if (raft != NULL && peer_routes_to(c, raft_config(raft), address, out))
		return true;
	if (!peer_routes_to(c, n->initial, address, out) && !peer_routes_to(c, &n->listed, address, out))
		return false;
	if (!relies_on_flags(raft))
		memset(out->allows_plain, 0, sizeof(out->allows_plain));
	return true;
}

static bool on_needs_plain(void *arg)
{
	const struct network *n = arg;
	const struct conf *c = n->worker->conf;
	const struct raft *raft = replica_raft(n->replica);

	if (raft != NULL && peer_routes_need_plain(c, raft_config(raft)))
		return true;
	return relies_on_flags(raft) &&
	       peer_routes_need_plain(
		   c, n->initial != NULL && n->initial->cluster_id != 0 ? n->initial : &n->listed);
}

static enum hello_verdict on_identify(
    void *arg, const struct peer_hello *hello, const struct peer_evidence *e)
{
	const struct network *n = arg;
	const struct raft *raft = replica_raft(n->replica);

	return roster_identify(n->worker->conf, raft == NULL ? n->initial : raft_config(raft), hello, e);
}

static enum peer_fit on_fit(void *arg, const struct peer_hello *hello, struct bytes dialed)
{
	const struct network *n = arg;
	const struct raft *raft = replica_raft(n->replica);
	const struct raft_config *first = n->initial == NULL && n->listed.count > 0 ? &n->listed : n->initial;

	return roster_fit(n->worker->conf, raft == NULL ? first : raft_config(raft), hello, dialed);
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

static void on_too_old(void *arg, const struct peer_hello *hello, const struct bytes *dialed)
{
	struct network *n = arg;

	replica_on_too_old(n->replica, hello, dialed, loop_now(n->worker->loop));
}

/* The turn's time will not do: the process may have been suspended since the turn began. */
static void on_roll(void *arg, struct buf *out)
{
	struct network *n = arg;

	replica_put_roll(n->replica, clock_now(), out);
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
	.routes = on_routes,
	.needs_plain = on_needs_plain,
	.identify = on_identify,
	.fit = on_fit,
	.hello = on_peer_hello,
	.forgot = on_forgot,
	.refused = on_peer_refused,
	.unanswered = on_unanswered,
	.other_cluster = on_other_cluster,
	.too_old = on_too_old,
	.roll = on_roll,
	.frame = on_peer_frame,
	.lost = on_lost,
	.cannot_reach = on_unreachable,
};

static void protect_network(struct network *n)
{
	const struct conf *c = n->worker->conf;

	peer_protect(n->transport, tls_for_peers(c), c->peer_protect == PROTECT_OFFER);
}

/* Connections between nodes last for ever, so one whose certificate has been revoked would never be checked again. */
static void on_new_crl(void *arg)
{
	log_info("[peer] tls_crl has changed, reopening all peer connections");
	protect_network(arg);
}

static void read_listed_members(struct network *n)
{
	struct initial_cluster initial;
	struct buf why = { 0 };

	if (initial_cluster_parse(n->worker->conf, &initial, &why))
		raft_config_get(&n->listed, 0, initial.members);
	blob_unref(initial.members);
	buf_free(&why);
}

void network_open(struct network *n, struct worker *w, int listener)
{
	struct peer_options o = peer_options_preset();

	o.seed = random_secret();
	o.source = address_of_ip(w->conf->peer_source);
	o.is_plain = conf_is_peer_listen_plain(w->conf);
	o.reverses = etcd_mode_has(w->conf, ETCD_MODE_REVERSE_CONNECTIONS);
	o.bars_certificates = w->conf->peer_tls_crl[0] != '\0' || w->conf->peer_tls_allowed_cn[0] != '\0' ||
			      w->conf->peer_tls_allowed_hostname[0] != '\0';
	o.rejection_note = etcd_mode_has(w->conf, ETCD_MODE_GO_TLS_PHRASES)
			       ? " (rejected connection on peer endpoint)"
			       : NULL;
	n->worker = w;
	read_listed_members(n);
	n->transport = peer_open(w->loop, listener, &o, &network_events, n);
	n->more_listeners = more_listeners_open(w->loop, w->conf, n->transport);
	protect_network(n);
	crl_watch_start(&n->crl_watch, w->loop, w->conf->peer_tls_crl, on_new_crl, n);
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
	struct metrics *m = n->worker->metrics;

	if (t.changes != n->counted.changes) {
		const struct peer_connections open = peer_connections(n->transport);

		metric_set(m->peer_tls_connections, open.tls);
		metric_set(m->peer_plain_connections, open.plain);
	}
	metric_add(m->peer_received_bytes_total, t.received - n->counted.received);
	metric_add(m->peer_sent_bytes_total, t.sent - n->counted.sent);
	n->counted = t;
}
