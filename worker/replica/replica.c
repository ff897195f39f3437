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
#include "worker/replica/members/priority.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/takeover.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/past/backfiller.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/admin/backup_memory.h"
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

void replica_renounce(struct replica *r)
{
	priority_renounce(r);
}

enum err replica_transfer(struct replica *r, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	return !takes_part(r) ? ERR_NOT_LEADER : raft_transfer(r->raft, 0, now);
}

void replica_set_state_quota(struct replica *r, uint64_t bytes)
{
	r->o.state_quota = bytes;
	wake_parts(r, WAKE_ALL);
}

struct instant replica_backup_turn(
    struct replica *r, struct instant own_due, struct span every, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	return backup_rota_turn(r, own_due, every);
}

struct ipc_duty replica_shipper_reports(
    struct replica *r, const struct ipc_shipper *report, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	return shipping_take_report(r, report);
}

void replica_read_log(struct replica *r, uint32_t client, const struct ipc_read_log *q, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	log_stream_ask(r, client, q);
}

void replica_show_shipping(struct replica *r, bool has_target, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	shipping_show(r, has_target);
}

void replica_stop_shipping(struct replica *r, bool has_worker, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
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
		log_info("following leader %.*s term=%" PRIu64, (int)leader.id.size,
		    (const char *)leader.id.data, v.term);
	else if (seen->leader != 0)
		log_info("this node knows no leader term=%" PRIu64, v.term);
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
		for (size_t i = 0; i < rd.image_count; i++) {
			wake_parts(r, WAKE_ALL);
			image_send_wanted(r, rd.images[i]);
		}
		raft_advance(r->raft);
	}
}

/* Reads and writes use the first two lanes. */
static void take_over_work(struct replica *r)
{
	if (r->works_over > 0)
		work_take_over(r->log_lane);
	if (r->works_over > 0)
		state_take_over(r);
	if (r->works_over > 0) {
		work_take_over(r->image_lane);
		work_take_over(r->fetch_lane);
		work_take_over(r->prefetch_lane);
		for (size_t i = 0; i < r->load_lane_count; i++)
			work_take_over(r->load_lanes[i].lane);
	}
	parts_visit(r, ROW_space, space_turn);
	if (r->works_over > 0)
		work_take_over(r->maintenance_lane);
	if (!r->failed)
		parts_visit(r, ROW_formation, start_formed);
}

static void begin_state_turn(struct replica *r)
{
	state_begin_turn(r, image_receive_is_on(r));
}

static void answer_prompts(struct replica *r)
{
	answer_turn(r, gate_can_judge(r));
}

/* Requests are routed here, so that their proposals and questions leave in this turn. */
static void step_before_raft(struct replica *r)
{
	parts_visit(r, ROW_hello, hello_turn);
	parts_visit(r, ROW_login_keys, login_key_turn);
	parts_visit(r, ROW_state, begin_state_turn);
	parts_visit(r, ROW_segments, segments_turn);
	parts_visit(r, ROW_compaction, compaction_turn);
	parts_visit(r, ROW_lag, lag_turn);
	parts_visit(r, ROW_throttle, throttle_turn);
	/* Reads that have waited go before the new ones. */
	read_asks_turn(r);
	parts_visit(r, ROW_watches, watches_turn);
	parts_visit(r, ROW_waiters, waiters_turn);
	parts_visit(r, ROW_backfiller, backfiller_turn);
	parts_visit(r, ROW_gate, gate_release);
	route_new(r);
	write_turns_release(r);
	parts_visit(r, ROW_priority, priority_turn);
	parts_visit(r, ROW_gate, gate_question);
	parts_visit(r, ROW_reaper, reaper_propose);
	parts_visit(r, ROW_quota_keeper, quota_keeper_turn);
	parts_visit(r, ROW_hash_secret, hash_secret_turn);
	parts_visit(r, ROW_backup_memory, backup_memory_turn);
	parts_visit(r, ROW_health, health_question);
	parts_visit(r, ROW_backup, backup_question);
	parts_visit(r, ROW_log_stream, log_stream_question);
	parts_visit(r, ROW_present, present_question);
}

/* A leader that learns here that it was removed must still send its last messages, among them the one that makes another node lead. */
static void step_with_raft(struct replica *r)
{
	parts_visit(r, ROW_membership, membership_turn);
	parts_visit(r, ROW_removal, removal_turn);
	parts_visit(r, ROW_agreement, agreement_turn);
	parts_visit(r, ROW_room, room_report);
	room_turn(r);
	interest_turn(r, watches_count(r) + waiters_count(r) > 0);
	apply_resume(r);
	run_raft(r);
	parts_visit(r, ROW_image_sender, image_send_turn);
}

/* Reads come first, behind the entries that they must see. Answers come last, so that they show what the turn has changed. */
static void step_after_raft(struct replica *r)
{
	renewals_turn(r);
	reads_turn(r);
	parts_visit(r, ROW_backup, backup_turn);
	parts_visit(r, ROW_reaper, reaper_survey);
	parts_visit(r, ROW_image_receiver, image_receive_turn);
	parts_visit(r, ROW_state, state_end_turn);
	parts_visit(r, ROW_shipping, shipping_turn);
	parts_visit(r, ROW_log_stream, log_stream_turn);
	parts_visit(r, ROW_readers, readers_turn);
	parts_visit(r, ROW_health, health_answer);
	parts_visit(r, ROW_purges, purges_turn);
	parts_visit(r, ROW_prompts, answer_prompts);
	parts_visit(r, ROW_gauges, gauges_show_node);
	parts_visit(r, ROW_write_gauges, gauges_show_writes);
	parts_visit(r, ROW_watches, gauges_show_watches);
	gauges_turn(r);
	/* Again, because the turn may have changed what this node says about itself. */
	parts_visit(r, ROW_hello, hello_turn);
}

/* The order of the steps matters. The results of the lanes come first, because everything else depends on them. */
void replica_flush(struct replica *r, struct instant now)
{
	r->now = now;
	parts_begin_turn(r);
	take_over_work(r);
	if (r->failed)
		return;
	/* A change of leader returns requests to STAGE_NEW, which route_new() handles below. */
	if (r->raft != NULL)
		note_leader(r);
	if (r->hello_due || r->peers_due || (takes_part(r) && membership_has_news(r)))
		wake_parts(r, WAKE_ALL);
	/* All steps will see what has woken them so far. */
	r->next_wakes = 0;
	step_before_raft(r);
	if (takes_part(r))
		step_with_raft(r);
	step_after_raft(r);
	parts_end_turn(r);
}

bool replica_tell_origin(const struct replica *r, struct peer_takeover *out, struct buf *origin)
{
	return takeover_make_answer(r, out, origin);
}

struct replica_view replica_view(const struct replica *r)
{
	struct replica_view view = {
		.incarnation = r->identity.incarnation,
		.cluster = r->identity.phase >= IDENTITY_FORMED ? r->identity.cluster : 0,
		.applied = r->meta.applied_index,
		.revision = r->meta.revision,
		.level = r->meta.level,
		.visits = formation_state(r) == FORMATION_VISITING,
		.removed = formation_state(r) == FORMATION_REMOVED,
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
