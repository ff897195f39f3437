#include "worker/replica/base/peer_meter.h"

#include "worker/replica/base/nodes.h"

_Static_assert(METRIC_MEMBERS == RAFT_MEMBERS_MAX, "each member has a cell");

/* For each cell, the one heartbeat that is being timed, and the last one. */
struct peer_meter {
	struct timed_heartbeat {
		uint64_t term, round; /* term 0: none is */
		struct instant sent;
	} timed[METRIC_MEMBERS], last[METRIC_MEMBERS];
};

void peer_meter_init(struct replica *r)
{
	r->peer_meter = xcalloc(1, sizeof(*r->peer_meter));
}

/* METRIC_MEMBERS if there is none. */
static size_t find_member_cell(const struct replica *r, uint64_t member_id)
{
	size_t cell = 0;

	while (cell < METRIC_MEMBERS && r->metrics->member_ids[cell] != member_id)
		cell++;
	return cell;
}

/* A new member's counters go on from those of the cell's last one, which changes no rate. */
void peer_meter_follow(struct replica *r)
{
	const uint64_t own = replica_member_id(r, r->identity.incarnation);
	const struct raft_config *c = raft_config(r->raft);
	_Atomic uint64_t *ids = r->metrics->member_ids;
	struct raft_member m;

	for (size_t cell = 0; cell < METRIC_MEMBERS; cell++)
		if (ids[cell] == own || !raft_config_find_listed(c, ids[cell], &m)) {
			ids[cell] = 0;
			r->peer_meter->timed[cell].term = r->peer_meter->last[cell].term = 0;
		}
	for (size_t i = 0; i < c->count; i++)
		if (c->member_ids[i] != own && find_member_cell(r, c->member_ids[i]) == METRIC_MEMBERS)
			ids[find_member_cell(r, 0)] = c->member_ids[i];
}

void peer_meter_sent(struct replica *r, uint64_t to, size_t bytes, bool queued)
{
	const size_t cell = find_member_cell(r, replica_member_id(r, to));

	if (cell < METRIC_MEMBERS && queued)
		metric_add(&r->metrics->etcd_network_peer_sent_bytes_total[cell], bytes);
	else if (cell < METRIC_MEMBERS)
		metric_add(&r->metrics->etcd_network_peer_sent_failures_total[cell], 1);
}

void peer_meter_received(struct replica *r, uint64_t from, size_t bytes)
{
	const size_t cell = find_member_cell(r, replica_member_id(r, from));

	if (cell < METRIC_MEMBERS)
		metric_add(&r->metrics->etcd_network_peer_received_bytes_total[cell], bytes);
}

static void count_late_heartbeat(struct replica *r, struct timed_heartbeat *last, uint64_t term)
{
	if (last->term == term && instant_between(last->sent, r->now).ns > span_times(r->o.heartbeat, 2).ns)
		metric_add(r->metrics->etcd_server_heartbeat_send_failures_total, 1);
	*last = (struct timed_heartbeat){ .term = term, .sent = r->now };
}

void peer_meter_time(struct replica *r, const struct raft_message *m)
{
	const bool sends = m->from == r->identity.incarnation;
	struct timed_heartbeat *t;
	size_t cell;

	if (m->type != (sends ? RAFT_HEARTBEAT : RAFT_HEARTBEAT_ANSWER) ||
	    (cell = find_member_cell(r, replica_member_id(r, sends ? m->to : m->from))) == METRIC_MEMBERS)
		return;
	if (sends)
		count_late_heartbeat(r, &r->peer_meter->last[cell], m->term);
	t = &r->peer_meter->timed[cell];
	if (sends && t->term != m->term) {
		*t = (struct timed_heartbeat){ m->term, m->heartbeat.round, r->now };
	} else if (!sends && t->term == m->term && t->round <= m->heartbeat_answer.round) {
		if (t->round == m->heartbeat_answer.round)
			metric_observe_span(&r->metrics->etcd_network_peer_round_trip_time_seconds[cell],
			    instant_between(t->sent, r->now));
		t->term = 0;
	}
}
