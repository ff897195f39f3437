#include "worker/consensus/peers/listed_nodes.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/ipc/member_address.h"
#include "common/net/addr.h"
#include "worker/peer/probe.h"
#include "worker/raft/raft.h"

#define PROBE_MS 3000
#define PAUSE_LEAST_MS 1000
#define PAUSE_WARNING_MS 2000 /* so that a warning ends soon after its cause */
#define PAUSE_MOST_MS 30000

struct listed_nodes {
	struct worker *worker;
	struct replica *replica;
	struct loop_timer *timer;
	int64_t pause_ms;
	char *addresses[RAFT_MEMBERS_MAX];
	size_t count;
	struct probe_run *run; /* NULL until the first probe */
	struct peer_probe probes[RAFT_MEMBERS_MAX];
	size_t probe_count;
};

static void on_listed_probes(void *arg)
{
	struct listed_nodes *l = arg;
	const struct instant now = loop_now(l->worker->loop);

	l->pause_ms = MIN(2 * l->pause_ms, PAUSE_MOST_MS);
	for (const struct peer_probe *p = l->probes; p < l->probes + l->probe_count; p++) {
		replica_on_listed_node(l->replica, p->address, p->cluster, p->parent, now);
		if (p->cluster != 0 && p->cluster != replica_cluster(l->replica))
			l->pause_ms = MIN(l->pause_ms, PAUSE_WARNING_MS);
	}
	peer_probe_free(l->probes, l->probe_count);
	loop_timer_set(l->timer, instant_add(now, span_ms(l->pause_ms)));
}

static bool has_member_at(const struct raft_config *c, const char *address)
{
	struct raft_member m;

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) &&
		    member_is_at(m.peer, m.listing.peer_urls, bytes_text(address)))
			return true;
	return false;
}

static void on_listed_nodes_due(void *arg)
{
	struct listed_nodes *l = arg;

	l->probe_count = 0;
	for (size_t i = 0; i < l->count && replica_is_established(l->replica); i++)
		if (!has_member_at(raft_config(replica_raft(l->replica)), l->addresses[i]))
			l->probes[l->probe_count++] = (struct peer_probe){ .address = l->addresses[i] };
		else if (l->run != NULL)
			replica_on_listed_node(l->replica, l->addresses[i], 0, 0, loop_now(l->worker->loop));
	if (l->probe_count == 0) {
		on_listed_probes(l);
		return;
	}
	if (l->run == NULL)
		l->run = peer_probe_open(l->worker->loop, span_ms(PROBE_MS), on_listed_probes, l);
	peer_probe_start(l->run, l->worker->conf, l->probes, l->probe_count);
}

static void add_listed_node(struct listed_nodes *l, struct bytes id, struct bytes peer)
{
	if (l->count < RAFT_MEMBERS_MAX && !bytes_equal(id, bytes_text(l->worker->conf->node_id)))
		l->addresses[l->count++] = bytes_dup_text(peer);
}

struct listed_nodes *listed_nodes_watch(
    struct worker *w, struct replica *r, const struct raft_config *initial)
{
	struct listed_nodes *l = xmalloc(sizeof(*l));
	struct raft_member m;

	*l = (struct listed_nodes){ .worker = w, .replica = r, .pause_ms = PAUSE_LEAST_MS };
	for (size_t i = 0; i < initial->count; i++)
		if (raft_config_find(initial, initial->members[i], &m))
			add_listed_node(l, m.id, m.peer);
	for (struct bytes list = bytes_text(w->conf->cluster_members), id, peer;
	    addr_next_member(&list, &id, &peer);)
		add_listed_node(l, id, peer);
	l->timer = loop_timer_new(w->loop, on_listed_nodes_due, l);
	if (l->count > 0)
		loop_timer_set(l->timer, instant_add(loop_now(w->loop), span_ms(l->pause_ms)));
	return l;
}
