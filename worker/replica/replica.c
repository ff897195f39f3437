#include "worker/replica/replica.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/entry_times.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/lies.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/answer_streams.h"
#include "worker/replica/base/work.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/change_queue.h"
#include "worker/replica/members/change_request.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/hello.h"
#include "worker/replica/members/level_raise.h"
#include "worker/replica/members/membership.h"
#include "worker/replica/members/other_clusters.h"
#include "worker/replica/members/outage.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/rollback.h"
#include "worker/replica/members/visit.h"
#include "worker/replica/agreement.h"
#include "worker/replica/apply.h"
#include "worker/replica/gauges.h"
#include "worker/replica/persist.h"
#include "worker/replica/route.h"
#include "worker/replica/start.h"
#include "worker/replica/status.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/forward.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/health.h"
#include "worker/replica/requests/lag.h"
#include "worker/replica/requests/purges.h"
#include "worker/replica/requests/reads.h"
#include "worker/replica/requests/reaper.h"
#include "worker/replica/requests/remote.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/room.h"
#include "worker/replica/requests/throttle.h"
#include "worker/replica/requests/transfer.h"
#include "worker/replica/requests/waiters.h"
#include "worker/replica/requests/watch.h"
#include "worker/replica/snapshot/backup.h"
#include "worker/replica/snapshot/backup_rota.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/snapshot/image_send.h"
#include "worker/replica/state/scan.h"
#include "worker/replica/requests/backfiller.h"
#include "worker/replica/state/collector_driver.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/purger.h"
#include "worker/replica/state/rebuild.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/state/scrubber.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/write_behind.h"

/* Opens and closes a replica, runs its turns, and passes on what arrives from the network. */

#define RESULT_BYTES (64 * 1024 * 1024)

static void copy_options(struct replica *r, const struct replica_options *o)
{
	r->o = *o;
	if (r->o.uncommitted_bytes_max == 0)
		r->o.uncommitted_bytes_max = UNCOMMITTED_BYTES_DEFAULT;
	if (r->o.result_bytes == 0)
		r->o.result_bytes = RESULT_BYTES;
	/* The caller's texts are borrowed only for replica_open(). */
	r->o.id = xstrdup(o->id);
	r->o.peer = xstrdup(o->peer);
	r->o.http = xstrdup(o->http);
	r->o.build = xstrdup(o->build);
	r->o.members = xstrdup(o->members);
}

static void free_options(struct replica *r)
{
	free((char *)r->o.id);
	free((char *)r->o.peer);
	free((char *)r->o.http);
	free((char *)r->o.build);
	free((char *)r->o.members);
}

uint64_t replica_ballast_bytes(uint64_t segment_bytes)
{
	return space_marks(segment_bytes).ballast;
}

uint64_t replica_state_log_bytes(uint64_t segment_bytes)
{
	return space_checkpoint_bytes(segment_bytes);
}

uint32_t replica_value_file_bytes(uint64_t segment_bytes)
{
	return (uint32_t)MIN(segment_bytes, space_checkpoint_bytes(segment_bytes)) / 4;
}

/* The parts, in the order in which they are created. They are freed in the same order, because none needs another then. */
static const struct part {
	void (*init)(struct replica *r);
	void (*fini)(struct replica *r);
} parts[] = {
	{ gauges_init, gauges_fini },
	{ nodes_init, nodes_fini },
	{ entry_times_init, entry_times_fini },
	{ space_init, space_fini },
	{ maintenance_init, maintenance_fini },
	{ compaction_init, compaction_fini },
	{ retention_init, retention_fini },
	{ write_behind_init, write_behind_fini },
	{ rebuild_init, rebuild_fini },
	{ scrubber_init, scrubber_fini },
	{ collection_init, collection_fini },
	{ backfiller_init, backfiller_fini },
	{ purger_init, purger_fini },
	{ purges_init, purges_fini },
	{ scan_init, scan_fini },
	{ answer_streams_init, answer_streams_fini },
	{ backup_init, backup_fini },
	{ backup_rota_init, backup_rota_fini },
	{ image_send_init, image_send_fini },
	{ image_receive_init, image_receive_fini },
	{ requests_init, requests_fini },
	{ answer_init, answer_fini },
	{ reads_init, reads_fini },
	{ watches_init, watches_fini },
	{ gate_init, gate_fini },
	{ waiters_init, waiters_fini },
	{ reaper_init, reaper_fini },
	{ throttle_init, throttle_fini },
	{ room_init, room_fini },
	{ lag_init, lag_fini },
	{ remote_init, remote_fini },
	{ health_init, health_fini },
	{ formation_init, formation_fini },
	{ visit_init, visit_fini },
	{ addresses_init, addresses_fini },
	{ removal_init, removal_fini },
	{ membership_init, membership_fini },
	{ change_queue_init, change_queue_fini },
	{ level_raise_init, level_raise_fini },
	{ other_clusters_init, other_clusters_fini },
	{ outage_init, outage_fini },
	{ persist_init, persist_fini },
	{ apply_init, apply_fini },
	{ agreement_init, agreement_fini },
};
#define PART_COUNT (sizeof(parts) / sizeof(parts[0]))

static void start_lanes(struct replica *r)
{
	static const struct work_finish log_finish = { persist_finish, PART_LOG, "the log" };
	static const struct work_finish state_finish = { apply_finish, PART_STATE, "the state" };

	r->log_lane = work_lane_new(r, "log", &log_finish);
	r->state_lane = work_lane_new(r, "state", &state_finish);
	maintenance_start(r);
	image_receive_start(r);
	r->fetch_lane = work_lane_new(r, "fetch", NULL);
	space_start(r);
}

enum err replica_open(
    struct replica **out, const struct replica_options *o, const struct replica_env *env, struct instant now)
{
	struct replica *r = xcalloc(1, sizeof(*r));
	enum err e;

	*out = NULL;
	if (env->damaged != NULL)
		*env->damaged = PART_NONE;
	r->env = *env;
	r->put_status = status_put;
	r->describe_wait = status_describe_wait;
	r->opened = r->now = now;
	r->hello_due = r->peers_due = true;
	copy_options(r, o);
	for (size_t i = 0; i < PART_COUNT; i++)
		parts[i].init(r);
	/* The ballast is created last: a start that finds damage must not write to the disk. */
	if ((e = new_cluster_check(env->disk)) != ERR_OK || (e = start_open(r)) != ERR_OK ||
	    (e = retention_open(r)) != ERR_OK || (e = space_look(r)) != ERR_OK) {
		replica_close(r);
		return e;
	}
	write_behind_restart(r);
	rebuild_start(r);
	start_lanes(r);
	hello_turn(r);
	*out = r;
	return ERR_OK;
}

/* All of them end before the work of any is freed: that may close a table which another lane is still writing. */
static void end_lanes(struct replica *r)
{
	struct work_lane *lanes[] = { r->log_lane, r->state_lane, r->image_lane, r->maintenance_lane,
		r->fetch_lane, r->space_lane };
	size_t count = sizeof(lanes) / sizeof(lanes[0]);

	for (size_t i = 0; i < count; i++)
		work_lane_end(lanes[i]);
	/* If this fails, the next start applies the entries again. */
	if (r->state_lane != NULL && !r->failed && lanes_error(r) == ERR_OK)
		write_behind_commit(r);
	for (size_t i = 0; i < count; i++)
		work_lane_free(lanes[i]);
}

void replica_close(struct replica *r)
{
	if (r == NULL)
		return;
	end_lanes(r);
	for (size_t i = 0; i < PART_COUNT; i++)
		parts[i].fini(r);
	raft_free(r->raft);
	wal_close(r->wal);
	kv_close(r->kv);
	tables_close(r->env.tables, r->table);
	free(atomic_load(&r->lane_failure));
	free(r->removed);
	identity_free(&r->identity);
	free_options(r);
	buf_free(&r->frame);
	free(r);
}

enum err replica_transfer(struct replica *r, struct instant now)
{
	r->now = now;
	return !takes_part(r) ? ERR_NOT_LEADER : raft_transfer(r->raft, 0, now);
}

void replica_on_hello(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now)
{
	r->now = now;
	formation_hello(r, hello, dialed);
	/* Frames are sent only on dialed connections, so only these make a peer reachable. */
	if (dialed == NULL)
		return;
	/* Also without a log: this node's disk may have been set back to before it had one. */
	rollback_hear(r, hello);
	if (r->raft == NULL)
		return;
	raft_reachable(r->raft, hello->incarnation);
	forward_reconnected(r, hello->incarnation);
	agreement_reconnected(r, hello->incarnation);
	image_send_reconnected(r, hello->incarnation);
}

bool replica_has_forgotten(struct replica *r, const struct peer_hello *hello, struct peer_hello *reply)
{
	return rollback_has_forgotten(r, hello, reply);
}

void replica_on_refused(struct replica *r, const struct bytes *dialed, const char *why, struct instant now)
{
	r->now = now;
	change_queue_refused(r, *dialed, why);
}

void replica_on_unanswered(struct replica *r, const struct bytes *dialed, const char *why, struct instant now)
{
	r->now = now;
	change_queue_unanswered(r, *dialed, why);
}

void replica_on_lost(struct replica *r, uint64_t incarnation, struct instant now)
{
	r->now = now;
	nodes_lose(r, incarnation);
	r->peers_due = true;
	/* A node whose list differs no longer prevents a cluster when it has gone. */
	formation_compare(r);
	if (r->raft != NULL)
		raft_lost(r->raft, incarnation, now);
}

void replica_on_unreachable(struct replica *r, uint64_t incarnation, struct instant now)
{
	r->now = now;
	nodes_lose_dialed(r, incarnation);
	formation_compare(r);
	if (r->raft != NULL)
		raft_unreachable(r->raft, incarnation);
}

void replica_on_other_cluster(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now)
{
	r->now = now;
	other_clusters_hello(r, hello, dialed);
}

void replica_warn_of_cluster(struct replica *r, const char *address, uint64_t cluster)
{
	other_clusters_found(r, address, cluster);
}

void replica_visit(struct replica *r, const struct replica_refusal *refusal, struct instant now)
{
	r->now = now;
	visit_begin(r, refusal);
}

void replica_set_join_obstacle(struct replica *r, const char *obstacle)
{
	outage_set_join_obstacle(r, obstacle);
}

void replica_may_found(struct replica *r, struct instant now)
{
	r->now = now;
	r->o.joins = false;
}

void replica_hint(struct replica *r, const struct bytes *peers, size_t count, struct instant now)
{
	r->now = now;
	addresses_take_hints(r, peers, count);
}

/* `what` is NULL for an unknown type, which a correct node of a later version may send. */
static void drop_unreadable(struct replica *r, uint64_t from, const char *what)
{
	if (what == NULL)
		lies_doubt(r, from, "unknown", "this version does not know its type");
	else
		lies_refuse(r, from, what, "it is malformed");
}

static void on_raft(struct replica *r, uint64_t from, struct bytes rest)
{
	struct raft_message m;
	bool readable = raft_message_get(rest, &m);
	const char *what = raft_type_name(m.type), *lie;

	if (!readable) {
		drop_unreadable(r, from, what[0] == '?' ? NULL : what);
	} else if ((lie = lies_in_raft(r, from, &m)) != NULL) {
		lies_refuse(r, from, what, lie);
	} else if (removal_is_gone(r, from)) {
		/* A removed node may not know it yet. It is told instead of answered. */
		removal_tell(r, from);
	} else if (takes_part(r) && (m.type != RAFT_APPEND || level_knows(r, &m.append.entries))) {
		rollback_note(r, &m);
		raft_receive(r->raft, &m, r->now);
		if (m.type == RAFT_APPEND && m.term == raft_view(r->raft).term)
			lag_note_commit(r, m.append.commit);
	}
	raft_message_free(&m);
}

void replica_on_frame(struct replica *r, uint64_t incarnation, struct bytes frame, struct instant now)
{
	struct reader reader = reader_of(frame);
	enum peer_type type = (enum peer_type)wire_get_u8(&reader);
	const char *lie = lies_in_frame(r, incarnation, frame);

	r->now = now;
	if (lie != NULL) {
		lies_refuse(r, incarnation, peer_type_name(type), lie);
		return;
	}
	outage_heard(r, incarnation);
	switch (type) {
	case PEER_RAFT:
		on_raft(r, incarnation, bytes_of(reader.at, reader.left));
		return;
#define FRAME(NAME, name)                                                                                    \
	case PEER_##NAME: {                                                                                  \
		struct peer_##name m;                                                                        \
                                                                                                             \
		if (!peer_##name##_get(&reader, &m))                                                         \
			break;                                                                               \
		on_##name(r, incarnation, &m);                                                               \
		return;                                                                                      \
	}
		FRAME(FORWARD, forward)
		FRAME(REFUSE, refuse)
		FRAME(ASK, ask)
		FRAME(TELL, tell)
		FRAME(FORM, form)
		FRAME(TRANSFER, transfer)
		FRAME(ADOPT, adopt)
		FRAME(CHANGE, change)
		FRAME(CHANGED, changed)
		FRAME(GONE, gone)
		FRAME(CLAIM, claim)
		FRAME(HASH, hash)
		FRAME(AGREED, agreed)
		FRAME(IMAGE, image)
		FRAME(IMAGE_ACK, image_ack)
		FRAME(BACKED_UP, backed_up)
		FRAME(ROOM, room)
#undef FRAME
	case PEER_FORM_ASK:
		on_form_ask(r, incarnation);
		return;
	/* peer/ handles these two itself. */
	case PEER_HELLO:
	case PEER_PIECE:
		break;
	}
	drop_unreadable(r, incarnation, peer_type_name(type));
}

struct instant replica_backup_turn(
    struct replica *r, struct instant own_due, struct span every, struct instant now)
{
	r->now = now;
	return backup_rota_turn(r, own_due, every);
}

void replica_tick(struct replica *r, struct instant now)
{
	r->now = now;
	persist_tick(r);
	if (takes_part(r) && instant_passed(raft_deadline(r->raft), now))
		raft_tick(r->raft, now);
	if (takes_part(r))
		membership_tick(r);
	request_expire(r);
	request_again(r);
	backup_tick(r);
	formation_tick(r);
	outage_tick(r);
}

struct instant replica_deadline(const struct replica *r)
{
	struct instant (*const deadlines[])(const struct replica *) = { requests_deadline,
		maintenance_deadline, space_deadline, throttle_deadline, health_deadline, outage_deadline,
		persist_deadline, formation_deadline, retention_deadline, backup_deadline, watches_deadline,
		rebuild_deadline, waiters_deadline, reaper_deadline, gate_deadline, write_behind_deadline,
		scrubber_deadline, collection_deadline, image_receive_deadline, lag_deadline,
		backfiller_deadline, purger_deadline, purges_deadline };
	struct instant at = INSTANT_NEVER;

	for (size_t i = 0; i < sizeof(deadlines) / sizeof(deadlines[0]); i++)
		at = instant_least(at, deadlines[i](r));
	if (!takes_part(r))
		return at;
	at = instant_least(at, instant_least(raft_deadline(r->raft), removal_deadline(r)));
	return instant_least(at, instant_least(agreement_deadline(r), image_send_deadline(r)));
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
	level_raise_leader_changed(r);
	transfer_leader_changed(r);
	throttle_leader_changed(r);
	request_leader_changed(r);
	gate_leader_changed(r);
}

static void take_read_index(struct replica *r, const struct raft_read_done *done)
{
	lag_read_done(r, done);
	request_read_done(r, done);
	health_read_done(r, done);
	reaper_read_done(r, done);
	gate_read_done(r, done);
	backup_read_done(r, done);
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
			take_read_index(r, &rd.reads[i]);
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
	work_take_over(r->state_lane);
	work_take_over(r->image_lane);
	work_take_over(r->fetch_lane);
	space_turn(r);
	maintenance_turn(r);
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
	/* A change of leader returns requests to STAGE_NEW, which route_new() handles below. */
	if (r->raft != NULL)
		note_leader(r);
	purger_turn(r, image_receive_is_on(r));
	compaction_turn(r, image_send_keeps(r), image_receive_is_on(r));
	rebuild_turn(r, image_receive_is_on(r));
	lag_turn(r);
	/* Writes and reads that have waited go before the new ones. */
	throttle_turn(r);
	reads_begin_turn(r);
	watches_turn(r);
	waiters_turn(r);
	backfiller_turn(r);
	gate_release(r);
	route_new(r);
	gate_question(r);
	reaper_propose(r);
	health_question(r);
	if (backup_has_question(r))
		backup_question(r, pending_number(r->pendings));
	/* Asked only once: a leader that learns here that it was removed must still send its last messages, among them
	 * the one that makes another node lead. */
	if (takes_part(r)) {
		membership_turn(r);
		removal_turn(r);
		agreement_turn(r);
		room_turn(r);
		apply_resume(r);
		run_raft(r);
		image_send_turn(r);
	}
	/* After run_raft(), which has submitted the entries that these reads must see. */
	reads_turn(r);
	backup_turn(r);
	reaper_survey(r);
	retention_turn(r);
	image_receive_turn(r);
	scrubber_turn(r);
	collection_turn(r);
	if (write_behind_turn(r) && r->raft != NULL)
		apply_want_checkpoint(r);
	health_answer(r);
	purges_turn(r);
	answer_turn(r);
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
			    watches_count(r) - waiters_count(r),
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
