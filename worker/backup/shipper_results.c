#include "worker/backup/shipper_results.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/backup/shipper_beat.h"
#include "worker/backup/shipper_inspection.h"
#include "worker/backup/shipper_reserve.h"

#define PAUSE_MS_FIRST 500
#define DELTA_PAUSE_MS_MAX 4000
#define BASE_PAUSE_MS_MAX 300000
#define GAP_PAUSE_MS 8000 /* for other nodes to ship entries that this one lacks */
#define RETRY_MS 10000 /* of work that delays no write's backup */
#define FAILURE_LINES 4 /* in a minute */

/* --- failures --- */

bool shipper_has_trouble(const struct shipper *s, enum shipment_kind kind)
{
	return (s->troubles >> kind & 1) != 0;
}

/* Unlike the counter of failures, these gauges end with the trouble. */
static void set_trouble(struct shipper *s, enum shipment_kind kind, bool has_failed)
{
	s->troubles = (s->troubles & ~(1U << kind)) | (unsigned)has_failed << kind;
	metric_set(s->env.metrics->backup_shipping_failing, (s->troubles & ~(1U << SHIPMENT_PRUNE)) != 0);
	metric_set(s->env.metrics->backup_pruning_failing, shipper_has_trouble(s, SHIPMENT_PRUNE));
}

void shipper_drop_troubles(struct shipper *s)
{
	s->inspection_at = shipper_in(s, RETRY_MS);
	s->troubles &= 1U << SHIPMENT_INSPECTION;
	set_trouble(s, SHIPMENT_INSPECTION, s->troubles != 0);
}

static void lengthen_backoff(const struct shipper *s, struct backoff *b, int64_t most_ms)
{
	b->pause_ms = MIN(MAX(2 * b->pause_ms, PAUSE_MS_FIRST), most_ms);
	b->until = shipper_in(s, b->pause_ms);
}

static void log_shipping_failure(struct shipper *s, const struct shipment_end *end)
{
	static const char *const deeds[] = { [SHIPMENT_DELTA] = "ship entries",
		[SHIPMENT_BASE] = "ship a full backup",
		[SHIPMENT_CHECK] = "compare the target with the log",
		[SHIPMENT_INSPECTION] = "use the target",
		[SHIPMENT_PRUNE] = "remove old files",
		[SHIPMENT_BEAT] = "write its heartbeat" };

	metric_add(s->env.metrics->backup_shipping_failures_total, 1);
	if (log_limit_allows(&s->failure_lines, shipper_now(s), FAILURE_LINES))
		log_warnx("the continuous backup cannot %s reason=\"%s\"", deeds[end->kind], end->why);
}

static void take_shipping_failure(struct shipper *s, const struct shipment_end *end)
{
	log_shipping_failure(s, end);
	/* A check fails for want of a leader, which is no trouble of the target's. */
	set_trouble(s, end->kind, end->kind != SHIPMENT_CHECK);
	if (!stages_have_turn(&s->stages)) {
		s->inspection_at = shipper_in(s, RETRY_MS);
		return;
	}
	if (end->kind == SHIPMENT_PRUNE) {
		s->prune_at = shipper_in(s, RETRY_MS);
		s->owes_pruning = false;
		return;
	}
	/* A target that refuses to replace a file still takes deltas. */
	if (end->kind == SHIPMENT_BEAT && end->job != NULL && end->job->beat.is_founded) {
		shipper_take_beat(s, &end->job->beat);
		return;
	}
	if (s->stages.stop != STOP_NONE && end->kind != SHIPMENT_BEAT &&
	    (end->kind != SHIPMENT_BASE || !shipper_is_continued(s)))
		shipper_note(s, EVENT_STOP_ENDED);
	/* After an outage, that present would be long past. */
	shipper_note(s, EVENT_BEAT_OVER);
	/* The file may have arrived after all, and another node may go on meanwhile. */
	s->inspection_at = shipper_now(s);
	if (end->kind == SHIPMENT_BASE)
		lengthen_backoff(s, &s->base_backoff, BASE_PAUSE_MS_MAX);
	else
		lengthen_backoff(s, &s->delta_backoff, DELTA_PAUSE_MS_MAX);
	if (end->kind != SHIPMENT_BASE || !shipper_is_continued(s))
		s->failed = end->kind;
}

/* What a retry puts into a socket's buffer looks like progress, so only a success ends this. */
void shipper_take_stall(struct shipper *s)
{
	if (s->failed != SHIPMENT_NONE || s->deltas.kind == SHIPMENT_NONE)
		return;
	s->failed = s->deltas.kind;
	if (log_limit_allows(&s->failure_lines, shipper_now(s), FAILURE_LINES))
		log_warnx("the continuous backup waits for its target, which has stopped answering");
}

static void note_shipping_success(struct shipper *s)
{
	if (s->failed != SHIPMENT_NONE)
		log_info("the continuous backup is working again");
	s->failed = SHIPMENT_NONE;
}

/* Another node may have shipped the missing entries, or may still do so. */
static void doubt_log_gap(struct shipper *s)
{
	/* There may be a gap on each side of the last base. One doubt serves both. */
	stages_take(&s->stages, EVENT_GAP_DOUBTED, MAX(s->chain.shipped.index, s->chain.point.index));
	s->inspection_at = s->delta_at = shipper_now(s);
	if (s->duty.others_first > s->chain.shipped.index + 1)
		return;
	log_info("this node is leaving the continuous backup to the other nodes, whose logs may reach back "
		 "further");
	shipper_note(s, EVENT_DISPLACED);
	s->gap_pause = shipper_in(s, GAP_PAUSE_MS);
}

static void take_log_gap(struct shipper *s)
{
	struct target_inspection *c = &s->chain;
	const enum gap_stage stage = stages_of_gap(&s->stages, c->shipped.index);

	if (stage == GAP_UNSEEN && s->bases.kind != SHIPMENT_BASE) {
		doubt_log_gap(s);
		return;
	}
	if (stage != GAP_REPORTED) {
		stages_take(&s->stages, EVENT_GAP_REPORTED, c->shipped.index);
		log_warnx("the continuous backup has a gap after %s: the log has moved on, so a new full "
			  "backup will be taken",
		    chain_describe_point(c->shipped).text);
		metric_add(s->env.metrics->backup_gaps_total, 1);
		s->gap_until = instant_add(shipper_now(s), s->o.retention);
	}
	/* The base behind the gap may be there already. */
	c->shipped = c->shipped.index < c->point.index ? c->point : (struct backup_point){ 0 };
	if (c->shipped.index == 0)
		shipper_note(s, EVENT_BASE_WANTED);
}

/* --- results --- */

static void count_shipped_file(struct shipper *s, const struct chain_file *f)
{
	sizes_note(&s->sizes, f, s->deltas.after.time_ms);
	metric_add(s->env.metrics->backup_shipped_files_total, 1);
	metric_add(s->env.metrics->backup_shipped_bytes_total, f->size);
}

static void take_shipped_delta(struct shipper *s, const struct chain_file *f)
{
	struct target_inspection *c = &s->chain;

	/* Behind a gap, nothing can be restored before the base has arrived. */
	if (shipper_is_continued(s) && f->end.index > c->point.index)
		c->point = f->end;
	c->shipped = f->end;
	c->delta_bytes += f->size;
	c->weight += upkeep_weigh(f);
	if (shipper_is_chain_too_long(s))
		shipper_note(s, EVENT_BASE_WANTED);
	if (instant_passed(s->prune_pause, shipper_now(s)))
		s->prune_at = shipper_now(s);
	s->delta_backoff.pause_ms = 0;
	count_shipped_file(s, f);
	note_shipping_success(s);
}

static void take_shipped_base(struct shipper *s, const struct chain_file *f)
{
	log_info("the continuous backup shipped a new full backup revision=%" PRIu64 " bytes=%" PRIu64,
	    f->end.revision, f->size);
	shipper_note(s, EVENT_BASE_SHIPPED);
	s->paid = s->paying;
	s->owes_pruning = true;
	s->inspection_at = shipper_now(s);
	s->base_backoff = (struct backoff){ 0, shipper_in(s, PAUSE_MS_FIRST) };
	count_shipped_file(s, f);
	note_shipping_success(s);
}

/* A target that can be listed may still refuse files. */
static void take_adoption(struct shipper *s)
{
	const bool lacks_base = s->stages.base != BASE_FRESH,
		   lacks_delta = s->chain.shipped.index < s->duty.applied;

	if (!lacks_base)
		set_trouble(s, SHIPMENT_BASE, false);
	if (!lacks_delta)
		set_trouble(s, SHIPMENT_DELTA, false);
	if (s->failed == SHIPMENT_BEAT)
		set_trouble(s, SHIPMENT_BEAT, false);
	if (s->failed == SHIPMENT_INSPECTION || s->failed == SHIPMENT_CHECK || s->failed == SHIPMENT_BEAT ||
	    (!lacks_base && !lacks_delta))
		note_shipping_success(s);
}

/* A target that was emptied or unmounted still takes deltas. */
static void take_pruning(struct shipper *s, struct pruning found)
{
	s->prune_at = found.has_more ? shipper_now(s) : INSTANT_NEVER;
	s->owes_pruning = found.has_more;
	if (found.oldest_base.index != 0) {
		s->chain.oldest_base = found.oldest_base;
		shipper_promise_from(s, found.oldest_base);
	}
	if (found.newest_base < s->chain.base.end.index)
		s->inspection_at = shipper_now(s);
}

/* It cannot see the bucket's rules, and some servers name versions although they keep none. */
static void tell_of_versions(struct shipper *s)
{
	if (s->has_told_of_versions ||
	    !(s->env.delta_target->shows_versions || s->env.base_target->shows_versions))
		return;
	s->has_told_of_versions = true;
	log_warnx("the bucket of the continuous backup seems to have versioning; if it keeps deleted files "
		  "as versions, check that "
		  "a lifecycle rule expires noncurrent versions and delete markers, or the retention frees "
		  "nothing; see CONTINUOUS-BACKUP.md");
}

static void take_success(struct shipper *s, const struct shipment_end *end)
{
	set_trouble(s, end->kind, false);
	tell_of_versions(s);
	switch (end->kind) {
	case SHIPMENT_INSPECTION:
		if (stages_have_turn(&s->stages) && shipper_take_inspection(s, &end->job->inspection))
			take_adoption(s);
		break;
	case SHIPMENT_CHECK:
		if (shipper_take_check(s, end->error))
			take_adoption(s);
		break;
	case SHIPMENT_DELTA:
		take_shipped_delta(s, &end->job->file);
		break;
	case SHIPMENT_BASE:
		take_shipped_base(s, &end->job->file);
		break;
	case SHIPMENT_BEAT:
		shipper_take_beat(s, &end->job->beat);
		if (end->job->beat.is_founded)
			s->beat_ms = end->job->beat.heartbeat.written_ms;
		if (s->failed == SHIPMENT_BEAT)
			note_shipping_success(s);
		break;
	case SHIPMENT_PRUNE:
		take_pruning(s, end->job->pruning);
		break;
	case SHIPMENT_LOOK:
	case SHIPMENT_NONE:
		break;
	}
}

void shipper_take_result(struct shipper *s, const struct shipment_end *end)
{
	const bool is_verdict =
	    end->kind == SHIPMENT_CHECK && (end->error == ERR_COMPACTED || end->error == ERR_CONFLICT);

	if (end->kind == SHIPMENT_DELTA)
		s->delta_lacks_room = end->error != ERR_OK && end->job != NULL && end->job->error == ERR_FULL;
	if (end->kind == SHIPMENT_BASE)
		s->second_base_fails = end->error != ERR_OK;
	if (end->kind == SHIPMENT_LOOK)
		shipper_take_look(s, end);
	else if (end->error == ERR_OK || is_verdict)
		take_success(s, end);
	else if (end->kind == SHIPMENT_DELTA && end->error == ERR_COMPACTED)
		take_log_gap(s);
	else
		take_shipping_failure(s, end);
}
