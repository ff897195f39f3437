#include <inttypes.h>
#include <sys/param.h>

#include "common/crc.h"
#include "tests/common/mem_table.h"
#include "tests/sim/universe.h"
#include "worker/backup/chain/restore_plan.h"
#include "worker/backup/chain/verification.h"
#include "worker/kv/record.h"

/*
 * The law of a disaster (disaster.h) for those who read the target. `revert --from` takes its keys from the table of a restore.
 *
 *	a restore gives keys and values that the cluster had, at the revision that was asked for
 *	a restore to a time ends with a write that is stamped with that time or an earlier one, and no later write is
 *	a restore to the newest point reaches each entry of which a name or the heartbeat tells, or it warns
 *	a restore succeeds if whole files lead to its goal
 *	a verification shows only spans that can be restored, and has a problem just if a base is bad or such an entry is out of reach
 *
 * Nobody can know of files that have vanished if no later name and no heartbeat tells of them. Nor can anybody know the stamp of a write
 * that is in no whole delta. So a restore to a time may miss such a write, but only if it warns of that, or if some clock had shown that
 * time before the write was committed.
 * A verification cannot know whether deltas will still come for a gap before a base of the last two minutes.
 */

/* After a step back of up to this much, time stands still (docs/decisions/0056). */
#define STANDSTILL_MS 5000
#define FAST_NAME_MS 600000

void disaster_check_state(
    struct universe *u, const struct era *era, struct table *t, uint64_t index, const char *whose)
{
	const struct fact *f = era_at_index(era, index);
	struct buf row = { 0 };

	if (f == NULL)
		universe_fail(
		    u, "%s has a state at %" PRIu64 ", which its cluster has never reached", whose, index);
	for (size_t k = 0; k < CHRONICLE_KEYS; k++) {
		struct record r = { 0 };

		buf_clear(&row);
		if (table_get(t, TABLE_KEYS, chronicle_key(k), &row) == ERR_OK)
			record_get(buf_bytes(&row), &r);
		if (r.modify != f->modified[k] || (r.modify != 0 && crc32c(0, r.value) != f->checksums[k]))
			universe_fail(
			    u, "%s has other keys at %" PRIu64 " than its cluster had", whose, index);
	}
	buf_free(&row);
}

/* ---- restores ---- */

static bool may_stand_still(const struct era *era, const struct fact *write, uint64_t time_ms)
{
	for (const struct fact *f = era->facts; f < write; f++)
		if (f->wall_ms > time_ms && f->wall_ms <= write->wall_ms + STANDSTILL_MS)
			return true;
	return false;
}

static void check_time(
    struct universe *u, const struct held_history *h, const struct playback *p, uint64_t revision)
{
	const bool warns = playback_caveat(p) != NULL && strstr(playback_caveat(p), "are missing") != NULL;
	const struct chronicle *c = &u->disaster.chronicle;
	const uint64_t time_ms = p->goal.time_ms;
	const struct fact *made = era_at_revision(h->era, revision);
	bool is_early = made->wall_ms <= time_ms, was_passed = false, is_named_late = false;

	for (const struct fact *f = made + 1; f <= era_last(h->era); f++) {
		if (f->wall_ms == 0 || f->wall_ms > time_ms)
			continue;
		is_early |= f->revision == revision;
		if (f->revision == f[-1].revision || may_stand_still(h->era, f, time_ms))
			continue;
		if ((f->clocks_ms < time_ms && !warns) || chronicle_shows_entry(c, h, f->index))
			universe_fail(u,
			    "a restore to the time %" PRIu64 " ends at revision %" PRIu64
			    ", but revision %" PRIu64 " is of %" PRIu64,
			    time_ms, revision, f->revision, f->wall_ms);
		u->deeds.cases[CASE_TIME_UNKNOWABLE]++;
		break;
	}
	if (!is_early)
		universe_fail(u,
		    "a restore to the time %" PRIu64 " has revision %" PRIu64 ", which is of %" PRIu64,
		    time_ms, revision, made->wall_ms);
	for (const struct fact *f = h->era->facts; f < made; f++)
		was_passed |= f->wall_ms > time_ms;
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		is_named_late |= f->file.end.index - made->index < f->file.entries &&
				 backup_history_equal(f->history, h->history) &&
				 f->file.end.time_ms > time_ms + FAST_NAME_MS;
	u->deeds.cases[CASE_RESTORED_TIME]++;
	u->deeds.cases[CASE_RESTORED_FAST_NAME] += is_named_late;
	u->deeds.cases[CASE_RESTORED_JUMPED_TIME] += was_passed;
	u->deeds.cases[CASE_RESTORED_IDLE_TIME] += made->revision == era_last(h->era)->revision;
}

static bool has_all_told(const struct held_history *h, uint64_t revision)
{
	const struct fact *told = era_at_index(h->era, h->told);

	return told != NULL && told->revision <= revision;
}

static void check_goal(
    struct universe *u, const struct held_history *h, const struct playback *p, uint64_t revision)
{
	if (p->goal.revision != 0 && revision != p->goal.revision)
		universe_fail(
		    u, "a restore to revision %" PRIu64 " ends at %" PRIu64, p->goal.revision, revision);
	if (p->goal.revision != 0)
		u->deeds.cases[CASE_RESTORED_REVISION]++;
	else if (p->goal.time_ms != 0)
		check_time(u, h, p, revision);
	else if (playback_caveat(p) == NULL && !has_all_told(h, revision))
		universe_fail(u,
		    "a restore ends at revision %" PRIu64
		    " without a warning, but the target tells of index %" PRIu64,
		    revision, h->told);
	else if (playback_caveat(p) != NULL && h->is_flawless && !u->disaster.has_harmed_files)
		universe_fail(u, "a restore warns without a cause: %s", playback_caveat(p));
	else
		u->deeds.cases[CASE_RESTORED_NEWEST]++;
}

/* A time is demanded only of a flawless history that was dated by right clocks, between its first base and its last sign of life. */
static bool is_within_reach(const struct universe *u, const struct held_history *h, struct backup_goal goal)
{
	const struct chronicle *c = &u->disaster.chronicle;
	const struct fact *f = era_at_revision(h->era, goal.revision);
	uint64_t last_ms = h->heartbeat_ms;

	if (goal.revision != 0)
		return f != NULL && chronicle_can_restore(c, h, f->index);
	if (goal.time_ms == 0)
		return h->last != 0 && h->last == h->told;
	if (!h->is_flawless || u->disaster.has_jumped)
		return false;
	for (f = era_at_index(h->era, h->first) + 1; f <= era_at_index(h->era, h->last); f++)
		last_ms = MAX(last_ms, f->wall_ms);
	return goal.time_ms >= h->first_ms && goal.time_ms < last_ms;
}

/* Returns whether it has succeeded. */
static bool restore_history(struct universe *u, const struct held_history *h, struct backup_goal goal)
{
	struct playback p = { .inventory = { .target = u->disaster.target, .history = h->history },
		.goal = goal,
		.now_ms = disaster_true_ms(u, u->now) };
	struct restore_plan plan = { 0 };
	struct table *t = NULL;
	struct kv_meta meta;
	enum err e;

	story_tell(u, NOBODY, "%s is restored to revision %" PRIu64 ", time %" PRIu64,
	    chain_history_name(h->history).text, goal.revision, goal.time_ms);
	u->story.speaker = NOBODY;
	if ((e = restore_plan_make(&plan, &p)) == ERR_OK)
		do {
			mem_table_free(t);
			t = mem_table_new();
		} while ((e = restore_plan_run(&plan, &p, t, &meta)) != ERR_OK &&
			 restore_plan_fall_back(&plan, &p));
	u->deeds.reads++;
	if (e == ERR_OK) {
		disaster_check_state(u, h->era, t, meta.applied_index, "a restore");
		check_goal(u, h, &p, era_at_index(h->era, meta.applied_index)->revision);
	} else if (is_within_reach(u, h, goal)) {
		universe_fail(u, "a restore refuses without a cause: %s", buf_text(&p.inventory.target->why));
	}
	u->deeds.cases[CASE_RESTORE_REFUSED] += e != ERR_OK;
	mem_table_free(t);
	restore_plan_free(&plan);
	return e == ERR_OK;
}

/* Returns a write that was made soon after a clock had been ahead, or NULL. */
static const struct fact *draw_outrun_write(struct universe *u, const struct era *era)
{
	const struct fact *drawn = NULL;
	uint64_t count = 0, since_jump = 0;

	for (const struct fact *f = era->facts + 1; f <= era_last(era); f++) {
		since_jump = f->clocks_ms > f[-1].clocks_ms && f->clocks_ms > disaster_true_ms(u, f->at)
				 ? 0
				 : since_jump + 1;
		if (f->wall_ms != 0 && f->clocks_ms > f->wall_ms + STANDSTILL_MS && since_jump < 10 &&
		    random_below(&u->disaster.dice, ++count) == 0)
			drawn = f;
	}
	return drawn;
}

static struct backup_goal draw_disaster_goal(struct universe *u, const struct era *era)
{
	struct random *dice = &u->disaster.dice;
	const struct fact *f = &era->facts[era->count - dice_skewed(dice, 1, era->count)];

	switch (random_below(dice, 6)) {
	case 0:
		return (struct backup_goal){ 0 };
	case 1:
		return (struct backup_goal){ .revision = f->revision };
	case 2:
		return (struct backup_goal){ .time_ms =
						 f->wall_ms != 0 ? f->wall_ms - random_below(dice, 2) : 0 };
	case 3:
		return (struct backup_goal){ .time_ms = disaster_true_ms(u, f->at) };
	default:
		return (struct backup_goal){ .time_ms = disaster_true_ms(u, u->now) -
							dice_skewed(dice, 200, 40000) };
	}
}

/* ---- verifications ---- */

struct verdict {
	struct universe *universe;
	const struct held_history *held;
	struct table *table;
	struct buf problems;
};

static struct table *lend_table(void *arg, uint64_t first_index, uint64_t last_index)
{
	struct verdict *v = arg;

	(void)first_index;
	(void)last_index;
	mem_table_free(v->table);
	return v->table = mem_table_new();
}

static void note_problem(struct playback *p, const char *text)
{
	buf_printf(&((struct verdict *)p->arg)->problems, "%s. ", text);
}

static void check_span_of(void *arg, const struct chain_span *span)
{
	const struct verdict *v = arg;

	for (uint64_t index = span->from.index; index <= span->to.index; index++)
		if (!chronicle_can_restore(&v->universe->disaster.chronicle, v->held, index))
			universe_fail(v->universe,
			    "a verification shows a span with index %" PRIu64 ", which cannot be restored",
			    index);
}

static void check_content_verdict(struct universe *u, const struct held_history *h)
{
	const struct chronicle *c = &u->disaster.chronicle;
	uint64_t newest_base = 0, base_before = 0;

	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++) {
		if (!known_file_is_base(f) || !known_file_is_there(f) ||
		    !backup_history_equal(f->history, h->history))
			continue;
		if (f->fate != FATE_WHOLE)
			universe_fail(u, "a verification is content with %s, which is cut", f->name.text);
		base_before = MAX(base_before, MIN(newest_base, f->file.end.index));
		newest_base = MAX(newest_base, f->file.end.index);
	}
	for (uint64_t index = h->first; index <= h->told; index++)
		if (!chronicle_can_restore(c, h, index) &&
		    (index <= base_before || index >= newest_base || chronicle_has_entry(c, h, index)))
			universe_fail(u,
			    "a verification is content, although index %" PRIu64 " cannot be restored",
			    index);
}

static struct playback playback_for_verdict(
    struct universe *u, const struct held_history *h, struct verdict *verdict)
{
	return (struct playback){ .inventory = { .target = u->disaster.target, .history = h->history },
		.on_remark = note_problem,
		.arg = verdict,
		.now_ms = disaster_true_ms(u, u->now) };
}

static void ignore_span(void *arg, const struct chain_span *span)
{
	(void)arg;
	(void)span;
}

/* As backup --check does it, by names and sizes. */
static void check_history_by_list(struct universe *u, const struct held_history *h)
{
	struct verdict verdict = { .universe = u, .held = h };
	struct playback p = playback_for_verdict(u, h, &verdict);

	verification_run(&(struct verification){ .playback = &p, .on_span = ignore_span });
	if (strstr(buf_text(&verdict.problems), " was truncated") != NULL && !h->has_bad_file)
		universe_fail(u, "a check finds a cut file without a cause: %s", buf_text(&verdict.problems));
	u->deeds.cases[CASE_CUT_FOUND_BY_SIZE] +=
	    strstr(buf_text(&verdict.problems), " of its ") != NULL ||
	    strstr(buf_text(&verdict.problems), " are missing ") != NULL;
	buf_free(&verdict.problems);
}

static void verify_history(struct universe *u, const struct held_history *h)
{
	struct verdict verdict = { .universe = u, .held = h };
	struct playback p = playback_for_verdict(u, h, &verdict);
	struct verification v = {
		.playback = &p, .new_table = lend_table, .on_span = check_span_of, .arg = &verdict
	};

	story_tell(u, NOBODY, "%s is verified", chain_history_name(h->history).text);
	u->story.speaker = NOBODY;
	if (verification_run(&v) != ERR_OK)
		note_problem(&p, buf_text(&p.inventory.target->why));
	if (verdict.problems.size == 0)
		check_content_verdict(u, h);
	else if (h->is_flawless)
		universe_fail(
		    u, "a verification has a problem without a cause: %s", buf_text(&verdict.problems));
	u->deeds.cases[verdict.problems.size == 0 ? CASE_VERIFIED : CASE_VERIFIED_PROBLEM]++;
	mem_table_free(verdict.table);
	buf_free(&verdict.problems);
}

/* ---- all of them ---- */

void disaster_read_target(struct universe *u)
{
	const struct backup_history history = disaster_any_history(u);
	const struct fact *outrun;
	struct held_history h;

	if (history.timeline == 0)
		return;
	h = chronicle_held(&u->disaster.chronicle, history);
	check_history_by_list(u, &h);
	if (dice_chance(&u->disaster.dice, 200000))
		verify_history(u, &h);
	else
		restore_history(u, &h, draw_disaster_goal(u, h.era));
	if ((outrun = draw_outrun_write(u, h.era)) != NULL)
		restore_history(u, &h, (struct backup_goal){ .time_ms = outrun->wall_ms });
}

static bool has_cut_file(const struct chronicle *c, struct backup_history history)
{
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (f->fate == FATE_CUT && !f->is_heartbeat && backup_history_equal(f->history, history))
			return true;
	return false;
}

/* The nodes read no file, so they mend only the newest base if it is cut but not empty. */
bool disaster_read_calm_target(struct universe *u)
{
	const struct chronicle *c = &u->disaster.chronicle;
	const struct held_history h = chronicle_held(c, disaster_newest_history(u));
	const struct fact *last = era_last(&c->eras[c->era]);

	if (has_cut_file(c, h.history))
		return false;
	if (h.era != &c->eras[c->era] || h.last == 0 ||
	    era_at_index(h.era, h.last)->revision != last->revision)
		universe_fail(u,
		    "the target ends at index %" PRIu64
		    " after everything was healed, and the cluster at %" PRIu64,
		    h.last, last->index);
	if (!restore_history(u, &h, (struct backup_goal){ 0 }))
		universe_fail(
		    u, "a restore fails after everything was healed: %s", buf_text(&u->disaster.target->why));
	u->deeds.cases[CASE_TARGET_MENDED] += u->disaster.has_harmed_files;
	return true;
}
