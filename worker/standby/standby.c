#include "worker/standby/standby.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/ipc/promotion.h"
#include "common/report/log.h"
#include "common/report/log_limit.h"
#include "worker/standby/catch_up.h"

#define SHOW_MS 500
#define ASKED_ROUND_MS 250 /* while a promotion waits */
#define FAILED_ROUND_MS_MAX 30000
/* Beyond the interval. It is more than another node of the primary needs to step in. */
#define QUIET_MS 4000
#define FORCE_ADVICE "; --force promotes it all the same"

/* The lane's, while the round is under way. */
struct standby_round {
	struct job job;
	enum standby_stage stage; /* at its beginning */
	struct instant began;
	enum err result;
	struct buf text;
};

struct standby {
	struct standby_env env;
	struct standby_options o;
	struct lane *lane;
	struct catch_up catch_up; /* the lane's, likewise */
	struct standby_round round;

	enum standby_stage stage;
	struct instant round_at; /* when the next one is due; INSTANT_NEVER: one is under way */
	struct instant asked_at;
	bool is_round_stale; /* it began before the present stage */

	/* As of the last round: */
	struct backup_history history;
	struct backup_point point;
	struct instant current_at;
	unsigned failures; /* in a row */
	struct buf why; /* of the last one */
	struct log_limit failure_lines;
};

static struct instant standby_now(const struct standby *s)
{
	return s->env.clock(s->env.arg);
}

static bool is_round_under_way(const struct standby *s)
{
	return s->round_at.ns == INSTANT_NEVER.ns;
}

/* --- stages --- */

static bool may_enter_standby_stage(enum standby_stage from, enum standby_stage to)
{
	switch (to) {
	case STANDBY_FOLLOWING:
		return from != STANDBY_PROMOTED;
	case STANDBY_ASKED:
	case STANDBY_FORCED:
		return from < STANDBY_CONVERTING;
	case STANDBY_WATCHING:
		return from == STANDBY_ASKED;
	case STANDBY_CONFIRMING:
		return from == STANDBY_WATCHING;
	case STANDBY_CONVERTING:
		return from == STANDBY_CONFIRMING || from == STANDBY_FORCED;
	case STANDBY_PROMOTED:
		return from == STANDBY_CONVERTING;
	}
	return false;
}

static void check_standby(const struct standby *s)
{
	const bool is_past_first_look = s->stage == STANDBY_WATCHING || s->stage == STANDBY_CONFIRMING;
	const bool is_busy = is_round_under_way(s);

	assert(!is_past_first_look || (s->point.index != 0 && s->failures == 0));
	assert(s->stage < STANDBY_CONVERTING || s->point.index != 0);
	assert(!is_busy || s->is_round_stale || s->round.stage == s->stage);
	assert(!is_busy || (s->round.stage == STANDBY_CONVERTING) == (s->stage == STANDBY_CONVERTING));
	assert(!is_busy || s->stage != STANDBY_PROMOTED);
	assert(s->env.inventory.target->is_hurried == (s->stage == STANDBY_FORCED));
}

/* The only writer of the stage. */
static void enter_standby_stage(struct standby *s, enum standby_stage stage)
{
	assert(may_enter_standby_stage(s->stage, stage));
	s->stage = stage;
	s->is_round_stale = true;
	s->env.inventory.target->is_hurried = stage == STANDBY_FORCED;
	if (!is_round_under_way(s))
		s->round_at = standby_now(s);
	check_standby(s);
}

/* --- what it says --- */

struct standby_status standby_status(const struct standby *s)
{
	return (struct standby_status){ s->stage, s->history, s->point,
		instant_between(s->current_at, standby_now(s)), s->failures > 0 };
}

static void show_standby(const struct standby *s)
{
	const struct standby_status now = standby_status(s);
	struct buf text = { 0 };

	if (now.point.index == 0)
		buf_append_text(&text, STANDBY_TEXT ", and has no state yet");
	else
		buf_printf(&text, STANDBY_TEXT " at %s, %.1f s behind its target",
		    chain_describe_point(now.point).text, (double)now.lag.ns / 1e9);
	if (now.is_stuck)
		buf_append_text(&text, STANDBY_FAILURE_TEXT);
	metric_set(s->env.metrics->standby, 1);
	metric_set(s->env.metrics->standby_lag_seconds, (uint64_t)now.lag.ns);
	metric_set(s->env.metrics->standby_revision, now.point.revision);
	s->env.show(s->env.arg, buf_text(&text));
	buf_free(&text);
}

__attribute__((format(printf, 3, 4))) static void end_promotion(
    struct standby *s, int status, const char *format, ...)
{
	char text[PROMOTION_REPLY_BYTES_MAX];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	enter_standby_stage(s, status == EX_OK ? STANDBY_PROMOTED : STANDBY_FOLLOWING);
	s->env.reply(s->env.arg, status, text);
}

/* --- a promotion --- */

/* A standby cannot stop the primary. All that it can know is that nothing has arrived for a while. */
static void judge_promotion(struct standby *s, bool has_advanced)
{
	const struct instant quiet_at =
	    instant_add(instant_add(s->asked_at, s->o.interval), span_ms(QUIET_MS));
	const struct chain_text point = chain_describe_point(s->point);

	if (s->is_round_stale && s->failures == 0)
		return;
	if (s->point.index == 0)
		end_promotion(s, EX_TEMPFAIL, "it has no state: %s", buf_text(&s->why));
	else if (s->stage == STANDBY_FORCED)
		enter_standby_stage(s, STANDBY_CONVERTING);
	else if (s->failures > 0)
		end_promotion(s, EX_TEMPFAIL, "it is at %s, and cannot catch up: %s" FORCE_ADVICE, point.text,
		    buf_text(&s->why));
	else if (s->stage == STANDBY_ASKED)
		enter_standby_stage(s, STANDBY_WATCHING);
	else if (has_advanced)
		end_promotion(s, EX_TEMPFAIL, "the primary still ships, last %s: stop it first" FORCE_ADVICE,
		    point.text);
	else if (s->stage == STANDBY_CONFIRMING)
		enter_standby_stage(s, STANDBY_CONVERTING);
	else if (instant_passed(quiet_at, standby_now(s)))
		enter_standby_stage(s, STANDBY_CONFIRMING);
}

static void conclude_promotion(struct standby *s)
{
	if (s->round.result != ERR_OK)
		end_promotion(s, EX_CONFIG, "new revisions follow from the clock, and that is wrong: set it");
	else
		end_promotion(s, EX_OK, "promoted at %s: %s%s%s", chain_describe_point(s->point).text,
		    buf_text(&s->round.text), s->failures > 0 ? "; later writes may be lost: " : "",
		    s->failures > 0 ? buf_text(&s->why) : "");
}

/* --- rounds --- */

static void run_standby_round(void *arg, struct jobs *jobs)
{
	struct standby *s = arg;
	struct standby_round *r = &s->round;

	(void)jobs;
	if (r->stage == STANDBY_CONVERTING)
		r->result = s->env.convert(s->env.arg, &s->catch_up.state, &r->text) ? ERR_OK : ERR_CONFLICT;
	else
		r->result = catch_up_run(&s->catch_up, r->stage != STANDBY_FOLLOWING);
}

static void begin_standby_round(struct standby *s)
{
	s->catch_up.playback.identities = s->o.identities;
	s->round.stage = s->stage;
	s->round.began = standby_now(s);
	buf_clear(&s->round.text);
	s->round_at = INSTANT_NEVER;
	s->is_round_stale = false;
	lane_submit(s->lane, &s->round.job);
}

/* After a bad file the state may lie beyond the last good point. */
static void note_standby_point(struct standby *s)
{
	const struct kv *kv = s->catch_up.state.kv;

	s->history = s->catch_up.playback.inventory.history;
	s->point = kv != NULL ? s->catch_up.playback.reached : (struct backup_point){ 0 };
	s->point.revision = kv != NULL ? kv_meta(kv)->revision : 0;
}

static void note_standby_result(struct standby *s)
{
	const bool has_failed = s->round.result != ERR_OK;

	buf_clear(&s->why);
	if (has_failed)
		buf_append(&s->why, buf_bytes(&s->env.inventory.target->why));
	if (!has_failed && s->failures > 0)
		log_info("the standby follows its target again");
	if (!has_failed)
		s->current_at = s->round.began;
	else if (log_limit_allows(&s->failure_lines, standby_now(s), LOG_LIMIT_REFUSALS))
		log_warnx("the standby cannot follow its target reason=\"%s\"", buf_text(&s->why));
	s->failures = has_failed ? s->failures + 1 : 0;
}

static struct instant time_next_round(const struct standby *s)
{
	const int64_t interval_ms = span_to_ms(s->o.interval);

	if (s->stage == STANDBY_FOLLOWING && s->failures > 0)
		return instant_add(
		    standby_now(s), span_ms(MIN(s->failures * interval_ms, FAILED_ROUND_MS_MAX)));
	if (s->stage == STANDBY_FOLLOWING)
		return instant_add(s->round.began, s->o.interval);
	return instant_add(s->round.began, span_ms(s->is_round_stale ? 0 : ASKED_ROUND_MS));
}

static void on_standby_round_done(void *arg, struct job *job)
{
	struct standby *s = arg;
	const uint64_t before = s->point.index;

	(void)job;
	if (s->stage != STANDBY_CONVERTING) {
		note_standby_point(s);
		note_standby_result(s);
	}
	s->round_at = time_next_round(s);
	if (s->stage == STANDBY_CONVERTING)
		conclude_promotion(s);
	else if (s->stage != STANDBY_FOLLOWING)
		judge_promotion(s, s->point.index != before);
	standby_tick(s);
}

/* --- calls --- */

void standby_tick(struct standby *s)
{
	const struct instant now = standby_now(s);

	if (s->stage == STANDBY_PROMOTED)
		return;
	if (instant_passed(s->round_at, now))
		begin_standby_round(s);
	check_standby(s);
	show_standby(s);
	s->env.wake(s->env.arg, instant_least(s->round_at, instant_add(now, span_ms(SHOW_MS))));
}

void standby_refresh(struct standby *s, const struct age_keys *identities)
{
	s->o.identities = *identities;
	if (!is_round_under_way(s))
		s->round_at = standby_now(s);
	standby_tick(s);
}

void standby_promote(struct standby *s, bool forces)
{
	if (s->stage >= STANDBY_CONVERTING)
		return;
	s->asked_at = standby_now(s);
	enter_standby_stage(s, forces ? STANDBY_FORCED : STANDBY_ASKED);
	standby_tick(s);
}

void standby_withdraw(struct standby *s)
{
	if (s->stage < STANDBY_CONVERTING)
		enter_standby_stage(s, STANDBY_FOLLOWING);
}

struct standby *standby_new(const struct standby_options *o, const struct standby_env *env)
{
	struct standby *s = xcalloc(1, sizeof(*s));

	s->env = *env;
	s->o = *o;
	s->lane = env->lanes->make(env->lanes, "standby",
	    (struct lane_work){ run_standby_round, on_standby_round_done, s }, span_ms(0));
	catch_up_open(&s->catch_up, &s->env, o);
	note_standby_point(s);
	s->current_at = s->round_at = standby_now(s);
	env->inventory.target->is_hurried = false;
	env->wake(env->arg, s->round_at);
	return s;
}

void standby_free(struct standby *s)
{
	lane_free(s->lane);
	catch_up_close(&s->catch_up);
	buf_free(&s->round.text);
	buf_free(&s->why);
	free(s);
}
