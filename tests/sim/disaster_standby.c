#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "tests/common/mem_tables.h"
#include "tests/sim/universe.h"
#include "worker/standby/standby_state.h"

/*
 * The standby of a disaster (disaster.h), and the law for it. It is restarted and asked for promotions. One that succeeds is only
 * judged, and the standby then goes on following.
 *
 *	a promoted state is one that the primary had
 *	without --force, none is promoted beside a primary that ships, that has been undisturbed for long, or that answers
 *	nor if another history has grown since its own ended, or short of an entry of which a name or the heartbeat tells
 *	with --force, such a lack is reported
 *	the lag is no less than the age of a file with a write that the standby lacks
 *	a standby of a sound target is promoted in time once the primary is dead
 *
 * A primary that reaches neither the target nor the standby cannot be told from a dead one. If clocks have jumped, a standby cannot
 * know the age or the order of files that it did not see arrive. It must then say that it has judged only by their dates.
 * A cluster that is set back goes on in its old history if all later files have vanished. A standby that had read those keeps their state.
 */

#define ROUND_MS 200 /* at most */
/* What was written this long before a verdict was seen by its last round. */
#define SEEN span_ms(1000)
/* It lists bases and other histories only every ten seconds. */
#define LAG_SLACK_MS 12000
/* For an election, a shipper's pauses and its inspection. A period of the heartbeat is added. */
#define UNDISTURBED_MS 12000
#define VERDICT_MS 10000 /* beyond three periods of the heartbeat */

struct sim_standby {
	struct lane_maker maker;
	struct lane lane;
	struct lane_work work;
	struct jobs queued;
	struct universe *universe;
	struct random dice;
	struct standby_env env;
	struct metrics metrics;
	struct standby *standby; /* NULL: it is down */
	struct instant started, wake_at, blind_until;
	bool reaches_members;
	/* What it has stored: */
	struct backup_history history;
	struct buf sightings;
	/* The last promotion: */
	bool is_asked, forces;
	struct instant asked_at;
	struct chronicle at_request; /* only its files, of all histories: a base may yet take it to another */
	uint64_t index; /* of the promoted state */
	struct buf refusal; /* empty: it has succeeded */
};

static const struct event_kind round_kind, wake_kind, operator_kind;

/* ---- the law ---- */

static bool is_before(struct instant a, struct span margin, struct instant b)
{
	return a.ns + margin.ns < b.ns;
}

static void check_silence(const struct sim_standby *s, const struct held_history *own, const char *text)
{
	struct universe *u = s->universe;
	const struct chronicle *c = &u->disaster.chronicle;
	const bool has_guessed = u->disaster.has_jumped && strstr(text, "only judging by its dates") != NULL;

	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++) {
		if (f->fate != FATE_WHOLE || !is_before(f->at, SEEN, u->now))
			continue;
		if (is_before(s->asked_at, SEEN, f->at) && (f->is_heartbeat || f->file.end.index > s->index))
			universe_fail(
			    u, "a standby is promoted although %s has come since the request", f->name.text);
		if (f->at.ns > own->grown_at.ns && !has_guessed)
			universe_fail(u, "a standby is promoted although %s has come since its history ended",
			    f->name.text);
	}
}

static const struct node *find_member(const struct sim_standby *s, uint64_t cluster)
{
	for (const struct node *n = s->universe->nodes; n < s->universe->nodes + s->universe->plan.nodes; n++)
		if (s->reaches_members && node_up(n) && replica_view(n->replica).cluster == cluster)
			return n;
	return NULL;
}

static void check_primary_is_dead(const struct sim_standby *s)
{
	struct universe *u = s->universe;
	const struct span long_enough = span_ms(UNDISTURBED_MS + span_to_ms(u->shippers.options.heartbeat));
	const struct node *member = find_member(s, s->history.cluster);

	if (disaster_is_sound(u) && is_before(u->disaster.disturbed_at, long_enough, u->now))
		universe_fail(u, "a standby is promoted beside a living primary");
	if (member != NULL && is_before(member->window.opened, SEEN, u->now))
		universe_fail(u, "a standby is promoted although n%d answers", member->number + 1);
}

static void check_promotion(const struct sim_standby *s, const char *text)
{
	struct universe *u = s->universe;
	const struct held_history own = chronicle_held(&u->disaster.chronicle, s->history);
	const uint64_t due = MIN(chronicle_held(&s->at_request, s->history).told, own.told);
	const struct fact *told = era_at_index(own.era, due);
	const struct fact *has = era_at_index(own.era, s->index);
	const bool lacks = told == NULL || (has != NULL && has->revision < told->revision);

	if (due != 0 && lacks && !own.has_two_logs && (!s->forces || strstr(text, "may be lost") == NULL))
		universe_fail(u,
		    "a standby is promoted at index %" PRIu64 ", but the target tells of %" PRIu64, s->index,
		    due);
	if (!s->forces) {
		check_silence(s, &own, text);
		check_primary_is_dead(s);
	}
	u->deeds.cases[s->forces ? CASE_PROMOTION_FORCED : CASE_PROMOTION]++;
}

static void count_refusal(const struct sim_standby *s)
{
	struct universe *u = s->universe;
	const struct chronicle *c = &u->disaster.chronicle;
	const bool is_superseded =
	    s->history.timeline != 0 && !backup_history_equal(s->history, disaster_newest_history(u));

	if (is_superseded)
		u->deeds.cases[s->env.inventory.history.timeline != 0 ? CASE_REFUSAL_NAMED
								      : CASE_REFUSAL_UNNAMED]++;
	else if (disaster_is_sound(u) && era_last(&c->eras[c->era])->at.ns < s->asked_at.ns)
		u->deeds.cases[CASE_REFUSAL_IDLE]++;
	else
		u->deeds.cases[CASE_REFUSAL_OTHER]++;
}

void disaster_check_lag(struct universe *u)
{
	const struct sim_standby *s = u->disaster.standby;
	const struct chronicle *c = &u->disaster.chronicle;
	struct standby_status status;
	struct held_history own;

	if (s->standby == NULL || (status = standby_status(s->standby)).point.index == 0)
		return;
	own = chronicle_held(c, status.history);
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++) {
		const bool is_lacked = backup_history_equal(f->history, own.history)
					   ? f->file.end.revision > status.point.revision
					   : f->at.ns > own.grown_at.ns;

		if (f->fate != FATE_WHOLE || !is_lacked || own.has_two_logs ||
		    !is_before(f->at, span_ms(LAG_SLACK_MS), u->now) ||
		    (u->disaster.has_jumped && f->at.ns < s->started.ns))
			continue;
		if (is_before(instant_add(f->at, status.lag), span_ms(LAG_SLACK_MS), u->now))
			universe_fail(u, "a standby shows a lag of %" PRId64 " ms, but has long lacked %s",
			    span_to_ms(status.lag), f->name.text);
		u->deeds.cases[CASE_LAG_SHOWN]++;
		return;
	}
}

/* ---- what it is given ---- */

static void submit_round(struct lane *lane, struct job *job)
{
	struct sim_standby *s = universe_running->disaster.standby;

	(void)lane;
	STAILQ_INSERT_TAIL(&s->queued, job, link);
	universe_add(s->universe, dice_span(&s->dice, span_ms(1), span_ms(ROUND_MS / 2)), &round_kind, NOBODY,
	    0, 0, NULL);
}

/* e->a says whether the round has been run. */
static void on_round(struct universe *u, const struct event *e)
{
	struct sim_standby *s = u->disaster.standby;
	struct job *job = STAILQ_FIRST(&s->queued);

	if (e->a == 0) {
		s->work.turn(s->work.arg, &s->queued);
		universe_add(u, dice_span(&s->dice, span_ms(1), span_ms(ROUND_MS / 2)), &round_kind, NOBODY,
		    1, 0, NULL);
		return;
	}
	STAILQ_REMOVE_HEAD(&s->queued, link);
	s->work.done(s->work.arg, job);
}

static void free_standby_lane(struct lane *lane)
{
	(void)lane;
}

static struct lane *make_standby_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	static const struct lane_ops ops = { submit_round, free_standby_lane };
	struct sim_standby *s = (struct sim_standby *)maker;

	(void)name;
	(void)brief;
	s->work = work;
	s->lane.ops = &ops;
	return &s->lane;
}

static bool is_standby_blind(void *arg)
{
	const struct sim_standby *s = arg;

	return !s->universe->healed && !instant_passed(s->blind_until, s->universe->now);
}

static struct instant read_standby_instant(void *arg)
{
	return ((struct sim_standby *)arg)->universe->now;
}

static uint64_t read_standby_time(void *arg)
{
	return disaster_true_ms(((struct sim_standby *)arg)->universe, read_standby_instant(arg));
}

static void require_standby_state(void *arg, enum err e)
{
	if (e != ERR_OK)
		universe_fail(((struct sim_standby *)arg)->universe, "a standby cannot keep its state: %s",
		    err_text(e));
}

static void store_history(void *arg, struct backup_history h)
{
	((struct sim_standby *)arg)->history = h;
}

static void store_sightings(void *arg, struct bytes sightings)
{
	struct sim_standby *s = arg;

	buf_clear(&s->sightings);
	buf_append(&s->sightings, sightings);
}

static enum standby_finding probe_primary(void *arg, uint64_t cluster, struct bytes members, struct buf *who)
{
	const struct node *n = find_member(arg, cluster);

	(void)members;
	if (n == NULL)
		return STANDBY_FINDS_NOBODY;
	buf_append_text(who, n->id);
	return STANDBY_FINDS_MEMBER;
}

static bool judge_converted_state(void *arg, struct standby_state *state, struct buf *description)
{
	struct sim_standby *s = arg;
	struct universe *u = s->universe;
	const struct held_history own = chronicle_held(&u->disaster.chronicle, s->history);

	require_standby_state(s, kv_commit(state->kv));
	s->index = kv_meta(state->kv)->applied_index;
	if (!own.has_two_logs)
		disaster_check_state(u, own.era, state->table, s->index, "a standby");
	buf_append_text(description, "it is judged");
	return true;
}

static void set_standby_timer(void *arg, struct instant at)
{
	struct sim_standby *s = arg;

	s->wake_at = at;
	if (at.ns != INSTANT_NEVER.ns)
		universe_add(s->universe, (struct span){ MAX(0, at.ns - s->universe->now.ns) }, &wake_kind,
		    NOBODY, (uint64_t)at.ns, 0, NULL);
}

static void on_wake(struct universe *u, const struct event *e)
{
	struct sim_standby *s = u->disaster.standby;

	if (s->standby == NULL || e->a != (uint64_t)s->wake_at.ns)
		return;
	s->wake_at = INSTANT_NEVER;
	standby_tick(s->standby);
}

static void ignore_standby_text(void *arg, const char *text)
{
	(void)arg;
	(void)text;
}

static void take_verdict(void *arg, int status, const char *text)
{
	struct sim_standby *s = arg;

	story_tell(s->universe, NOBODY, "the standby answers %d: %s", status, text);
	s->is_asked = false;
	buf_clear(&s->refusal);
	if (status == EX_OK) {
		check_promotion(s, text);
		return;
	}
	buf_append_text(&s->refusal, text);
	count_refusal(s);
}

/* ---- its operator ---- */

static void start_sim_standby(struct sim_standby *s, bool names_history)
{
	struct universe *u = s->universe;

	if (names_history)
		s->env.inventory.history = disaster_newest_history(u);
	story_tell(u, NOBODY, "the standby starts, and follows %s",
	    chain_history_name(s->env.inventory.history).text);
	u->story.speaker = NOBODY;
	s->started = u->now;
	s->standby = standby_new(&(struct standby_options){ .interval = u->shippers.options.interval,
				     .history = s->history,
				     .sightings = buf_bytes(&s->sightings) },
	    &s->env);
}

static void stop_sim_standby(struct sim_standby *s)
{
	story_tell(s->universe, NOBODY, "the standby stops");
	standby_free(s->standby);
	s->standby = NULL;
	s->is_asked = false;
}

static void copy_known_files(struct chronicle *to, const struct chronicle *from)
{
	free(to->files);
	to->files = xcalloc(from->file_count + 1, sizeof(*to->files));
	for (to->file_count = 0; to->file_count < from->file_count; to->file_count++)
		to->files[to->file_count] = from->files[to->file_count];
}

static void ask_for_promotion(struct sim_standby *s, bool forces)
{
	struct universe *u = s->universe;

	story_tell(u, NOBODY, "the standby is asked for a promotion%s", forces ? " by force" : "");
	u->story.speaker = NOBODY;
	s->is_asked = true;
	s->forces = forces;
	s->asked_at = u->now;
	copy_known_files(&s->at_request, &u->disaster.chronicle);
	standby_promote(s->standby, forces);
}

static void on_operator(struct universe *u, const struct event *e)
{
	struct sim_standby *s = u->disaster.standby;
	const uint64_t deed = random_below(&s->dice, 10);

	(void)e;
	if (u->healed)
		return;
	universe_add(u, dice_span(&s->dice, span_ms(1), span_ms(10000)), &operator_kind, NOBODY, 0, 0, NULL);
	if (s->standby == NULL)
		start_sim_standby(s, deed < (s->started.ns == 0 ? 5 : 1));
	else if (STAILQ_EMPTY(&s->queued) &&
		 (deed == 0 || standby_status(s->standby).stage == STANDBY_PROMOTED))
		stop_sim_standby(s);
	else if (deed == 1 && u->plan.faults[FAULT_OUTAGE])
		s->blind_until =
		    instant_add(u->now, dice_span_skewed(&s->dice, span_ms(500), span_ms(30000)));
	else if (!s->is_asked && standby_status(s->standby).stage == STANDBY_FOLLOWING)
		ask_for_promotion(s, deed == 2);
}

static const struct event_kind round_kind = { "standby's round", on_round },
			       wake_kind = { "standby", on_wake },
			       operator_kind = { "standby's operator", on_operator };

void disaster_standby_start(struct universe *u)
{
	struct sim_standby *s = u->disaster.standby = xcalloc(1, sizeof(*s));

	s->maker.make = make_standby_lane;
	STAILQ_INIT(&s->queued);
	s->universe = u;
	s->dice = dice_fork(&u->dice);
	s->reaches_members = dice_chance(&s->dice, 300000);
	s->env =
	    (struct standby_env){ .inventory.target = mem_target_new(&u->shippers.files, is_standby_blind, s),
		    .tables = mem_tables_new(),
		    .lanes = &s->maker,
		    .metrics = &s->metrics,
		    .clock = read_standby_instant,
		    .wall_clock = read_standby_time,
		    .must_keep = require_standby_state,
		    .note_history = store_history,
		    .note_sightings = store_sightings,
		    .probe = probe_primary,
		    .convert = judge_converted_state,
		    .wake = set_standby_timer,
		    .show = ignore_standby_text,
		    .tell = ignore_standby_text,
		    .reply = take_verdict,
		    .arg = s };
	universe_add(u, dice_span(&s->dice, span_ms(1), span_ms(10000)), &operator_kind, NOBODY, 0, 0, NULL);
}

static void stop_after_round(struct sim_standby *s)
{
	while (!STAILQ_EMPTY(&s->queued))
		disaster_live_for(s->universe, span_ms(0));
	if (s->standby != NULL)
		stop_sim_standby(s);
}

void disaster_standby_heal(struct universe *u)
{
	struct sim_standby *s = u->disaster.standby;

	if (s->standby != NULL && !s->is_asked && standby_status(s->standby).stage == STANDBY_FOLLOWING &&
	    backup_history_equal(s->history, disaster_newest_history(u)))
		return;
	stop_after_round(s);
	start_sim_standby(s, true);
}

void disaster_standby_promote(struct universe *u, bool is_due)
{
	struct sim_standby *s = u->disaster.standby;
	const struct instant limit =
	    instant_add(u->now, span_ms(3 * span_to_ms(u->shippers.options.heartbeat) + VERDICT_MS));

	ask_for_promotion(s, false);
	while (s->is_asked && !instant_passed(limit, u->now))
		disaster_live_for(u, span_ms(100));
	if (s->is_asked)
		universe_fail(u, "a promotion gets no verdict in time");
	if (is_due && s->refusal.size > 0 && !chronicle_held(&u->disaster.chronicle, s->history).has_two_logs)
		universe_fail(u, "a standby refuses without a cause: %s", buf_text(&s->refusal));
	stop_after_round(s);
}

void disaster_standby_fini(struct universe *u)
{
	struct sim_standby *s = u->disaster.standby;

	if (s == NULL)
		return;
	target_close(s->env.inventory.target);
	mem_tables_free(s->env.tables);
	buf_free(&s->sightings);
	buf_free(&s->refusal);
	free(s->at_request.files);
	free(s);
}
