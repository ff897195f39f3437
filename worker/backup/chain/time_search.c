#include "worker/backup/chain/time_search.h"

#include <inttypes.h>
#include <sys/param.h>

#include "worker/backup/chain/course.h"
#include "worker/backup/chain/gap.h"
#include "worker/backup/chain/time_judge.h"
#include "worker/kv/history/window.h"
#include "worker/raft/entry.h"

#define REQUEST_WEIGHT ((uint64_t)64 << 10)
#define NEAR_WEIGHT ((uint64_t)256 << 20)
#define SAMPLES_WEIGHT ((uint64_t)128 << 20)
#define STRIDE_LEAST 32
/* A delta is named at most the longest interval after its last write, unless the shipper's clock is fast. */
#define NAME_LEAD_MS (60000 + WINDOW_CLOCK_SLACK_MS)

struct objection {
	enum err error;
	struct buf why;
};

/* A *break* is a gap, or a delta that cannot be read. */
struct time_search {
	struct playback *playback;
	const struct chain_files *bases;
	struct course course;
	struct buf stamps; /* of one delta */
	struct time_judge judge;
	struct entry_stamp last; /* that was read */
	uint64_t lead_ms; /* of its delta's name */
	bool is_broken; /* nothing was read or taken since a break */
	struct objection last_break;
	/* These count until a later entry is taken: */
	struct objection refusal;
	uint64_t weight; /* that was read */
	bool ends_by_gap;
	/* If the judge has taken a base by its name: */
	const struct chain_file *base;
	uint64_t base_term; /* 0: unknown */
	bool is_base_confirmed;
};

static uint64_t revisions_of_leg(const struct leg *l)
{
	return l->kind == LEG_DELTA ? l->file->end.revision - MIN(l->file->end.revision, l->after.revision)
				    : 0;
}

/* Another delta may do, but the search ends if the target itself fails. */
static bool is_delta_unreadable(const struct playback *p, enum err e)
{
	return e == ERR_DAMAGED || e == ERR_NOT_FOUND || e == ERR_VERSION || p->lacks_key;
}

/* Later files may need a key of KMS that the reader lacks. */
static bool is_later_delta_denied(const struct time_search *s, const struct leg *l, enum err e)
{
	return e == ERR_PERMISSION && l->file->end.time_ms > s->judge.time_ms;
}

static enum err scan_leg(struct time_search *s, const struct leg *l, struct time_judge *j)
{
	enum err e;

	buf_clear(&s->stamps);
	if ((e = playback_scan(s->playback, l->file, l->after, &s->stamps)) == ERR_OK && s->stamps.size > 0)
		time_judge_hear(j, (const struct entry_stamp *)s->stamps.data,
		    s->stamps.size / sizeof(s->last), revisions_of_leg(l));
	return e;
}

/* --- backwards, to where the reading begins --- */

/* A name is never earlier than the last write of its file, unless the shipper was restarted in between. */
static bool is_named_well_before(const struct chain_file *f, uint64_t time_ms)
{
	return f->end.time_ms + WINDOW_CLOCK_SLACK_MS <= time_ms;
}

/* Lists the legs to try, newest first. */
static void choose_probes(const struct course *c, uint64_t time_ms, struct buf *probes)
{
	uint64_t weight = 0, stride, count = 0;

	for (size_t i = 0; i < c->count; i++)
		if (revisions_of_leg(&c->legs[i]) > 0)
			weight += c->legs[i].file->size + REQUEST_WEIGHT;
	stride = MAX(STRIDE_LEAST, weight / SAMPLES_WEIGHT);
	for (size_t i = c->count; i-- > 0;)
		if (revisions_of_leg(&c->legs[i]) > 0 &&
		    (count++ % stride == 0 || is_named_well_before(c->legs[i].file, time_ms)))
			buf_append(probes, bytes_of(&i, sizeof(i)));
}

/* Sets *start to the leg after which no earlier one matters. 0: there is none. */
static enum err find_starting_leg(struct time_search *s, size_t *start)
{
	const uint64_t time_ms = s->playback->goal.time_ms;
	const struct leg *legs = s->course.legs;
	struct buf list = { 0 };
	const size_t *probes;
	size_t count;
	enum err e = ERR_OK;

	choose_probes(&s->course, time_ms, &list);
	probes = (const size_t *)list.data;
	count = list.size / sizeof(*probes);
	*start = 0;
	for (size_t i = 0, ahead = 0; e == ERR_OK && *start == 0 && i < count; i++) {
		const struct leg *l = &legs[probes[i]];
		struct time_judge j = time_judge_midway(time_ms);

		/* The first early name usually ends the search, so nothing behind it is fetched. */
		for (ahead = MAX(ahead, i); ahead < MIN(count, i + TARGET_AHEAD) &&
					    !is_named_well_before(legs[probes[ahead]].file, time_ms);
		    ahead++)
			playback_announce(s->playback, legs[probes[ahead]].file);
		e = scan_leg(s, l, &j);
		if (e == ERR_OK ? j.taken.index != 0 : is_named_well_before(l->file, time_ms))
			*start = probes[i];
		if (is_delta_unreadable(s->playback, e) || is_later_delta_denied(s, l, e))
			e = ERR_OK;
	}
	buf_free(&list);
	return e;
}

/* Most searches need no names before the last two bases that are dated early. */
static enum err lay_out_search(struct time_search *s, size_t *start)
{
	const struct inventory *v = &s->playback->inventory;
	size_t first = s->bases->count - 1;
	enum err e;

	while (first > 0 && !is_named_well_before(&s->bases->list[first], s->playback->goal.time_ms))
		first--;
	for (first -= first > 0;; first = 0) {
		if ((e = course_make(v, s->bases, first, &s->course)) != ERR_OK ||
		    (e = find_starting_leg(s, start)) != ERR_OK || *start != 0 || first == 0)
			return e;
		course_free(&s->course);
	}
}

/* --- forwards --- */

static void raise_objection(struct objection *o, enum err e, const char *why)
{
	buf_clear(&o->why);
	buf_append_text(&o->why, why);
	o->error = e;
}

static void refuse_for_last_break(struct time_search *s)
{
	if (s->refusal.error == ERR_OK)
		raise_objection(&s->refusal, s->last_break.error, buf_text(&s->last_break.why));
}

static void note_taken_entry(struct time_search *s, const struct chain_file *base)
{
	s->refusal.error = ERR_OK;
	s->weight = s->base_term = s->lead_ms = 0;
	s->ends_by_gap = s->is_base_confirmed = s->is_broken = false;
	s->base = base;
}

/* Log time runs on while the clock jumps. True: by the clock of the entry that was taken, the last one is not yet late. */
static bool has_clock_jumped_past_goal(const struct time_search *s)
{
	const struct entry_stamp taken = s->judge.taken, last = s->last;

	return taken.term == last.term && taken.wall_ms + (last.log_ms - taken.log_ms) <= s->judge.time_ms &&
	       taken.wall_ms + (last.log_ms - taken.log_ms) + WINDOW_CLOCK_SLACK_MS < last.wall_ms;
}

/* True: the clock was set back within the break before this entry, and so far that the break may have early writes. */
static bool was_clock_set_back_in_break(const struct time_search *s, struct entry_stamp next)
{
	const uint64_t start_ms = next.wall_ms - MIN(next.wall_ms, next.log_ms - s->last.log_ms);

	return start_ms <= s->judge.time_ms && start_ms + WINDOW_CLOCK_SLACK_MS < s->last.wall_ms;
}

/* The target's `why` explains the break. It is harmless if the time has passed before it. */
static void pass_break(struct time_search *s, enum err e, bool may_be_early)
{
	raise_objection(&s->last_break, e, buf_text(&s->playback->inventory.target->why));
	s->is_broken = true;
	if (may_be_early ||
	    (s->judge.taken.index != 0 && (s->judge.first_late == 0 || has_clock_jumped_past_goal(s))))
		refuse_for_last_break(s);
}

static void pass_gap(struct time_search *s, struct backup_point after, enum err e)
{
	/* No write may follow, but the last file was shipped after the time, by a clock that was not fast. */
	if (s->judge.taken.index != 0 && s->judge.first_late == 0 && after.time_ms >= s->judge.time_ms &&
	    s->lead_ms <= NAME_LEAD_MS) {
		s->judge.first_late = after.index + 1;
		s->ends_by_gap = true;
	}
	pass_break(s, e, false);
}

static enum err explain_gap_leg(const struct time_search *s, const struct leg *l)
{
	struct chain c = { .end = l->after };

	if (l->file != NULL)
		c.stray = *l->file;
	return restore_explain_gap(&s->playback->inventory, &c, restore_next_base(s->bases, l->after.index));
}

/* A base has no time but that of its name. So this counts only where no deltas lead to it. */
static void pass_base(struct time_search *s, const struct chain_file *base)
{
	if (!s->is_broken || base->end.time_ms > s->judge.time_ms)
		return;
	if (s->judge.first_late != 0) {
		refuse_for_last_break(s);
		return;
	}
	time_judge_take(&s->judge, (struct entry_stamp){ .index = base->end.index });
	note_taken_entry(s, base);
}

/* Within a term, tags differ as log times do. So each write tells when the base's last entry was made, by that write's clock. */
static void check_date_of_base(struct time_search *s, const struct entry_stamp *stamp)
{
	const uint32_t since_ms = entry_tag(stamp->term, stamp->log_ms) - s->base->end.tag;

	/* No term begins with a write. */
	if (stamp->index == s->base->end.index + 1)
		s->base_term = stamp->term;
	s->is_base_confirmed |= stamp->term == s->base_term &&
				stamp->wall_ms <= s->judge.time_ms + since_ms + WINDOW_CLOCK_SLACK_MS;
}

static enum err pass_delta(struct time_search *s, const struct leg *l)
{
	struct playback *p = s->playback;
	const uint64_t taken = s->judge.taken.index;
	const enum err e = scan_leg(s, l, &s->judge);
	const struct entry_stamp *stamps = (const struct entry_stamp *)s->stamps.data;
	const size_t count = s->stamps.size / sizeof(*stamps);

	s->weight += l->file->size + REQUEST_WEIGHT;
	if (is_delta_unreadable(p, e) || (s->judge.first_late != 0 && is_later_delta_denied(s, l, e))) {
		if (l->after.time_ms != 0)
			buf_printf(&p->inventory.target->why, "; the last good point is %s",
			    chain_describe_point(l->after).text);
		pass_break(s, e,
		    l->file->end.time_ms <= s->judge.time_ms || (p->lacks_key && s->judge.first_late == 0));
		return ERR_OK;
	}
	if (e != ERR_OK || count == 0)
		return e;
	if (s->is_broken && was_clock_set_back_in_break(s, stamps[0]))
		refuse_for_last_break(s);
	if (s->judge.taken.index != taken)
		note_taken_entry(s, NULL);
	for (size_t i = 0; s->base != NULL && i < count; i++)
		check_date_of_base(s, &stamps[i]);
	s->is_broken = false;
	s->last = stamps[count - 1];
	s->lead_ms = l->file->end.time_ms - MIN(l->file->end.time_ms, s->last.wall_ms);
	return ERR_OK;
}

/* A delta without a revision matters only if the time may end in it. */
static bool is_leg_worth_reading(const struct time_search *s, const struct leg *l)
{
	return revisions_of_leg(l) > 0 || (l->kind == LEG_DELTA && s->judge.first_late == 0 &&
					      (s->is_broken || l->file->end.time_ms > s->judge.time_ms));
}

static bool has_read_far_enough(const struct time_search *s)
{
	return s->weight > NEAR_WEIGHT && (s->judge.first_late != 0 || s->refusal.error != ERR_OK);
}

static enum err pass_legs(struct time_search *s, size_t start, const struct heartbeat *h)
{
	struct leg *const end = s->course.legs + s->course.count;
	size_t announced = 0;
	enum err e = ERR_OK;

	for (struct leg *l = s->course.legs + start, *ahead = l; e == ERR_OK && l < end; l++) {
		if (has_read_far_enough(s))
			return ERR_OK;
		for (; ahead < end && announced < TARGET_AHEAD && ahead - l < TARGET_AHEAD * TARGET_AHEAD;
		    ahead++) {
			if ((ahead->is_announced = is_leg_worth_reading(s, ahead)))
				playback_announce(s->playback, ahead->file);
			announced += ahead->is_announced;
		}
		announced -= l->is_announced;
		if (l->kind == LEG_BASE)
			pass_base(s, l->file);
		else if (l->kind == LEG_GAP)
			pass_gap(s, l->after, explain_gap_leg(s, l));
		else if (is_leg_worth_reading(s, l))
			e = pass_delta(s, l);
	}
	if (e == ERR_OK && gap_check_heartbeat(&s->playback->inventory, h, s->course.end) != ERR_OK)
		pass_gap(s, s->course.end, ERR_NOT_FOUND);
	return e;
}

/* The delta that follows a base may begin before it. */
static bool has_base_late_entry(const struct time_judge *j)
{
	return j->first_late != 0 && j->first_late <= j->taken.index;
}

static enum err conclude_time_search(struct time_search *s, struct time_finding *out)
{
	const struct inventory *v = &s->playback->inventory;
	const struct time_judge *j = &s->judge;

	if (s->refusal.error != ERR_OK)
		return target_fail(v->target, s->refusal.error, "%s", buf_text(&s->refusal.why));
	if (j->has_doubt)
		return target_fail(v->target, ERR_NOT_FOUND,
		    "the leader's clock was set back across that time, so the time is ambiguous; specify "
		    "another time, or a revision");
	if (j->taken.index == 0)
		return gap_explain_beginning(v, s->bases);
	if ((s->base_term != 0 && !s->is_base_confirmed) || has_base_late_entry(j))
		return target_fail(v->target, ERR_NOT_FOUND,
		    "a clock was wrong: the full backup at %s is later than that time, according to the "
		    "writes around it; specify a revision",
		    chain_describe_point(s->base->end).text);
	*out = (struct time_finding){ j->first_late != 0 ? j->first_late - 1 : s->course.end.index,
		j->first_late == 0 ? TIME_ENDS_BY_TARGET
		: s->ends_by_gap   ? TIME_ENDS_BY_GAP
				   : TIME_ENDS_BY_WRITE,
		s->course.end };
	return ERR_OK;
}

enum err time_search_run(
    struct playback *p, const struct chain_files *bases, const struct heartbeat *h, struct time_finding *out)
{
	struct time_search s = {
		.playback = p, .bases = bases, .judge.time_ms = p->goal.time_ms, .is_broken = true
	};
	size_t start;
	enum err e = lay_out_search(&s, &start);

	if (e == ERR_OK && (e = pass_legs(&s, start, h)) == ERR_OK)
		e = conclude_time_search(&s, out);
	course_free(&s.course);
	buf_free(&s.stamps);
	buf_free(&s.last_break.why);
	buf_free(&s.refusal.why);
	return e;
}
