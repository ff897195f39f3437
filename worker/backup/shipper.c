#include "worker/backup/shipper.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "common/report/log_limit.h"
#include "worker/backup/shipment.h"

#define TICK_MS_MAX 500
#define SLOW_MS 5000 /* without progress on the target; then another node may try */
#define PAUSE_MS_FIRST 500
#define DELTA_PAUSE_MS_MAX 4000
#define BASE_PAUSE_MS_MAX 300000
#define GAP_PAUSE_MS 8000 /* for other nodes to ship entries that this one lacks */
#define UPKEEP_MS_MAX ((int64_t)3600 * 1000)
#define BASE_AGE_MS_MAX (24 * UPKEEP_MS_MAX)
#define PRUNING_INTERVALS 30
#define IDLE_AGING_MS UPKEEP_MS_MAX /* after the last write */
#define FAILURE_LINES 4 /* in a minute */

struct backoff {
	int64_t pause_ms;
	struct instant until;
};

struct shipper {
	struct shipper_env env;
	struct shipper_options o;
	struct shipment deltas; /* also surveys and checks */
	struct shipment bases; /* also pruning */
	struct backoff delta_backoff, base_backoff;
	struct ipc_duty duty; /* the last one */
	bool has_reported, is_active;
	bool has_tried_target; /* since the start or a refresh */

	struct target_survey found; /* until it is checked */
	struct target_survey chain; /* the last one that was checked, with what was shipped since */
	bool is_placed; /* `chain` counts */
	uint32_t timeline; /* earlier ones have another log */
	struct instant survey_at, delta_at, prune_at;
	bool wants_base, wants_pruning;
	struct backup_point expected_base; /* the newest one when the pruning began */
	uint64_t doubted_at; /* where the target ended at the last doubt_log_gap() */
	uint64_t logged_gap; /* the index before the last gap that it has reported */

	enum shipment_kind failed; /* what must succeed before it counts as healthy again */
	struct log_limit failure_lines;
	bool owes_base; /* its files may have the hashes of a state that was then quarantined */
	bool drains;
	uint64_t drain_to; /* UINT64_MAX: the next duty tells */
};

static struct instant shipper_now(const struct shipper *s)
{
	return s->env.clock(s->env.arg);
}

static struct instant shipper_in(const struct shipper *s, int64_t ms)
{
	return instant_add(shipper_now(s), span_ms(ms));
}

static uint64_t age_of_point_ms(const struct shipper *s, struct backup_point p)
{
	const uint64_t now_ms = s->env.wall_clock(s->env.arg);

	return now_ms - MIN(now_ms, p.time_ms);
}

/* A whole number of ticks is the interval. */
static int64_t shipper_tick_ms(const struct shipper *s)
{
	const int64_t interval_ms = span_to_ms(s->o.interval);

	return interval_ms / howmany(interval_ms, TICK_MS_MAX);
}

/* The duty that answers it drives the next step. */
static void send_shipper_report(struct shipper *s)
{
	const struct backup_point point = s->is_placed ? s->chain.point : (struct backup_point){ 0 };
	const bool is_healthy = s->is_placed && s->failed == SHIPMENT_NONE &&
				span_to_ms(uploader_stall(&s->deltas.uploader, shipper_now(s))) < SLOW_MS;
	/* On a slow target, nodes that took the turn from each other would never finish a file. */
	const bool insists =
	    s->owes_base || s->bases.kind == SHIPMENT_BASE || s->deltas.kind == SHIPMENT_DELTA;

	metric_set(s->env.metrics->backup_shipping, is_healthy);
	s->env.report(
	    s->env.arg, &(struct ipc_shipper){ !s->has_reported, s->is_active, is_healthy, insists,
			    s->chain.shipped.index, point.index, point.revision, age_of_point_ms(s, point) });
	s->has_reported = true;
}

/* --- failures --- */

static void lengthen_backoff(const struct shipper *s, struct backoff *b, int64_t most_ms)
{
	b->pause_ms = MIN(MAX(2 * b->pause_ms, PAUSE_MS_FIRST), most_ms);
	b->until = shipper_in(s, b->pause_ms);
}

static void log_shipping_failure(struct shipper *s, const struct shipment_end *end)
{
	static const char *const deeds[] = { [SHIPMENT_DELTA] = "ship entries",
		[SHIPMENT_BASE] = "ship a base",
		[SHIPMENT_CHECK] = "compare the target with the log",
		[SHIPMENT_SURVEY] = "use the target",
		[SHIPMENT_PRUNE] = "remove old files" };

	metric_add(s->env.metrics->backup_shipping_failures_total, 1);
	if (log_limit_allows(&s->failure_lines, shipper_now(s), FAILURE_LINES))
		log_warnx("the continuous backup cannot %s reason=\"%s\"", deeds[end->kind], end->why);
}

static bool is_chain_continued(const struct shipper *s)
{
	return s->chain.point.index != 0 && s->chain.shipped.index != 0 &&
	       s->chain.shipped.index <= s->chain.point.index;
}

static void take_shipping_failure(struct shipper *s, const struct shipment_end *end)
{
	log_shipping_failure(s, end);
	if (end->kind == SHIPMENT_PRUNE || !s->is_active)
		return;
	/* The file may have arrived after all, and another node may go on meanwhile. */
	s->survey_at = shipper_now(s);
	if (end->kind == SHIPMENT_BASE)
		lengthen_backoff(s, &s->base_backoff, BASE_PAUSE_MS_MAX);
	else
		lengthen_backoff(s, &s->delta_backoff, DELTA_PAUSE_MS_MAX);
	if (end->kind != SHIPMENT_BASE || !is_chain_continued(s))
		s->failed = end->kind;
}

static void note_shipping_success(struct shipper *s)
{
	if (s->failed != SHIPMENT_NONE)
		log_info("the continuous backup works again");
	s->failed = SHIPMENT_NONE;
}

/* Another node may have shipped the missing entries, or may still do so. */
static void doubt_log_gap(struct shipper *s)
{
	/* There may be a gap on each side of the last base. One doubt serves both. */
	s->doubted_at = MAX(s->chain.shipped.index, s->chain.point.index);
	s->survey_at = s->delta_at = shipper_now(s);
	if (s->duty.others_first > s->chain.shipped.index + 1)
		return;
	log_info("this node leaves the continuous backup to the others, whose logs may reach back further");
	s->is_placed = false;
	s->delta_backoff.until = shipper_in(s, GAP_PAUSE_MS);
}

static void take_log_gap(struct shipper *s)
{
	struct target_survey *c = &s->chain;

	if (c->shipped.index > s->doubted_at && s->bases.kind != SHIPMENT_BASE) {
		doubt_log_gap(s);
		return;
	}
	if (c->shipped.index > s->logged_gap) {
		s->logged_gap = c->shipped.index;
		log_warnx(
		    "the continuous backup has a gap after %s: the log has moved on, so a new base follows",
		    chain_describe_point(c->shipped).text);
		metric_add(s->env.metrics->backup_gaps_total, 1);
	}
	/* The base behind the gap may be there already. */
	c->shipped = c->shipped.index < c->point.index ? c->point : (struct backup_point){ 0 };
	s->wants_base |= c->shipped.index == 0;
}

/* --- results --- */

/* Files end by age only when a newer base has taken their place. */
static bool is_chain_too_long(const struct shipper *s)
{
	const struct target_survey *c = &s->chain;

	return c->weight > MAX(c->base.size, s->o.chain_weight) ||
	       age_of_point_ms(s, c->base.end) >
		   (uint64_t)MIN(span_to_ms(s->o.retention) / 2, BASE_AGE_MS_MAX);
}

static void adopt_target_survey(struct shipper *s)
{
	if (!s->is_placed)
		log_info("this node ships the continuous backup history=%s revision=%" PRIu64,
		    chain_history_name(s->found.history).text, s->found.point.revision);
	s->chain = s->found;
	s->is_placed = s->wants_pruning = true;
	s->wants_base = s->chain.base.end.index == 0 || s->chain.has_other_keys;
	s->survey_at = shipper_in(s, MIN(span_to_ms(s->o.retention) / 4, UPKEEP_MS_MAX));
	/* A target that can be listed may still refuse files. */
	if (s->failed == SHIPMENT_SURVEY || s->failed == SHIPMENT_CHECK ||
	    (!s->wants_base && s->chain.shipped.index >= s->duty.applied))
		note_shipping_success(s);
}

static void take_target_survey(struct shipper *s, const struct target_survey *found)
{
	if (!s->is_active)
		return;
	s->found = *found;
	if (found->point.index != 0)
		shipment_check(&s->deltas, found->point);
	else
		adopt_target_survey(s);
}

static void begin_timeline(struct shipper *s)
{
	log_warnx("the continuous backup begins a new history: %s has entries that this cluster lacks, so "
		  "its disks were set back or copied",
	    chain_history_name(s->found.history).text);
	s->timeline = s->found.history.timeline + 1;
	s->doubted_at = s->logged_gap = 0;
	s->is_placed = false;
}

static void count_shipped_file(struct shipper *s, const struct chain_file *f)
{
	metric_add(s->env.metrics->backup_shipped_files_total, 1);
	metric_add(s->env.metrics->backup_shipped_bytes_total, f->size);
}

static void take_shipped_delta(struct shipper *s, const struct chain_file *f)
{
	struct target_survey *c = &s->chain;

	/* Behind a gap, nothing can be restored before the base has arrived. */
	if (is_chain_continued(s) && f->end.index > c->point.index)
		c->point = f->end;
	c->shipped = f->end;
	c->weight += upkeep_weigh(f);
	s->wants_base |= is_chain_too_long(s);
	s->wants_pruning |= instant_passed(s->prune_at, shipper_now(s));
	s->delta_backoff.pause_ms = 0;
	count_shipped_file(s, f);
	note_shipping_success(s);
}

static void take_shipped_base(struct shipper *s, const struct chain_file *f)
{
	log_info("the continuous backup has a new base revision=%" PRIu64 " bytes=%" PRIu64, f->end.revision,
	    f->size);
	s->owes_base = false;
	s->survey_at = shipper_now(s);
	s->base_backoff = (struct backoff){ 0, shipper_in(s, PAUSE_MS_FIRST) };
	count_shipped_file(s, f);
	note_shipping_success(s);
}

/* A target that was emptied or unmounted still takes deltas. */
static void take_pruning(struct shipper *s, struct pruning found)
{
	s->wants_pruning = found.has_more;
	if (found.newest_base >= s->expected_base.index)
		return;
	log_warnx(
	    "the continuous backup has lost its base with %s", chain_describe_point(s->expected_base).text);
	metric_add(s->env.metrics->backup_gaps_total, 1);
	s->survey_at = shipper_now(s);
}

static void on_shipment_ended(void *arg, const struct shipment_end *end)
{
	struct shipper *s = arg;

	if (end->kind == SHIPMENT_CHECK && (end->error == ERR_OK || end->error == ERR_COMPACTED))
		adopt_target_survey(s);
	else if (end->kind == SHIPMENT_CHECK && end->error == ERR_CONFLICT)
		begin_timeline(s);
	else if (end->kind == SHIPMENT_DELTA && end->error == ERR_COMPACTED)
		take_log_gap(s);
	else if (end->error != ERR_OK)
		take_shipping_failure(s, end);
	else if (end->kind == SHIPMENT_SURVEY)
		take_target_survey(s, &end->job->survey);
	else if (end->kind == SHIPMENT_DELTA)
		take_shipped_delta(s, &end->job->file);
	else if (end->kind == SHIPMENT_BASE)
		take_shipped_base(s, &end->job->file);
	else
		take_pruning(s, end->job->pruning);
	send_shipper_report(s);
}

void shipper_on_answer(struct shipper *s, const struct ipc_answer *a)
{
	const bool awaits_base = s->bases.kind == SHIPMENT_BASE && s->bases.file.end.index == 0;

	shipment_on_answer(&s->deltas, a);
	shipment_on_answer(&s->bases, a);
	/* The deltas do not wait for a first base to arrive, or the log could move on meanwhile. */
	if (awaits_base && s->chain.shipped.index == 0)
		s->chain.shipped = s->bases.file.end;
}

/* --- the next step --- */

/* A survey would not see the base that is under way. */
static bool is_survey_due(const struct shipper *s)
{
	return (!s->is_placed || instant_passed(s->survey_at, shipper_now(s))) &&
	       s->bases.kind != SHIPMENT_BASE;
}

static void begin_target_survey(struct shipper *s)
{
	s->has_tried_target = true;
	shipment_survey(&s->deltas, (struct backup_history){ s->duty.cluster, s->timeline });
}

static void advance_deltas(struct shipper *s)
{
	const struct backup_point shipped = s->chain.shipped;

	if (!shipment_is_idle(&s->deltas) || !instant_passed(s->delta_backoff.until, shipper_now(s)))
		return;
	if (is_survey_due(s)) {
		begin_target_survey(s);
	} else if (shipped.index != 0 && shipped.index < s->duty.applied &&
		   (s->drains || s->duty.is_urgent || instant_passed(s->delta_at, shipper_now(s)))) {
		s->delta_at = shipper_in(s, span_to_ms(s->o.interval) - shipper_tick_ms(s) / 2);
		shipment_send_delta(&s->deltas, s->chain.history, shipped);
	}
}

/* A second base of the same state must come last in a list, whatever the clocks say. */
static void begin_next_base(struct shipper *s)
{
	const struct backup_point last = s->chain.base.end;

	shipment_send_base(
	    &s->bases, s->chain.history, last.index == s->duty.applied ? last.time_ms + 1 : s->duty.wall_ms);
}

/* The leader's clock must agree, or one wrong clock would end all old chains. */
static void begin_pruning(struct shipper *s)
{
	const uint64_t now_ms = s->env.wall_clock(s->env.arg);

	s->wants_pruning = false;
	s->expected_base = s->chain.base.end;
	s->prune_at = shipper_in(s, PRUNING_INTERVALS * span_to_ms(s->o.interval));
	shipment_prune(
	    &s->bases, s->chain.history, MIN(now_ms, s->duty.wall_ms + IDLE_AGING_MS), s->o.retention);
}

static void advance_bases(struct shipper *s)
{
	if (!shipment_is_idle(&s->bases) || is_survey_due(s))
		return;
	if ((s->wants_base || s->owes_base) && instant_passed(s->base_backoff.until, shipper_now(s)))
		begin_next_base(s);
	else if (s->wants_pruning)
		begin_pruning(s);
}

void shipper_stand_down(struct shipper *s)
{
	if (s->is_placed)
		log_info("this node no longer ships the continuous backup");
	s->is_active = s->is_placed = false;
	metric_set(s->env.metrics->backup_shipping, 0);
	shipment_cancel(&s->deltas);
	shipment_cancel(&s->bases);
}

void shipper_on_duty(struct shipper *s, const struct ipc_duty *m)
{
	s->duty = *m;
	s->owes_base |= m->was_quarantined;
	if (s->drains)
		s->drain_to = MIN(s->drain_to, m->applied);
	if (m->ships) {
		s->is_active = true;
		advance_deltas(s);
		advance_bases(s);
	} else if (s->is_active) {
		shipper_stand_down(s);
	} else if (!s->has_tried_target && m->cluster != 0 && shipment_is_idle(&s->deltas)) {
		/* A wrong setting must show before this node is needed. */
		begin_target_survey(s);
	}
}

struct instant shipper_tick(struct shipper *s)
{
	shipment_tick(&s->deltas);
	shipment_tick(&s->bases);
	send_shipper_report(s);
	return shipper_in(s, shipper_tick_ms(s));
}

void shipper_refresh(struct shipper *s)
{
	s->delta_backoff = s->base_backoff = (struct backoff){ 0 };
	s->has_tried_target = false;
	s->failure_lines = (struct log_limit){ 0 };
	s->survey_at = shipper_now(s);
}

void shipper_drain(struct shipper *s)
{
	s->drains = true;
	s->drain_to = UINT64_MAX;
	send_shipper_report(s);
}

bool shipper_is_drained(const struct shipper *s)
{
	return s->drains &&
	       (!s->is_active || s->failed != SHIPMENT_NONE || s->chain.point.index >= s->drain_to);
}

struct shipper *shipper_new(const struct shipper_options *o, const struct shipper_env *env)
{
	struct shipper *s = xcalloc(1, sizeof(*s));

	s->env = *env;
	s->o = *o;
	s->timeline = 1;
	s->deltas = s->bases = (struct shipment){ .env = &s->env, .ended = on_shipment_ended, .arg = s };
	s->bases.id = 1;
	shipment_start(&s->deltas, "deltas", env->delta_target, &s->o.recipients);
	shipment_start(&s->bases, "bases", env->base_target, &s->o.recipients);
	return s;
}

void shipper_free(struct shipper *s)
{
	uploader_fini(&s->deltas.uploader);
	uploader_fini(&s->bases.uploader);
	free(s);
}
