#include "worker/replica/replica.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "worker/replica/base/answer_streams.h"
#include "worker/replica/base/space.h"
#include "worker/replica/base/work.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/readers.h"
#include "worker/replica/log/segments.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/hello.h"
#include "worker/replica/members/login_key.h"
#include "worker/replica/members/membership.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/past/backfiller.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/admin/hash_secret.h"
#include "worker/replica/requests/admin/health.h"
#include "worker/replica/requests/passing/interest.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/admin/purges.h"
#include "worker/replica/requests/admin/quota_keeper.h"
#include "worker/replica/requests/reads/read_asks.h"
#include "worker/replica/requests/reads/reads.h"
#include "worker/replica/requests/leases/reaper.h"
#include "worker/replica/requests/leases/renewals.h"
#include "worker/replica/requests/writes/room.h"
#include "worker/replica/requests/writes/throttle.h"
#include "worker/replica/requests/leases/waiters.h"
#include "worker/replica/requests/watches/watch.h"
#include "worker/replica/requests/writes/write_turns.h"
#include "worker/replica/snapshot/backup.h"
#include "worker/replica/snapshot/backup_rota.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/snapshot/image_send.h"
#include "worker/replica/snapshot/log_stream.h"
#include "worker/replica/snapshot/present.h"
#include "worker/replica/snapshot/shipping.h"
#include "worker/replica/state/state.h"
#include "worker/replica/agreement.h"
#include "worker/replica/apply.h"
#include "worker/replica/gauges.h"
#include "worker/replica/parts.h"
#include "worker/replica/persist.h"
#include "worker/replica/route.h"
#include "worker/replica/start.h"

/* Runs the turns of a replica. */

enum err replica_transfer(struct replica *r, struct instant now)
{
	r->now = now;
	return !takes_part(r) ? ERR_NOT_LEADER : raft_transfer(r->raft, 0, now);
}

void replica_set_state_quota(struct replica *r, uint64_t bytes)
{
	r->o.state_quota = bytes;
}

struct instant replica_backup_turn(
    struct replica *r, struct instant own_due, struct span every, struct instant now)
{
	r->now = now;
	return backup_rota_turn(r, own_due, every);
}

struct ipc_duty replica_shipper_reports(
    struct replica *r, const struct ipc_shipper *report, struct instant now)
{
	r->now = now;
	return shipping_take_report(r, report);
}

void replica_read_log(struct replica *r, uint32_t client, const struct ipc_read_log *q, struct instant now)
{
	r->now = now;
	log_stream_ask(r, client, q);
}

void replica_show_shipping(struct replica *r, bool has_target, struct instant now)
{
	r->now = now;
	shipping_show(r, has_target);
}

void replica_stop_shipping(struct replica *r, bool has_worker, struct instant now)
{
	r->now = now;
	shipping_stop(r, has_worker);
}

static void note_leader(struct replica *r)
{
	struct raft_view v = raft_view(r->raft), *seen = &r->seen;
	struct raft_member leader;

	if (v.term == seen->term && v.leader == seen->leader && v.role == seen->role)
		return;
	if (v.role == RAFT_LEADER)
		r->led_since = r->now;
	if (v.role == RAFT_LEADER)
		log_info("became leader term=%" PRIu64 " log=%" PRIu64 ".%" PRIu64, v.term, v.last.term,
		    v.last.index);
	else if (v.leader != 0 && raft_config_find(raft_config(r->raft), v.leader, &leader))
		log_info(
		    "follows %.*s term=%" PRIu64, (int)leader.id.size, (const char *)leader.id.data, v.term);
	else if (seen->leader != 0)
		log_info("knows no leader term=%" PRIu64, v.term);
	*seen = v;
	parts_leader_changed(r);
}

/* The order is part of the algorithm (raft/raft.h). Messages don't wait for the disk, promises do. Fetches are submitted
 * after the entries of the same round, so that the log lane reads what it has just written. */
static void run_raft(struct replica *r)
{
	struct raft_ready rd;

	while (raft_ready(r->raft, &rd)) {
		send_messages(r, rd.messages, rd.message_count);
		if (rd.persist)
			persist_ready(r, &rd);
		persist_promises(r, &rd);
		if (rd.committed_count > 0)
			apply_committed(r, &rd);
		for (size_t i = 0; i < rd.read_count; i++)
			parts_read_done(r, &rd.reads[i]);
		for (size_t i = 0; i < rd.fetch_count; i++)
			persist_fetch(r, &rd.fetches[i]);
		for (size_t i = 0; i < rd.image_count; i++)
			image_send_wanted(r, rd.images[i]);
		raft_advance(r->raft);
	}
}

static void take_over_work(struct replica *r)
{
	work_take_over(r->log_lane);
	state_take_over(r);
	work_take_over(r->image_lane);
	work_take_over(r->fetch_lane);
	work_take_over(r->prefetch_lane);
	for (size_t i = 0; i < r->load_lane_count; i++)
		work_take_over(r->load_lanes[i].lane);
	space_turn(r);
	work_take_over(r->maintenance_lane);
	if (!r->failed)
		start_formed(r);
}

/* The order of these steps matters. The results of the lanes come first, because everything else depends on them. Requests
 * are routed before raft runs, so that their proposals and questions leave in this turn. Answers come last, so that they
 * show what the turn has changed. */
void replica_flush(struct replica *r, struct instant now)
{
	r->now = now;
	take_over_work(r);
	if (r->failed)
		return;
	hello_turn(r);
	login_key_turn(r);
	/* A change of leader returns requests to STAGE_NEW, which route_new() handles below. */
	if (r->raft != NULL)
		note_leader(r);
	state_begin_turn(r, image_receive_is_on(r));
	segments_turn(r);
	compaction_turn(r);
	lag_turn(r);
	throttle_turn(r);
	/* Reads that have waited go before the new ones. */
	read_asks_turn(r);
	watches_turn(r);
	waiters_turn(r);
	backfiller_turn(r);
	gate_release(r);
	route_new(r);
	write_turns_release(r);
	gate_question(r);
	reaper_propose(r);
	quota_keeper_turn(r);
	hash_secret_turn(r);
	health_question(r);
	backup_question(r);
	log_stream_question(r);
	present_question(r);
	/* Asked only once: a leader that learns here that it was removed must still send its last messages, among them
	 * the one that makes another node lead. */
	if (takes_part(r)) {
		membership_turn(r);
		removal_turn(r);
		agreement_turn(r);
		room_turn(r);
		interest_turn(r, watches_count(r) + waiters_count(r) > 0);
		apply_resume(r);
		run_raft(r);
		image_send_turn(r);
	}
	/* After run_raft(), which has submitted the entries that these reads must see. */
	renewals_turn(r);
	reads_turn(r);
	backup_turn(r);
	reaper_survey(r);
	image_receive_turn(r);
	state_end_turn(r);
	shipping_turn(r);
	log_stream_turn(r);
	readers_turn(r);
	health_answer(r);
	purges_turn(r);
	answer_turn(r, gate_can_judge(r));
	gauges_turn(r);
	/* Again, because the turn may have changed what this node says about itself. */
	hello_turn(r);
}

struct replica_view replica_view(const struct replica *r)
{
	struct replica_view view = {
		.incarnation = r->identity.incarnation,
		.cluster = r->identity.phase >= IDENTITY_FORMED ? r->identity.cluster : 0,
		.applied = r->meta.applied_index,
		.revision = r->meta.revision,
		.level = r->meta.level,
		.visits = r->visits_why != NULL,
		.removed = r->removed != NULL,
		.leaderless = addresses_are_lost(r),
		.quarantined = r->quarantined != NULL,
		.lags = lag_now(r) != LAG_NONE,
		.last_lie = r->last_lie,
		.requests = r->pendings->count + answer_count(r) + health_count(r) + answer_streams_count(r) -
			    watches_count_streams(r) - waiters_count(r),
	};
	struct raft_view v;

	if (r->raft == NULL)
		return view;
	v = raft_view(r->raft);
	view.term = v.term;
	view.leader = v.leader;
	view.commit = v.commit;
	view.last = v.last.index;
	view.leads = v.role == RAFT_LEADER;
	return view;
}

const struct raft *replica_raft(const struct replica *r)
{
	return r->raft;
}
