#include "worker/replica/gauges.h"

#include <stdlib.h>

#include "worker/replica/base/entry_times.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/work.h"
#include "worker/replica/agreement.h"
#include "worker/replica/status.h"
#include "worker/replica/requests/pending.h"
#include "worker/replica/requests/writes/throttle.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/log_files.h"
#include "worker/replica/state/state.h"

struct gauges {
	struct metrics *own; /* used if the caller passed no metrics */
	uint64_t seen_term, seen_leader;
	bool led;
};

void gauges_init(struct replica *r)
{
	r->gauges = xcalloc(1, sizeof(*r->gauges));
	r->metrics = r->env.metrics;
	if (r->metrics == NULL)
		r->metrics = r->gauges->own = xcalloc(1, sizeof(*r->metrics));
}

void gauges_fini(struct replica *r)
{
	free(r->gauges->own);
}

void gauges_opened(struct replica *r)
{
	r->gauges->seen_term = raft_view(r->raft).term;
}

/* A node counts as a candidate if it has voted for itself in a new term. */
static void count_elections(struct replica *r, const struct raft_view *v)
{
	struct gauges *g = r->gauges;
	bool leading = v->role == RAFT_LEADER, fresh = v->term != g->seen_term;

	if (fresh && v->vote == r->identity.incarnation)
		metric_add(r->metrics->elections_started_total, 1);
	if (leading && (fresh || !g->led))
		metric_add(r->metrics->elections_won_total, 1);
	g->seen_term = v->term;
	g->led = leading;
}

static void show_role(struct replica *r, const struct raft_view *v)
{
	struct metrics *m = r->metrics;
	enum node_role role = status_role(r, v);

	for (int i = 0; i < METRIC_CELLS_ROLE; i++)
		metric_set(&m->role[i], i == (int)role);
	metric_add(
	    m->etcd_server_leader_changes_seen_total, v->leader != 0 && v->leader != r->gauges->seen_leader);
	r->gauges->seen_leader = v->leader;
	metric_set(m->etcd_server_has_leader, v->leader != 0);
	metric_set(m->etcd_server_is_leader, m->role[ROLE_LEADER].value);
	metric_set(m->etcd_server_is_learner, m->role[ROLE_LEARNER].value);
}

void gauges_show_node(struct replica *r)
{
	const struct space_view *space = space_of(r);
	struct metrics *m = r->metrics;
	struct raft_view v = { 0 };

	if (r->raft != NULL && !formation_is_barred(r)) {
		v = raft_view(r->raft);
		count_elections(r, &v);
	}
	show_role(r, &v);
	metric_set(m->term, v.term);
	metric_set(m->first_index, v.first);
	metric_set(m->feature_level, r->meta.level);
	metric_set(m->feature_level_most, r->o.level_most);
	metric_set(m->etcd_server_version, 1);
	metric_set(m->etcd_cluster_version, r->raft != NULL);
	metric_set(m->etcd_server_id, replica_member_id(r, r->identity.incarnation));
	metric_set(m->full, space->left != RAFT_SPACE_ENOUGH);
	metric_set(m->quarantined, r->quarantined != NULL);
	metric_set(m->agreed_index, agreement_last(r).index);
	metric_set(m->disputed_index, r->disputed);
	metric_set(m->free_bytes, r->env.ballast == NULL ? 0 : space->seen.free);
	metric_set(m->free_mark_bytes, space->marks.full);
}

/* etcd's alerts divide the size by the quota, so both must count the same bytes. The state quota has the first cell. */
static void show_sizes_as_etcd(const struct replica *r)
{
	struct metrics *m = r->metrics;
	const uint64_t quota = r->meta.quotas.state_bytes, counted = m->quota_used_bytes[0].value;

	metric_set(m->etcd_server_quota_backend_bytes,
	    quota != 0 ? quota : r->state_size.bytes + m->free_bytes->value);
	metric_set(m->etcd_debugging_mvcc_keys_total, quota != 0 ? m->quota_used_keys[0].value : UINT64_MAX);
	metric_set(m->etcd_mvcc_db_total_size_in_bytes, quota != 0 ? counted : r->state_size.bytes);
	metric_set(
	    m->etcd_mvcc_db_total_size_in_use_in_bytes, quota != 0 ? counted : r->state_size.used_bytes);
}

void gauges_show_writes(struct replica *r)
{
	struct metrics *m = r->metrics;

	metric_set(m->applied_index, r->meta.applied_index);
	metric_set(m->revision, r->meta.revision);
	metric_set(m->etcd_server_proposals_applied_total, r->meta.applied_index);
	metric_set(m->etcd_debugging_mvcc_current_revision, r->meta.revision);
	metric_set(m->etcd_debugging_mvcc_compact_revision, m->window_floor->value);
	show_sizes_as_etcd(r);
	metric_set(m->log_bytes, log_disk_bytes(r));
	metric_set(m->writes_slowed, throttle_is_on(r));
}

void gauges_show_watches(struct replica *r)
{
	struct metrics *m = r->metrics;

	metric_set(m->etcd_debugging_mvcc_watcher_total, m->watches->value);
	metric_read(m->etcd_debugging_mvcc_events_total, m->watch_events_total->value);
}

void gauges_turn(struct replica *r)
{
	struct metrics *m = r->metrics;

	if (r->raft != NULL) {
		const struct raft_view v = raft_view(r->raft);

		entry_times_committed(r, v.commit);
		metric_set(m->last_index, v.last.index);
		metric_set(m->commit_index, v.commit);
		metric_set(m->etcd_server_proposals_committed_total, v.commit);
	}
	metric_set(m->etcd_server_proposals_pending, r->pendings->written);
	metric_set(m->requests_in_flight, r->pendings->count);
	metric_set(m->requests_in_flight_bytes, r->pendings->bytes);
	metric_set(m->log_lane_jobs, work_count(r->log_lane));
	metric_set(m->state_lane_jobs, state_work_count(r));
}
