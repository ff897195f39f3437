#include "worker/replica/snapshot/shipping.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/snapshot/backup_rota.h"
#include "worker/replica/snapshot/base_debt.h"
#include "worker/replica/snapshot/present.h"
#include "worker/replica/state/state.h"

#define SILENCE_MS 1500 /* three reports */
#define STEP_MS 1000 /* from one place in the rota to the next */
#define ELECTION_STEPS 2 /* the wait for a leader, on which the rota depends */
#define SAMPLE_MS 2000 /* a shipper's state may lag by this, or by up to twice as much */
#define HOLD_MS 30000 /* after the shipper was last healthy */
#define AGE_MS_MAX ((uint64_t)1 << 41) /* 69 years, so that nanoseconds do not overflow */

enum drain_stage { DRAIN_NONE, DRAIN_BEHIND, DRAIN_COMPLETE };

struct shipping {
	enum drain_stage drain; /* of a backup worker that stops */
	uint64_t drain_to;
	struct instant reports_until; /* then the backup worker counts as silent */
	bool has_report;
	bool was_placed; /* some backup worker of this run */
	struct instant covered_until; /* by any other node */
	struct instant outranked_until; /* by one to which a healthy shipper gives way too */
	uint64_t applied[2]; /* the last samples of this node's own index, the older one first */
	struct instant sample_at;
	uint64_t shown_applied; /* that index when the metrics were last set */
	struct instant shown_applied_since;
	uint64_t held_after;
	struct instant held_until;
	/* The newest point that can be restored: */
	uint64_t index, revision;
	struct instant point_at; /* when it was last the present, or the wait for one began */
	bool has_target;
	uint32_t target; /* as in this node's reports */
	struct peer_shipped vouched; /* the last point that is known to be of that target */
	/* The last word of another shipper, whatever its target is called: */
	uint64_t claimant;
	struct peer_shipped claim;
};

static uint64_t first_needed_by_shipper(const struct replica *r)
{
	const struct shipping *s = r->shipping;

	return instant_passed(s->held_until, r->now) ? UINT64_MAX : s->held_after + 1;
}

void shipping_init(struct replica *r)
{
	static const struct log_holder holder = { first_needed_by_shipper, .yields = true };

	r->shipping = xcalloc(1, sizeof(*r->shipping));
	compaction_add_holder(r, &holder);
}

struct instant shipping_deadline(const struct replica *r)
{
	const struct instant held_until = r->shipping->held_until;

	return instant_least(
	    instant_passed(held_until, r->now) ? INSTANT_NEVER : held_until, base_debt_deadline(r));
}

void shipping_turn(struct replica *r)
{
	base_debt_turn(r, r->shipping->has_target || r->shipping->has_report);
}

static void note_shipped_point(struct replica *r, const struct peer_shipped *m)
{
	struct shipping *s = r->shipping;

	if (m->index != 0 && m->index != s->index) {
		s->point_at.ns = r->now.ns - span_ms((int64_t)MIN(m->age_ms, AGE_MS_MAX)).ns;
		/* The age does not include the time for which a partition has held the message. */
		if (m->index < s->shown_applied)
			s->point_at = instant_least(s->point_at, s->shown_applied_since);
	}
	s->index = m->index;
	s->revision = m->revision;
	if (m->index != 0 && !m->leaves)
		r->seen_backup = BACKUP_CONTINUOUS;
	if (m->target == s->target)
		s->vouched = *m;
}

void shipping_show(struct replica *r, bool has_target)
{
	/* Until the owed base has arrived, a restore to the newest point may fail. */
	const bool is_doubtful = has_target && base_debt_number(r) != 0 && r->quarantined == NULL;
	struct shipping *s = r->shipping;

	if (!has_target) {
		s->index = s->revision = 0;
		s->vouched = (struct peer_shipped){ 0 };
	}
	if (s->shown_applied != r->meta.applied_index)
		s->shown_applied_since = r->now;
	s->shown_applied = r->meta.applied_index;
	/* The point of an idle cluster does not age. */
	if ((s->index >= r->meta.applied_index && !is_doubtful) ||
	    (s->index == 0 && !(has_target && s->has_target)))
		s->point_at = r->now;
	s->has_target = has_target;
	metric_set(r->metrics->backup_continuous, has_target);
	metric_set(r->metrics->backup_point_revision, is_doubtful ? 0 : s->revision);
	metric_set(r->metrics->backup_point_index, is_doubtful ? 0 : s->index);
	metric_set(r->metrics->backup_point_age_seconds, (uint64_t)instant_between(s->point_at, r->now).ns);
	metric_set(r->metrics->backup_timeline, s->vouched.timeline);
	metric_set(r->metrics->backup_promised_revision, s->vouched.promised_revision);
	metric_set(r->metrics->backup_promised_time_seconds, s->vouched.promised_ms / 1000);
	metric_set(r->metrics->backup_promised_retention_seconds,
	    (uint64_t)span_ms((int64_t)MIN(s->vouched.retention_ms, AGE_MS_MAX)).ns);
}

void on_shipped(struct replica *r, uint64_t from, const struct peer_shipped *m)
{
	struct shipping *s = r->shipping;

	if (!takes_part(r) || !is_known_member(r, from))
		return;
	if (m->leaves && m->index >= s->index)
		note_shipped_point(r, m);
	if (m->leaves || m->applied < s->applied[0])
		return;
	if (m->asks_clock && leads(r))
		present_tell_clock(r, from);
	s->covered_until = instant_add(r->now, span_ms(SILENCE_MS));
	if (from < r->identity.incarnation)
		s->outranked_until = s->covered_until;
	s->claimant = m->beat_ms != 0 ? from : 0;
	s->claim = *m;
	note_shipped_point(r, m);
}

void on_compacted(struct replica *r, uint64_t from, const struct peer_compacted *m)
{
	struct node *n = node_find(r, from);

	if (n != NULL)
		n->log_first = m->first;
}

static uint64_t first_of_other_logs(const struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	uint64_t first = UINT64_MAX;

	for (size_t i = 0; i < c->count; i++) {
		const struct node *n = node_find(r, c->members[i]);

		if (c->members[i] != r->identity.incarnation)
			first = MIN(first, n != NULL ? n->log_first : 0);
	}
	return first;
}

/* `shipped` is NULL unless this node is a healthy shipper, or one that stops. */
static void tell_other_shippers(struct replica *r, const struct peer_shipped *shipped)
{
	const struct peer_compacted log = { raft_view(r->raft).first };
	const struct raft_config *c = raft_config(r->raft);

	for (size_t i = 0; i < c->count; i++) {
		if (c->members[i] == r->identity.incarnation)
			continue;
		if (shipped != NULL) {
			wire_put_u8(&r->frame, PEER_SHIPPED);
			peer_shipped_put(&r->frame, shipped);
			send_frame(r, c->members[i]);
		}
		if (log.first > r->shipping->index + 1) {
			wire_put_u8(&r->frame, PEER_COMPACTED);
			peer_compacted_put(&r->frame, &log);
			send_frame(r, c->members[i]);
		}
	}
}

/* It needs no leader: a survivor of a disaster may be the only one with the last writes. */
static bool is_turn_to_ship(const struct replica *r, const struct ipc_shipper *report)
{
	const struct shipping *s = r->shipping;
	int64_t steps = raft_view(r->raft).leader == 0 ? ELECTION_STEPS : 0;

	if (report->insists || raft_config(r->raft)->count == 1)
		return true;
	if (report->is_active)
		return instant_passed(report->is_healthy ? s->outranked_until : s->covered_until, r->now);
	steps += backup_rota_place(r, r->identity.incarnation);
	return instant_passed(instant_add(s->covered_until, span_ms(STEP_MS * steps)), r->now);
}

static void sample_applied_index(struct replica *r)
{
	struct shipping *s = r->shipping;

	if (!instant_passed(s->sample_at, r->now))
		return;
	s->sample_at = instant_add(r->now, span_ms(SAMPLE_MS));
	s->applied[0] = s->applied[1];
	s->applied[1] = r->meta.applied_index;
}

/* Below that level, writes have no time of day. */
static bool has_shippable_log(const struct replica *r)
{
	return takes_part(r) && r->meta.level >= FEATURE_LEVEL_BROWSING;
}

static uint64_t last_committed_here(const struct replica *r)
{
	return MAX(r->meta.applied_index, raft_view(r->raft).commit);
}

/* The node that ships may be stopping too, so none is relied on. Later writes are acknowledged by other nodes, which then ship them. */
static bool must_drain(struct replica *r)
{
	struct shipping *s = r->shipping;

	if (s->drain == DRAIN_NONE) {
		s->drain = DRAIN_BEHIND;
		s->drain_to = last_committed_here(r);
	}
	if (s->vouched.index >= s->drain_to)
		s->drain = DRAIN_COMPLETE;
	return s->drain == DRAIN_BEHIND;
}

void shipping_stop(struct replica *r, bool has_worker)
{
	struct shipping *s = r->shipping;

	/* A backup worker that is still at work goes on with the next consensus worker. */
	if (has_worker && !instant_passed(s->reports_until, r->now))
		return;
	/* The backup worker began its stop for a reload, while this node still served. */
	if (r->acknowledged > s->drain_to)
		s->drain = DRAIN_NONE;
	if (has_shippable_log(r) && must_drain(r))
		log_warnx("this node is stopping, but the continuous backup may lack its last writes "
			  "shipped_revision=%" PRIu64 " revision=%" PRIu64,
		    s->revision, r->meta.revision);
}

/* A term's first entry is the same in each run from one disk. */
bool shipping_rules_out(const struct replica *r, uint64_t index)
{
	const struct raft_config *c = raft_config(r->raft);

	return !r->shipping->was_placed && c->count == 1 && c->index <= r->opened_at.index &&
	       index > r->opened_at.index + 1;
}

static void note_backup_worker(struct replica *r, const struct ipc_shipper *report)
{
	struct shipping *s = r->shipping;

	s->reports_until = instant_add(r->now, span_ms(report->is_leaving ? 0 : SILENCE_MS));
	if (report->is_first)
		s->index = s->revision = 0;
	if (report->target != s->target)
		s->vouched = (struct peer_shipped){ 0 };
	s->target = report->target;
	s->was_placed |= report->is_placed;
	if (!report->is_leaving)
		s->drain = DRAIN_NONE;
}

/* Returns whether it is this node's turn, and tells the others. */
static bool settle_turn(struct replica *r, const struct ipc_shipper *report)
{
	const struct peer_shipped own = { report->is_leaving ? 0 : r->meta.applied_index, report->index,
		report->revision, report->age_ms, present_needs_clock(r), report->target, report->is_leaving,
		report->timeline, report->beat_ms, report->promised_revision, report->promised_ms,
		report->retention_ms };
	const struct shipping *s = r->shipping;
	bool ships;

	if (report->is_leaving) {
		if (report->is_placed)
			note_shipped_point(r, &own);
		tell_other_shippers(r, report->is_placed ? &own : NULL);
		return must_drain(r);
	}
	ships = is_turn_to_ship(r, report);
	if (ships && (report->is_healthy || (report->is_placed && instant_passed(s->covered_until, r->now))))
		note_shipped_point(r, &own);
	tell_other_shippers(r, ships && report->is_healthy ? &own : NULL);
	return ships;
}

static void pass_claims_on(const struct replica *r, struct ipc_duty *duty)
{
	const struct shipping *s = r->shipping;

	duty->vouched = s->vouched.index;
	duty->timeline = s->vouched.timeline;
	duty->promised_revision = s->vouched.promised_revision;
	duty->promised_ms = s->vouched.promised_ms;
	duty->retention_ms = s->vouched.retention_ms;
	duty->claimant = instant_passed(s->covered_until, r->now) ? 0 : s->claimant;
	duty->claimed_timeline = s->claim.timeline;
	duty->claimed_ms = s->claim.beat_ms;
}

struct ipc_duty shipping_take_report(struct replica *r, const struct ipc_shipper *report)
{
	const struct present present = present_take(r, report->wants_present);
	struct ipc_duty duty = { .is_leaving = report->is_leaving,
		.cluster = r->identity.cluster,
		.applied = r->meta.applied_index,
		.wall_ms = r->meta.wall_ms,
		.node = r->identity.incarnation,
		.present_index = present.index,
		.present_ms = present.wall_ms };
	struct shipping *s = r->shipping;

	note_backup_worker(r, report);
	base_debt_pay(r, report->paid);
	duty.debt = base_debt_number(r);
	if (!has_shippable_log(r) || r->quarantined != NULL)
		return duty;
	/* A node that has just started listens first. */
	if (!s->has_report)
		s->covered_until = instant_add(r->now, span_ms(SILENCE_MS));
	s->has_report = true;
	sample_applied_index(r);
	duty.ships = settle_turn(r, report);
	duty.is_urgent = compaction_is_demanded(r) && !compaction_is_out(r);
	duty.others_first = first_of_other_logs(r);
	duty.purged = purger_view(r).purged;
	pass_claims_on(r, &duty);
	if (!duty.ships || report->is_healthy) {
		s->held_after = report->shipped;
		s->held_until =
		    instant_add(r->now, span_ms(duty.ships && report->shipped != 0 ? HOLD_MS : 0));
	}
	return duty;
}
