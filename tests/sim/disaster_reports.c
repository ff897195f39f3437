#include <inttypes.h>
#include <sys/param.h>

#include "common/report/metric_inside.h"
#include "common/diagnosis/diagnose_shipping.h"
#include "common/diagnosis/findings.h"
#include "tests/sim/universe.h"
#include "worker/backup/chain/heartbeat.h"
#include "worker/replica/base/context.h"

/*
 * The law of a disaster (disaster.h) for what the nodes say: their metrics, doctor's findings from those, and their warnings.
 *
 *	no node and no heartbeat shows a point that was never shipped
 *	no node shows an age below that of a write which it has and the target lacks
 *	doctor has a finding if the target has taken nothing for 15 s while a write waits, and after the faults only that of a loss
 *	the loss of a history is counted as a gap, and nothing is counted unless files were harmed
 *	no node doubts its target or its promise unless files were harmed, or the target has failed it
 *	a cluster that was set back writes no entries of its own into a history in which a name tells of others
 *	a whole base is removed only if a later one is older than the retention
 *	a node that stops has shipped what it had applied, or it warns; after the faults it does not warn
 *	after the faults the state remembers the backup, and no node has left the newest base cut whose size its heartbeat tells
 *
 * A wrong clock excuses an early pruning in two cases. One is a shipper that began with a fast clock. In the other, a slow clock has dated the
 * later base, on another node or before the shipper began. That date must not be earlier than the one of the base before it.
 *
 * A node learns of lost files at its next inspection, and of a lost history only if it had shown a point before. It reads no file, so of
 * those that are cut but not empty it learns only of the newest base. After a clock has jumped, the age of a point that a node did not see arrive counts
 * from when it learned of it.
 */

/* The metrics are set once a second, and a point may be dated when its upload ends. */
#define AGE_SLACK_MS 3000
#define DOCTOR_MS 15000
#define HANG_MS 8000 /* until a node that has just begun an upload knows that it hangs */
#define NEWS_MS 3000 /* until all nodes know of a first base */
#define GAP_MS 10000 /* without a fault, for the inspection after the next base */

struct witness *disaster_witness(const struct node *n)
{
	struct witness *w = &n->universe->disaster.witnesses[n->number];

	if (w->life != n->life)
		*w = (struct witness){ .life = n->life };
	return w;
}

void disaster_on_worker_start(const struct node *n)
{
	disaster_witness(n)->began_at = n->universe->now;
	disaster_witness(n)->began_ahead = n->wall_offset_ms > 0;
	disaster_witness(n)->shown_since = n->universe->now;
	/* Only the worker that has written the next base may have known the lost ones. */
	n->universe->disaster.owes_gap = false;
}

/* The state with which a cluster begins has no write to lose. */
static uint64_t shipped_revision(const struct universe *u)
{
	const struct era *era = &u->disaster.chronicle.eras[u->disaster.chronicle.era];

	return MAX(era->shipped, era->facts[0].revision);
}

static int64_t ms_since(const struct universe *u, struct instant when)
{
	return when.ns >= u->now.ns ? 0 : span_to_ms(instant_between(when, u->now));
}

/* ---- doctor ---- */

/* These two stand in for the rest of the diagnosis. */

/* All nodes have the same options. */
const char *patient_option(const struct patient *p, const char *section, const char *name)
{
	(void)p;
	(void)section;
	return name;
}

void findings_add(json_t *all, enum finding kind, const char *node, const char *format, ...)
{
	va_list args;

	(void)node;
	/* A loss shows until the retention has passed, and without a heartbeat no node confirms the target that has had one. */
	if (universe_running->healed && universe_running->disaster.has_harmed_files &&
	    (kind == FINDING_BACKUP_GAP ||
		(kind == FINDING_BACKUP_SPLIT && universe_running->shippers.options.heartbeat.ns == 0)))
		return;
	va_start(args, format);
	json_array_append_new(all, json_vsprintf(format, args));
	va_end(args);
}

static uint64_t read_metric(const struct metrics *m, const struct metric_row *row)
{
	return ((const struct metric_gauge *)((const char *)m + row->offset))->value;
}

static void put_backup_metrics(const struct node *n, struct buf *text)
{
	const struct metric_row *row;

	for (size_t i = 0; (row = metric_row(i)) != NULL; i++) {
		uint64_t sum;

		if (strncmp(row->name, "holdfast_backup_", strlen("holdfast_backup_")) != 0)
			continue;
		sum = read_metric(n->replica->metrics, row) +
		      (n->shipper != NULL ? read_metric(shippers_metrics_of(n), row) : 0);
		buf_printf(
		    text, "\n%s %.3f", row->name, (double)sum / (row->unit == METRIC_NANOSECONDS ? 1e9 : 1));
	}
}

/* Returns its findings, which the caller frees. */
static json_t *consult_doctor(const struct universe *u)
{
	struct buf texts[NODES_MAX] = { 0 };
	json_t *found = json_array();
	struct evidence x = { 0 };

	for (int i = 0; i < u->plan.nodes; i++)
		if (node_up(&u->nodes[i])) {
			put_backup_metrics(&u->nodes[i], &texts[i]);
			x.patients[x.count++] =
			    (struct patient){ .name = u->nodes[i].id, .metrics = buf_text(&texts[i]) };
		}
	diagnose_shipping(&x, found);
	for (int i = 0; i < u->plan.nodes; i++)
		buf_free(&texts[i]);
	return found;
}

static void demand_finding(struct universe *u)
{
	json_t *found = consult_doctor(u);

	if (json_array_size(found) == 0)
		universe_fail(u, "doctor has no finding, although the target has long taken nothing");
	u->deeds.cases[CASE_DOCTOR_WARNS]++;
	json_decref(found);
}

/* ---- metrics ---- */

/* Returns for how long the node must know that the target lacks a write. */
static int64_t check_point_metrics(struct node *n)
{
	struct universe *u = n->universe;
	const struct metrics *m = n->replica->metrics;
	const uint64_t revision = replica_view(n->replica).revision;
	struct witness *w = disaster_witness(n);
	int64_t lack_ms;

	replica_show_shipping(n->replica, true, node_now(n));
	if (m->backup_point_revision->value != w->shown)
		w->shown_since = u->now;
	w->shown = m->backup_point_revision->value;
	if (w->shown > shipped_revision(u))
		universe_fail(u, "n%d shows the point %" PRIu64 ", but only %" PRIu64 " was shipped",
		    n->number + 1, w->shown, shipped_revision(u));
	if (w->owed <= shipped_revision(u)) {
		w->owed = revision > shipped_revision(u) ? revision : 0;
		w->owed_since = u->now;
	}
	lack_ms = ms_since(u, w->owed_since);
	if (u->disaster.has_jumped)
		lack_ms = MIN(lack_ms, ms_since(u, w->shown_since));
	if ((int64_t)(m->backup_point_age_seconds->value / 1000000) + AGE_SLACK_MS < lack_ms)
		universe_fail(u,
		    "n%d shows an age of %" PRIu64 " ms, but the target has lacked its revision %" PRIu64
		    " for %" PRId64 " ms",
		    n->number + 1, m->backup_point_age_seconds->value / 1000000, w->owed, lack_ms);
	u->deeds.cases[CASE_AGE_SHOWN] += lack_ms > AGE_SLACK_MS;
	return lack_ms;
}

static void check_gaps(struct universe *u)
{
	struct disaster *d = &u->disaster;

	if (u->shippers.gaps > 0 && !d->has_harmed_files)
		universe_fail(
		    u, "a shipper counts a gap, although no file was harmed and the logs have all entries");
	for (const struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++) {
		const struct metrics *m = n->shipper != NULL ? shippers_metrics_of(n) : NULL;

		if (m == NULL || d->has_harmed_files)
			continue;
		if (m->backup_has_gap->value > 0 ||
		    (m->backup_target_lacked->value + m->backup_target_differs->value > 0 &&
			!u->plan.faults[FAULT_OUTAGE]))
			universe_fail(
			    u, "n%d misses files on its target, although none was harmed", n->number + 1);
	}
	if (d->owes_gap && u->shippers.gaps > d->gaps_before_loss) {
		u->deeds.cases[CASE_LOSS_COUNTED]++;
		d->owes_gap = false;
	}
	if (d->owes_gap && disaster_is_sound(u) && ms_since(u, d->disturbed_at) > GAP_MS)
		universe_fail(u, "a shipper has begun a lost history again, and has counted no gap");
}

void disaster_check_reports(struct universe *u)
{
	int64_t lack_ms = 0;

	for (int i = 0; i < u->plan.nodes; i++)
		if (node_up(&u->nodes[i])) {
			const int64_t ms = check_point_metrics(&u->nodes[i]);

			lack_ms = MAX(lack_ms, ms);
		}
	if (MIN(lack_ms, ms_since(u, u->disaster.outage_since)) > DOCTOR_MS &&
	    ms_since(u, u->disaster.disturbed_at) > HANG_MS)
		demand_finding(u);
	check_gaps(u);
}

/* Nodes that were set back may choose different ones, if the files that tell them apart have vanished. Doctor rightly reports that. */
static bool has_shipped_two_timelines(const struct chronicle *c)
{
	uint32_t timelines = 0;

	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (f->era == c->era && chronicle_is_unshared(c, f))
			timelines |= 1U << f->history.timeline;
	return (timelines & (timelines - 1)) != 0;
}

static void check_newest_base(struct universe *u)
{
	const struct inventory v = { .target = u->disaster.target, .history = disaster_newest_history(u) };
	struct chain_files bases = { 0 };
	struct heartbeat beat;

	heartbeat_read(&v, &beat);
	inventory_bases(&v, &bases);
	/* A base without a whole header counts as lost, and the deltas since the one before it take its place. */
	while (bases.count > 0 && chain_file_is_cut(&bases.list[bases.count - 1]))
		bases.count--;
	for (const struct written_run *r = beat.sizes.runs;
	    bases.count > 0 && r < beat.sizes.runs + beat.sizes.count; r++) {
		const struct chain_file *newest = &bases.list[bases.count - 1];

		if (r->names == 0 && r->last == newest->end.index && r->time_ms == newest->end.time_ms &&
		    r->bytes > newest->size)
			universe_fail(u, "%s is still cut after everything was healed",
			    chain_file_name(v.history, newest).text);
	}
	free(bases.list);
}

void disaster_check_calm_reports(struct universe *u)
{
	const uint64_t revision = model_last(&u->model)->revision;
	json_t *found = consult_doctor(u);

	for (int i = 0; i < u->disaster.nodes; i++) {
		const struct metrics *m = u->nodes[i].replica->metrics;

		if (m->backup_point_revision->value != revision || m->backup_point_age_seconds->value != 0)
			universe_fail(u,
			    "n%d does not show revision %" PRIu64 " as current after everything was healed",
			    i + 1, revision);
	}
	if (model_last(&u->model)->access->backup_record != BACKUP_CONTINUOUS)
		universe_fail(u, "the state does not remember the backup after everything was healed");
	check_newest_base(u);
	if (json_array_size(found) > 0 && !has_shipped_two_timelines(&u->disaster.chronicle))
		universe_fail(u, "doctor says after everything was healed: %s",
		    json_string_value(json_array_get(found, 0)));
	json_decref(found);
}

/* ---- files ---- */

void disaster_on_history_lost(struct universe *u, const struct held_history *lost)
{
	if (u->disaster.owes_gap || ms_since(u, lost->first_at) < NEWS_MS)
		return;
	u->disaster.lost = *lost;
	u->disaster.gaps_before_loss = u->shippers.gaps;
	for (int i = 0; i < u->plan.nodes; i++)
		disaster_witness(&u->nodes[i])->saw_history = disaster_witness(&u->nodes[i])->shown != 0;
}

/* A cluster that was set back may return to the history that it had left, once the files that refuted it have vanished. Its log or a
 * counted gap then leads from that history's old base to the new one. And an idle cluster's new base has all that the lost ones had. */
static void note_new_base(struct node *n, const struct known_file *base)
{
	struct universe *u = n->universe;
	const struct held_history held = chronicle_held(&u->disaster.chronicle, base->history);
	const bool has_returned =
	    base->history.timeline < u->disaster.lost.history.timeline && held.first < base->file.end.index;

	u->disaster.owes_gap |= disaster_witness(n)->saw_history && !has_returned &&
				base->file.end.revision != u->disaster.lost.first_revision;
	for (int i = 0; i < u->plan.nodes; i++)
		disaster_witness(&u->nodes[i])->saw_history = false;
}

/* A base serves from its date on, unless its last write was made later. That write may have waited long for a quorum, so the entry
 * before it tells. */
static uint64_t find_serving_ms(const struct universe *u, const struct known_file *base)
{
	const struct fact *write =
	    era_at_revision(&u->disaster.chronicle.eras[base->era], base->file.end.revision);
	const uint64_t written_ms = disaster_true_ms(u, base->at);

	if (write == NULL || write == u->disaster.chronicle.eras[base->era].facts)
		return written_ms;
	return MIN(written_ms, MAX(base->file.end.time_ms, disaster_true_ms(u, write[-1].at)));
}

static bool has_foreign_slow_date(const struct node *n, const struct known_file *base)
{
	return base->file.end.time_ms + AGE_SLACK_MS < find_serving_ms(n->universe, base) &&
	       (base->writer != n->number || base->at.ns <= disaster_witness(n)->began_at.ns);
}

static void check_pruning(struct node *n, const struct known_file *pruned)
{
	struct universe *u = n->universe;
	const struct chronicle *c = &u->disaster.chronicle;
	const uint64_t oldest_ms =
	    disaster_true_ms(u, u->now) - (uint64_t)span_to_ms(u->shippers.options.retention);
	uint64_t before_ms = pruned->file.end.time_ms;

	if (disaster_witness(n)->began_ahead)
		return;
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++) {
		const uint64_t date_ms = f->file.end.time_ms;

		if (f == pruned || !known_file_is_base(f) ||
		    !backup_history_equal(f->history, pruned->history) ||
		    f->file.end.index < pruned->file.end.index)
			continue;
		if (find_serving_ms(u, f) <= oldest_ms + AGE_SLACK_MS ||
		    (before_ms <= date_ms && date_ms <= oldest_ms && has_foreign_slow_date(n, f))) {
			u->deeds.cases[CASE_BASE_PRUNED]++;
			return;
		}
		before_ms = date_ms;
	}
	universe_fail(u, "n%d removes a base that the retention needs", n->number + 1);
}

static void check_log_of_history(struct universe *u, const struct known_file *written)
{
	const struct chronicle *c = &u->disaster.chronicle;

	for (const struct known_file *f = c->files; chronicle_is_unshared(c, written) && f < written; f++)
		if (f->era != written->era && backup_history_equal(f->history, written->history) &&
		    chronicle_is_unshared(c, f) && known_file_is_there(f) && !f->is_heartbeat)
			universe_fail(
			    u, "a shipper writes its log beside %s, which is of another one", f->name.text);
}

void disaster_on_file(const char *name, bool is_written)
{
	struct universe *u = universe_running;
	const struct known_file *f = chronicle_note_file(u, name, is_written);

	story_tell(u, u->story.speaker, "%s %s", is_written ? "writes" : "removes", name);
	if (f == NULL)
		return;
	if (f->is_heartbeat && f->file.end.revision > shipped_revision(u))
		universe_fail(u, "a heartbeat tells of revision %" PRIu64 ", which was never shipped",
		    f->file.end.revision);
	if (is_written)
		check_log_of_history(u, f);
	if (!known_file_is_base(f) || u->story.speaker == NOBODY)
		return;
	if (is_written)
		note_new_base(&u->nodes[u->story.speaker], f);
	else
		check_pruning(&u->nodes[u->story.speaker], f);
}

/* ---- stops ---- */

void disaster_on_warning(struct universe *u, const char *text)
{
	struct witness *w = disaster_witness(&u->nodes[u->story.speaker]);

	w->has_warned |= w->stops && strstr(text, "is stopping") != NULL;
}

void disaster_check_stop(struct node *n)
{
	struct universe *u = n->universe;
	const struct witness *w = disaster_witness(n);

	if (!w->has_warned && w->applied > shipped_revision(u))
		universe_fail(u,
		    "n%d stops without a warning, although its revision %" PRIu64 " was never shipped",
		    n->number + 1, w->applied);
	if (w->has_warned && u->disaster.nodes == 0)
		universe_fail(u, "n%d warns at its stop, although the target is sound", n->number + 1);
	u->deeds.cases[CASE_STOP_WARNS] += w->has_warned;
}
