#include "worker/backup/shipper_inspection.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"

#define INSPECTION_MS_MAX ((int64_t)3600 * 1000)

static struct instant next_inspection_time(const struct shipper *s)
{
	return shipper_in(s, MIN(span_to_ms(s->o.retention) / 4, INSPECTION_MS_MAX));
}

/* --- what an inspection tells --- */

/* No pruning has yet counted on a base that has only just arrived, whatever the dates say. */
static bool is_only_new_base_left(const struct shipper *s, struct backup_point oldest)
{
	return s->owes_pruning && s->chain.base.end.index != 0 && oldest.index > s->chain.base.end.index &&
	       oldest.revision > s->promise.revision;
}

/* Returns whether bases have vanished since it last looked. Any clock that is ahead may have pruned, so the latest date counts. */
static bool settle_promise(struct shipper *s, const struct target_inspection *found)
{
	const struct backup_point oldest = found->oldest_base, before = s->chain.oldest_base;
	const uint64_t now_ms = MAX(s->env.wall_clock(s->env.arg), found->heartbeat.written_ms);
	const bool was_short = s->is_short;

	/* One that was left behind while heartbeats were off knows nothing of the prunings since. */
	if (s->o.heartbeat.ns != 0 && heartbeat_counts(&found->heartbeat, found->point))
		s->promise = promise_later(s->promise, found->heartbeat.promise);
	if (found->history.timeline == s->search.own)
		s->promise = promise_later(s->promise, s->search.promise);
	s->promise.retention_ms = MIN(s->promise.retention_ms, (uint64_t)span_to_ms(s->o.retention));
	s->is_short = !promise_is_kept(s->promise, oldest, now_ms) || is_only_new_base_left(s, oldest);
	if (!s->is_short)
		shipper_promise_from(s, oldest);
	return s->is_short && (!was_short || (before.index != 0 && oldest.index > before.index));
}

/* What lost deltas had is shipped again, or becomes a gap when the log lacks it too. */
static void report_lost_files(struct shipper *s, const struct target_inspection *found)
{
	const struct chain_text history = chain_history_name(found->history);
	const uint64_t vouched = found->history.timeline == s->search.own ? s->search.vouched : 0;
	const bool has_lost_bases = settle_promise(s, found);
	uint64_t known = MAX(s->chain.point.index, vouched);

	if (!shipper_is_placed(s))
		known = MAX(known, found->heartbeat.complete.index);
	if (known != 0 && found->point.index == 0) {
		log_warnx("the continuous backup has lost its bases (full backups) history=%s", history.text);
		metric_add(s->env.metrics->backup_gaps_total, 1);
	} else if (has_lost_bases) {
		log_warnx("the continuous backup has lost its base (full backup) at %s",
		    promise_describe(s->promise).text);
		metric_add(s->env.metrics->backup_gaps_total, 1);
	} else if (found->point.index < known) {
		log_warnx("the continuous backup has lost files after %s history=%s",
		    chain_describe_point(found->point).text, history.text);
	}
	if (found->point.index < known)
		shipper_note(s, EVENT_GAPS_FORGOTTEN);
	/* The files may be lost, or this node may look in the wrong place. Only the other nodes can tell. */
	if (found->point.index < vouched)
		metric_set(s->env.metrics->backup_target_lacked, 1);
}

/* A restore cannot tell which of two logs is meant, so only a base leads past their joint. */
static void report_fork(struct shipper *s, const struct target_inspection *found)
{
	if (!found->is_forked)
		return;
	if (s->stages.base == BASE_FRESH) {
		log_warnx("the continuous backup has a gap: a copy of this cluster's disks shipped files in "
			  "between this cluster's, so a new full backup will be taken history=%s",
		    chain_history_name(found->history).text);
		metric_add(s->env.metrics->backup_gaps_total, 1);
	}
	s->gap_until = instant_add(shipper_now(s), s->o.retention);
}

/* Returns whether the chain begins with a base that no restore can load. */
static bool report_cut_base(struct shipper *s, const struct target_inspection *found)
{
	sizes_merge(&s->sizes, &found->heartbeat.sizes);
	if (!sizes_is_base_cut(&s->sizes, &found->base))
		return false;
	if (s->stages.base == BASE_FRESH) {
		log_warnx("the continuous backup has a gap: its newest full backup was truncated on the "
			  "target, so a new one will be taken file=%s",
		    chain_file_name(found->history, &found->base).text);
		metric_add(s->env.metrics->backup_gaps_total, 1);
	}
	s->gap_until = instant_add(shipper_now(s), s->o.retention);
	return true;
}

static void report_plain_files(struct shipper *s, const struct target_inspection *found)
{
	if (found->is_beside_encrypted && !s->is_unencrypted)
		log_warnx("the continuous backup is not encrypted, although another generation on its target "
			  "is; set [backup] recipients");
	s->is_unencrypted = found->is_beside_encrypted;
}

/* An older timeline that rests is only the past of disks that were set back. */
static void report_rival(struct shipper *s, const struct target_inspection *found)
{
	const bool has_newer = found->newest_timeline > found->history.timeline;
	const struct backup_history other = { found->history.cluster,
		has_newer ? found->newest_timeline : found->older_timeline, "" };
	bool has_rival;

	if (found->older_timeline != s->chain.older_timeline)
		s->rival_until = shipper_now(s);
	else if (s->chain.older_mark != 0 && found->older_mark > s->chain.older_mark)
		s->rival_until = next_inspection_time(s);
	has_rival = has_newer || !instant_passed(s->rival_until, shipper_now(s)) ||
		    (!instant_passed(s->ousted_until, shipper_now(s)) && other.timeline != 0);
	if (has_rival)
		log_warnx("the continuous backup continues in %s, but a copy of this cluster's disks has "
			  "shipped into %s",
		    chain_history_name(found->history).text, chain_history_name(other).text);
	metric_set(s->env.metrics->backup_rival, has_rival);
}

/* A clock may also have jumped while the node was down, and an earlier run may have dated the newest files by it. */
static uint64_t find_sure_time_ms(const struct shipper *s, const struct target_inspection *found)
{
	const uint64_t leap_ms = 2 * shipper_base_age_ms(s);

	if (found->base.end.time_ms > found->previous_base.time_ms + leap_ms)
		return found->previous_base.time_ms;
	return found->point.time_ms > found->base.end.time_ms + leap_ms ? found->base.end.time_ms
									: found->point.time_ms;
}

static void adopt_inspection(struct shipper *s, const struct target_inspection *found)
{
	bool is_mixed, has_cut_base;

	if (!backup_history_equal(s->chain.history, found->history)) {
		s->chain = (struct target_inspection){ .newest_timeline = found->newest_timeline };
		s->promise = (struct backup_promise){ 0 };
		s->sizes.count = 0;
		s->beat_ms = 0;
		shipper_note(s, EVENT_GAPS_FORGOTTEN);
	}
	/* A copy that has just left for a timeline of its own may have shipped into this one before. */
	is_mixed = found->newest_timeline > MAX(s->chain.newest_timeline, found->history.timeline);
	if (!shipper_is_placed(s)) {
		log_info("this node now ships the continuous backup history=%s revision=%" PRIu64,
		    chain_history_name(found->history).text, found->point.revision);
		if (found->point.index != 0)
			steady_clock_doubt(&s->prune_clock, shipper_now(s), find_sure_time_ms(s, found));
	}
	report_lost_files(s, found);
	report_rival(s, found);
	report_fork(s, found);
	report_plain_files(s, found);
	has_cut_base = report_cut_base(s, found);
	s->chain = *found;
	s->inspected = s->search.began;
	s->verified = found->point.index;
	s->beats = MAX(s->beats, found->heartbeat.sequence);
	/* Another one may have been asked for meanwhile. */
	s->inspection_at = instant_least(s->inspection_at, next_inspection_time(s));
	s->prune_at = shipper_now(s);
	shipper_note(s, EVENT_PLACED);
	if (found->point.index == 0 || found->has_other_keys || is_mixed || found->is_forked ||
	    found->has_more_joints || has_cut_base || shipper_is_chain_too_long(s))
		shipper_note(s, EVENT_BASE_WANTED);
}

/* --- the search --- */

void shipper_begin_inspection(struct shipper *s)
{
	const uint32_t timeline = shipper_is_placed(s) ? s->chain.history.timeline : 0;

	s->inspection_at = INSTANT_NEVER;
	s->search = (struct search){ .began = shipper_now(s), .own = s->chain.history.timeline };
	if (!shipper_is_placed(s) && s->duty.timeline != 0) {
		s->search.own = s->duty.timeline;
		s->search.vouched = s->duty.vouched;
		s->search.promise = (struct backup_promise){ s->duty.promised_revision, s->duty.promised_ms,
			s->duty.retention_ms };
	}
	shipment_inspect(&s->deltas, (struct backup_history){ s->duty.cluster, timeline, "" });
}

/* No timeline on the target is this cluster's. It keeps its own number if that folder has vanished. */
static void adopt_empty_timeline(struct shipper *s)
{
	const struct search *x = &s->search;
	struct target_inspection empty = { .history = { s->duty.cluster, x->own, "" },
		.is_beside_encrypted = x->found.is_beside_encrypted,
		.newest_timeline = x->found.newest_timeline };

	if (empty.history.timeline == 0)
		empty.history.timeline = MAX(empty.newest_timeline, empty.newest_timeline + 1);
	if (x->refuted.timeline != 0 && x->own == 0)
		log_warnx("the continuous backup begins a new history: %s has entries that this cluster "
			  "lacks, so its disks were rolled back or copied",
		    chain_history_name(x->refuted).text);
	adopt_inspection(s, &empty);
}

static void note_refuted_timeline(struct shipper *s)
{
	struct search *x = &s->search;

	if (shipper_is_placed(s))
		s->ousted_until = next_inspection_time(s);
	if (x->refuted.timeline == 0)
		x->refuted = x->found.history;
	if (x->own == x->found.history.timeline)
		x->own = 0;
	if (backup_history_equal(s->chain.history, x->found.history))
		s->chain = (struct target_inspection){ 0 };
}

static void check_next_point(struct shipper *s)
{
	const struct search *x = &s->search;

	shipment_check(
	    &s->deltas, x->checked < x->found.joint_count ? x->found.joints[x->checked] : x->found.furthest);
}

bool shipper_take_check(struct shipper *s, enum err verdict)
{
	struct search *x = &s->search;
	const struct backup_history h = x->found.history;

	if (x->checked < x->found.joint_count) {
		x->found.is_forked |= verdict == ERR_CONFLICT;
		x->checked++;
		check_next_point(s);
		return false;
	}
	if (verdict == ERR_OK || (verdict == ERR_COMPACTED && shipper_is_placed(s))) {
		adopt_inspection(s, &x->found);
		return true;
	}
	if (verdict == ERR_CONFLICT)
		note_refuted_timeline(s);
	else if (h.timeline == x->found.newest_timeline || h.timeline == x->own)
		x->fallback = x->found;
	if (shipper_is_placed(s)) {
		shipper_note(s, EVENT_DISPLACED);
		return false;
	}
	if (x->found.older_timeline != 0) {
		shipment_inspect(
		    &s->deltas, (struct backup_history){ h.cluster, x->found.older_timeline, "" });
		return false;
	}
	/* A point that was first reported during the search is newer than the listing, or lost. Another look tells. */
	if (x->vouched == 0 && s->duty.vouched != 0 && s->duty.timeline != 0) {
		shipper_begin_inspection(s);
		return false;
	}
	if (x->fallback.history.timeline != 0 && (x->own == 0 || x->own == x->fallback.history.timeline))
		adopt_inspection(s, &x->fallback);
	else
		adopt_empty_timeline(s);
	return true;
}

bool shipper_take_inspection(struct shipper *s, const struct target_inspection *found)
{
	s->search.found = *found;
	s->search.checked = 0;
	if (found->furthest.index == 0)
		return shipper_take_check(s, ERR_COMPACTED);
	check_next_point(s);
	return false;
}
