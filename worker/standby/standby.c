#include "worker/standby/standby.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/ipc/promotion.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "common/report/log_limit.h"
#include "worker/standby/lookout.h"

#define SHOW_MS 500
#define ASKED_ROUND_MS 250 /* while a promotion waits */
#define FAILED_ROUND_MS_MAX 30000
#define TELL_MS 5000
/* A target that has failed a forced promotion for this time gets no second round. */
#define FORCED_FAILURE_MS 2000
#define RECENT_LIFE                                                                                          \
	"the primary may still be alive, because it has just written to the target: it must be stopped"
#define FORCE_ADVICE "; --force promotes it anyway"

/* The lane's, while the round is under way. */
struct standby_round {
	struct job job;
	enum standby_stage stage; /* at its beginning */
	struct instant began;
	struct view view;
	bool has_converted;
	struct buf cluster; /* describes the result of that */
};

struct standby {
	struct standby_env env;
	struct standby_options o;
	struct lane *lane;
	struct lookout lookout; /* the lane's, likewise */
	struct standby_round round;

	enum standby_stage stage;
	struct instant round_at; /* when the next one is due; INSTANT_NEVER: one is under way */
	bool is_round_stale; /* it began before the present stage */
	struct instant asked_at, tell_at;

	/* As of the last round: */
	struct view view;
	bool is_overtaken; /* a rival has taken over */
	struct instant started_at, current_at;
	/* When it was last current by an inspection; INSTANT_NEVER: not with this state. */
	struct instant inspected_at;
	struct instant alive_until; /* by the primary's last sign of life */
	unsigned failures; /* in a row */
	struct buf logged_why; /* since it last followed */
	struct log_limit failure_lines, change_lines;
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

	assert(!is_past_first_look || (!s->view.has_failed && s->view.rival.standing != RIVAL_AHEAD));
	assert((!is_past_first_look && s->stage < STANDBY_CONVERTING) || s->view.point.index != 0);
	assert(s->stage != STANDBY_CONFIRMING || instant_passed(s->view.overdue_at, standby_now(s)));
	assert((s->failures > 0) == s->view.has_failed && instant_passed(s->current_at, standby_now(s)));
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
	catch_up_hurry(&s->lookout.catch_up, stage == STANDBY_FORCED ? s->asked_at : INSTANT_NEVER);
	if (!is_round_under_way(s))
		s->round_at = standby_now(s);
	check_standby(s);
}

/* --- what it says --- */

struct standby_status standby_status(const struct standby *s)
{
	return (struct standby_status){ s->stage, s->view.history, s->view.point,
		instant_between(s->current_at, standby_now(s)), s->view.has_failed || s->is_overtaken };
}

/* Appends why the state may lack writes, if there is a reason. */
static void explain_standby_lack(const struct view *v, struct buf *to)
{
	const bool is_behind = v->rival.standing == RIVAL_AHEAD && !v->rival.is_unjudged;

	if (v->has_failed)
		buf_append(to, buf_bytes(&v->why));
	if (v->has_failed && v->horizon.revision > v->point.revision)
		buf_printf(
		    to, "; the primary had reached at least %s", chain_describe_point(v->horizon).text);
	if (is_behind)
		buf_append_text(
		    to, etcd_words_printf(
			    "%sgeneration %s is newer than %s; to follow it, append it to [backup] follow",
			    v->has_failed ? "; " : "", chain_history_name(v->rival.history).text,
			    chain_history_name(v->history).text)
			    .text);
	else if (v->rival.standing == RIVAL_AHEAD)
		buf_printf(to, "; generation %s may be newer", chain_history_name(v->rival.history).text);
	if (is_behind && v->rival.is_later_timeline)
		buf_append_text(to, "; if it comes from a copy of the primary's disks, move it away instead");
}

static void show_standby(const struct standby *s)
{
	const struct standby_status now = standby_status(s);
	const bool is_overdue = s->view.has_heartbeat && instant_passed(s->view.overdue_at, s->current_at);
	struct buf text = { 0 };

	if (now.point.index == 0)
		buf_append_text(&text, STANDBY_TEXT ", and has no state yet");
	else
		buf_printf(&text, STANDBY_TEXT " at %s, %.1f s behind its target",
		    chain_describe_point(now.point).text, (double)now.lag.ns / 1e9);
	if (s->is_overtaken)
		buf_printf(
		    &text, "; generation %s has taken over", chain_history_name(s->view.rival.history).text);
	else if (!now.is_stuck && is_overdue)
		buf_append_text(&text, "; the primary's heartbeat is overdue");
	if (now.is_stuck)
		buf_append_text(&text, STANDBY_FAILURE_TEXT);
	metric_set(s->env.metrics->standby, 1);
	metric_set(s->env.metrics->standby_lag_seconds, (uint64_t)now.lag.ns);
	metric_set(s->env.metrics->standby_revision, now.point.revision);
	metric_set(s->env.metrics->standby_heartbeat_overdue, is_overdue);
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

static struct instant end_of_silence(const struct standby *s, struct instant since)
{
	const struct instant quiet_at =
	    instant_add(instant_add(since, s->o.interval), span_ms(STANDBY_QUIET_MS));

	return instant_passed(s->view.overdue_at, quiet_at) ? quiet_at : s->view.overdue_at;
}

static void tell_of_silence(struct standby *s)
{
	const struct instant now = standby_now(s), end = end_of_silence(s, s->asked_at);
	char text[160];

	if (!instant_passed(s->tell_at, now))
		return;
	s->tell_at = instant_add(now, span_ms(TELL_MS));
	snprintf(text, sizeof(text), "the standby will wait another %" PRIu32 " s for %s",
	    instant_seconds_until(end, now),
	    end.ns == s->view.overdue_at.ns ? "the primary's heartbeat to be overdue"
					    : "the target to stay quiet");
	s->env.tell(s->env.arg, text);
}

/* Appends the reasons, if the last round forbids a promotion that is not forced. */
static void object_to_promotion(const struct standby *s, struct buf *to)
{
	const struct view *v = &s->view;
	const struct chain_text point = chain_describe_point(v->point);
	const bool is_stuck = v->has_failed || v->rival.standing == RIVAL_AHEAD;

	if (v->finding == STANDBY_FINDS_MEMBER) {
		buf_append_text(to, "the primary is still shipping or serving, because its member ");
		buf_append(to, buf_bytes(&v->who));
		buf_append_text(to, " answers: stop it first");
	} else if (v->shows_life && s->stage != STANDBY_ASKED) {
		buf_printf(to, "the primary is still shipping, most recently %s: stop it first",
		    chain_describe_point(v->horizon).text);
	} else if (is_stuck && !instant_passed(s->alive_until, s->asked_at)) {
		buf_append_text(to, RECENT_LIFE);
	}
	if (is_stuck) {
		buf_printf(to, "%sit is at %s, and cannot catch up: ", to->size > 0 ? "; " : "", point.text);
		explain_standby_lack(v, to);
	}
}

/* A standby cannot stop the primary. All that it can know is that the primary has shown no life for a while. */
static void judge_promotion(struct standby *s)
{
	const struct instant now = standby_now(s);
	const bool has_waited = span_to_ms(instant_between(s->asked_at, now)) >= FORCED_FAILURE_MS;
	struct buf objection = { 0 };

	if (s->is_round_stale && !(s->view.has_failed && has_waited))
		return;
	if (s->stage != STANDBY_FORCED)
		object_to_promotion(s, &objection);
	else if (!instant_passed(s->alive_until, s->asked_at))
		buf_append_text(&s->view.doubts, "; " RECENT_LIFE);
	if (s->view.point.index == 0)
		end_promotion(s, EX_TEMPFAIL, "it has no state: %s", buf_text(&s->view.why));
	else if (objection.size > 0)
		end_promotion(s, EX_TEMPFAIL, "%s" FORCE_ADVICE, buf_text(&objection));
	else if (s->stage == STANDBY_FORCED || s->stage == STANDBY_CONFIRMING)
		enter_standby_stage(s, STANDBY_CONVERTING);
	else if (s->stage == STANDBY_ASKED)
		enter_standby_stage(s, STANDBY_WATCHING);
	else if (instant_passed(end_of_silence(s, s->asked_at), now))
		enter_standby_stage(s, STANDBY_CONFIRMING);
	if (s->stage == STANDBY_WATCHING)
		tell_of_silence(s);
	buf_free(&objection);
}

/* Appends what the standby lacks, and what it could not make sure of. */
static void qualify_promotion(struct view *v, struct buf *to)
{
	if (v->has_failed || v->rival.standing == RIVAL_AHEAD) {
		buf_append_text(to, "; later writes may be lost: ");
		explain_standby_lack(v, to);
	} else if (v->rival.standing == RIVAL_DATED_EARLIER) {
		buf_printf(to,
		    "; the target also has generation %s, which seems older, but only judging by its dates: "
		    "check that its cluster was not in use after that of %s, because this node does not have "
		    "its writes",
		    chain_history_name(v->rival.history).text, chain_history_name(v->history).text);
	}
	buf_append(to, buf_bytes(&v->doubts));
	if (v->finding == STANDBY_FINDS_UNKNOWN)
		buf_printf(to,
		    "; something is listening at the address of member %s: make sure that the member is "
		    "stopped",
		    buf_text(&v->who));
}

static void conclude_promotion(struct standby *s)
{
	struct buf age = { 0 };

	if (!s->round.has_converted) {
		end_promotion(
		    s, EX_CONFIG, "new revisions are derived from the clock, which is wrong: set the clock");
		return;
	}
	qualify_promotion(&s->view, &s->round.cluster);
	heartbeat_describe(&s->view.heartbeat, s->env.wall_clock(s->env.arg), &age);
	end_promotion(s, EX_OK, "promoted at %s from the history %s, %s: %s",
	    chain_describe_point(s->view.point).text, chain_history_name(s->view.history).text,
	    buf_text(&age), buf_text(&s->round.cluster));
	buf_free(&age);
}

/* --- the lag --- */

/* Until a round has succeeded, only dates tell since when the state may lack something. The earlier one counts. */
static void date_standby_state(struct standby *s)
{
	const uint64_t now_ms = s->env.wall_clock(s->env.arg);
	const uint64_t dates[] = { s->view.point.time_ms, s->view.current_ms };
	const struct instant now = standby_now(s);

	s->inspected_at = INSTANT_NEVER;
	s->current_at = s->started_at;
	for (size_t i = 0; i < countof(dates); i++)
		if (dates[i] != 0 && dates[i] < now_ms)
			s->current_at = instant_least(
			    s->current_at, instant_add(now, span_ms(-(int64_t)(now_ms - dates[i]))));
}

/* Two living clusters may share a target. Then neither has taken over while both show life. */
static void measure_standby_lag(struct standby *s, bool has_gone_back)
{
	const struct view *v = &s->view;

	s->is_overtaken = v->rival.standing == RIVAL_AHEAD && !v->rival.is_unjudged &&
			  (!v->rival.is_neighbour || instant_passed(v->overdue_at, standby_now(s)));
	if (!v->has_failed && !s->is_overtaken) {
		s->current_at = s->round.began;
		s->inspected_at = v->has_inspected ? s->round.began : s->inspected_at;
	} else if (has_gone_back || s->inspected_at.ns == INSTANT_NEVER.ns) {
		date_standby_state(s);
	} else if (s->is_overtaken) {
		s->current_at = s->inspected_at;
	}
}

/* --- rounds --- */

static void run_standby_round(void *arg, struct jobs *jobs)
{
	struct standby *s = arg;
	struct standby_round *r = &s->round;

	(void)jobs;
	if (s->env.must_own_files != NULL)
		s->env.must_own_files(s->env.arg);
	if (r->stage == STANDBY_CONVERTING)
		r->has_converted = s->env.convert(s->env.arg, &s->lookout.catch_up.state, &r->cluster);
	else
		lookout_run(&s->lookout, r->stage, &r->view);
}

static void begin_standby_round(struct standby *s)
{
	s->lookout.catch_up.playback.identities = s->o.identities;
	s->round.stage = s->stage;
	s->round.began = standby_now(s);
	s->round_at = INSTANT_NEVER;
	s->is_round_stale = false;
	lane_submit(s->lane, &s->round.job);
}

/* Its answers refer to the log, so a new reason does not wait for the limit on repetitions. */
static void log_standby_lack(struct standby *s)
{
	struct buf why = { 0 };

	explain_standby_lack(&s->view, &why);
	if (log_limit_allows(&s->failure_lines, standby_now(s), LOG_LIMIT_REFUSALS) ||
	    (!bytes_equal(buf_bytes(&why), buf_bytes(&s->logged_why)) &&
		log_limit_allows(&s->change_lines, standby_now(s), LOG_LIMIT_CHANGES))) {
		log_warnx("the standby cannot follow its target reason=\"%s\"", buf_text(&why));
		buf_clear(&s->logged_why);
		buf_append(&s->logged_why, buf_bytes(&why));
	}
	buf_free(&why);
}

static void take_standby_view(struct standby *s)
{
	const struct standby_status before = standby_status(s);

	view_free(&s->view);
	s->view = s->round.view;
	s->round.view = (struct view){ 0 };
	s->failures = s->view.has_failed ? s->failures + 1 : 0;
	measure_standby_lag(s, s->view.point.index < before.point.index);
	if (s->view.shows_life)
		s->alive_until = end_of_silence(s, standby_now(s));
	if (standby_status(s).is_stuck) {
		log_standby_lack(s);
	} else if (before.is_stuck) {
		log_info("the standby is following its target again");
		buf_clear(&s->logged_why);
	}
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

	(void)job;
	if (s->stage != STANDBY_CONVERTING)
		take_standby_view(s);
	s->round_at = time_next_round(s);
	if (s->stage == STANDBY_CONVERTING)
		conclude_promotion(s);
	else if (s->stage != STANDBY_FOLLOWING)
		judge_promotion(s);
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
	s->asked_at = s->tell_at = standby_now(s);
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
	lookout_open(&s->lookout, &s->env, o, &s->view);
	s->started_at = s->round_at = standby_now(s);
	date_standby_state(s);
	env->wake(env->arg, s->round_at);
	return s;
}

void standby_free(struct standby *s)
{
	lane_free(s->lane);
	lookout_close(&s->lookout);
	view_free(&s->view);
	view_free(&s->round.view);
	buf_free(&s->round.cluster);
	buf_free(&s->logged_why);
	free(s);
}
