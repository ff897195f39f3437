/*
 * The standby worker. It has the place of the consensus worker while the node follows another cluster's target. A lane does one
 * *round* after the other, and owns the state during each. Between two rounds the loop decides about a promotion.
 */
#include <inttypes.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/ipc/promotion.h"
#include "common/os/lane_thread.h"
#include "worker/backup/target/s3.h"
#include "worker/standby/catch_up.h"
#include "worker/standby/promoter.h"
#include "worker/standby/refusals.h"

#define SHOW_MS 500
#define ASKED_ROUND_MS 250 /* while a promotion waits */
#define FAILED_ROUND_MS_MAX 30000
/* Beyond the interval. It is more than another node of the primary needs to step in. */
#define QUIET_MS 4000
#define FORCE_ADVICE "; --force promotes it all the same"

struct standby {
	struct job round;
	struct worker *worker;
	struct conf *conf; /* a copy for the lane */
	struct lane *lane;
	struct loop_timer *next_round, *show;
	struct refusals refusals;
	struct promoter promoter;
	bool is_busy, is_over;

	/* The lane's, during a round: */
	struct catch_up catch_up;
	bool is_thorough, promotes;
	enum err result;

	/* As of the last round: */
	struct backup_point point; /* zeros: there is no state */
	struct instant began, current_at;
	struct instant quiet_since; /* the last arrival, or the request for a promotion */
	unsigned asked_rounds; /* that began after the request for a promotion */
	unsigned failures; /* in a row */
	struct log_limit failure_lines;
};

static struct instant standby_now(const struct standby *s)
{
	return loop_now(s->worker->loop);
}

static struct target *target_of_standby(const struct standby *s)
{
	return s->catch_up.input.playback.inventory.target;
}

static void show_standby(void *arg)
{
	struct standby *s = arg;
	const struct span lag = instant_between(s->current_at, standby_now(s));
	struct buf *text = &s->refusals.text;

	buf_clear(text);
	if (s->point.index == 0)
		buf_append_text(text, STANDBY_TEXT ", and has no state yet");
	else
		buf_printf(text, STANDBY_TEXT " at %s, %.1f s behind its target",
		    chain_describe_point(s->point).text, (double)lag.ns / 1e9);
	if (s->failures > 0)
		buf_append_text(text, STANDBY_FAILURE_TEXT);
	metric_set(s->worker->metrics->standby, 1);
	metric_set(s->worker->metrics->standby_lag_seconds, (uint64_t)lag.ns);
	metric_set(s->worker->metrics->standby_revision, s->point.revision);
	ipc_send_membership(
	    s->worker->supervisor, &(struct ipc_membership){ MEMBERSHIP_FOLLOWS, buf_bytes(text) });
	loop_timer_set(s->show, instant_add(standby_now(s), span_ms(SHOW_MS)));
}

/* From now on the HTTP workers keep their requests for the consensus worker. */
static void hand_over_to_consensus(struct standby *s)
{
	s->is_over = true;
	loop_timer_set(s->show, INSTANT_NEVER);
	refusals_listen(&s->refusals, s->worker, 0);
	ipc_send_membership(s->worker->supervisor, &(struct ipc_membership){ .state = MEMBERSHIP_PROMOTED });
}

/* --- rounds --- */

static void run_standby_round(void *arg, struct jobs *jobs)
{
	struct standby *s = arg;

	(void)jobs;
	if (s->promotes)
		s->result = standby_state_promote(&s->catch_up.state) ? ERR_OK : ERR_CONFLICT;
	else
		s->result = catch_up_run(&s->catch_up, s->is_thorough);
}

static void begin_standby_round(void *arg)
{
	struct standby *s = arg;
	struct buf why = { 0 };

	/* The supervisor has checked the file. Without one there are no identities. */
	age_parse_identities(buf_bytes(&s->worker->conf->backup_identity_file.content),
	    &s->catch_up.input.playback.identities, &why);
	buf_free(&why);
	s->is_busy = true;
	s->is_thorough = s->promoter.asks;
	target_of_standby(s)->is_hurried = s->promoter.asks && s->promoter.forces;
	s->asked_rounds++;
	s->began = standby_now(s);
	lane_submit(s->lane, &s->round);
}

static void hurry_standby_round(struct standby *s)
{
	if (!s->is_busy && !s->is_over)
		loop_timer_set(s->next_round, standby_now(s));
}

/* Returns whether the state has changed. After a bad file it may lie beyond the last good point. */
static bool note_standby_point(struct standby *s)
{
	const struct kv *kv = s->catch_up.state.kv;
	const uint64_t before = s->point.index;

	s->point = kv != NULL ? s->catch_up.input.playback.reached : (struct backup_point){ 0 };
	s->point.revision = kv != NULL ? kv_meta(kv)->revision : 0;
	if (s->point.index != before)
		s->quiet_since = standby_now(s);
	return s->point.index != before;
}

static void note_standby_result(struct standby *s)
{
	if (s->result == ERR_OK && s->failures > 0)
		log_info("the standby follows its target again");
	if (s->result == ERR_OK)
		s->current_at = s->began;
	else if (log_limit_allows(&s->failure_lines, standby_now(s), LOG_LIMIT_REFUSALS))
		log_warnx("the standby cannot follow its target reason=\"%s\"",
		    target_input_why(&s->catch_up.input));
	s->failures = s->result == ERR_OK ? 0 : s->failures + 1;
}

/* A standby cannot stop the primary. All that it can know is that nothing has arrived for a while. */
static void judge_promotion(struct standby *s, bool has_advanced)
{
	const int64_t wait_ms = span_to_ms(s->worker->conf->backup_interval) + QUIET_MS -
				span_to_ms(instant_between(s->quiet_since, s->began));
	const char *why = target_input_why(&s->catch_up.input);

	if (s->asked_rounds == 0 && s->result == ERR_OK)
		return;
	if (s->point.index == 0)
		promoter_reply(&s->promoter, EX_TEMPFAIL, "it has no state: %s", why);
	else if (s->promoter.forces || (s->result == ERR_OK && wait_ms <= 0))
		s->promotes = true;
	else if (s->result != ERR_OK)
		promoter_reply(&s->promoter, EX_TEMPFAIL, "it is at %s, and cannot catch up: %s" FORCE_ADVICE,
		    chain_describe_point(s->point).text, why);
	else if (has_advanced && s->asked_rounds > 1)
		promoter_reply(&s->promoter, EX_TEMPFAIL,
		    "the primary still ships, last %s: stop it first" FORCE_ADVICE,
		    chain_describe_point(s->point).text);
}

static void conclude_promotion(struct standby *s)
{
	const struct standby_state *state = &s->catch_up.state;

	s->promotes = false;
	if (s->result != ERR_OK) {
		promoter_reply(&s->promoter, EX_CONFIG,
		    "new revisions follow from the clock, and that is wrong: set it");
		hurry_standby_round(s);
		return;
	}
	disk_unlink(state->directory.disk, PROMOTION_SOCKET);
	hand_over_to_consensus(s);
	promoter_reply(&s->promoter, EX_OK,
	    "promoted at %s: node %s is the new cluster %016" PRIx64 ", which goes on after revision=%" PRIu64
	    "%s%s",
	    chain_describe_point(s->point).text, s->conf->node_id, state->plan.next.cluster,
	    state->plan.base.index, s->failures > 0 ? "; later writes may be lost: " : "",
	    s->failures > 0 ? target_input_why(&s->catch_up.input) : "");
}

static void on_standby_round_done(void *arg, struct job *job)
{
	struct standby *s = arg;
	const int64_t interval_ms = span_to_ms(s->worker->conf->backup_interval);
	bool has_advanced;

	(void)job;
	s->is_busy = false;
	if (s->promotes) {
		conclude_promotion(s);
		return;
	}
	has_advanced = note_standby_point(s);
	note_standby_result(s);
	show_standby(s);
	if (s->promoter.asks)
		judge_promotion(s, has_advanced);
	if (s->promotes)
		begin_standby_round(s);
	else if (s->failures > 0)
		loop_timer_set(
		    s->next_round, instant_add(standby_now(s),
				       span_ms(MIN(s->failures * interval_ms, FAILED_ROUND_MS_MAX))));
	else
		loop_timer_set(s->next_round,
		    instant_add(s->began, span_ms(s->promoter.asks ? ASKED_ROUND_MS : interval_ms)));
}

static void on_promotion_request(void *arg)
{
	struct standby *s = arg;

	s->asked_rounds = 0;
	s->quiet_since = standby_now(s);
	target_of_standby(s)->is_hurried = s->promoter.forces;
	hurry_standby_round(s);
}

/* --- the role --- */

static void start_standby(struct worker *w)
{
	struct standby *s = xcalloc(1, sizeof(*s));

	w->role_state = s;
	s->worker = w;
	s->conf = conf_copy(w->conf);
	s->show = loop_timer_new(w->loop, show_standby, s);
	if (!catch_up_open(&s->catch_up, s->conf)) {
		log_warnx("this node has a cluster, so it is no standby: remove [backup] follow, or empty %s",
		    s->conf->node_data);
		hand_over_to_consensus(s);
		return;
	}
	log_info("this node is a standby of %s", s->conf->backup_follow);
	s->promoter = (struct promoter){ .loop = w->loop, .on_request = on_promotion_request, .arg = s };
	promoter_listen(&s->promoter, s->conf->node_data);
	s->next_round = loop_timer_new(w->loop, begin_standby_round, s);
	s->lane = lane_thread_new(
	    w->loop, "standby", (struct lane_work){ run_standby_round, on_standby_round_done, s });
	lane_thread_waits_outside(s->lane);
	s->current_at = standby_now(s);
	note_standby_point(s);
	show_standby(s);
	begin_standby_round(s);
	worker_ready(w);
}

static void listen_as_standby(struct worker *w, uint64_t numbers)
{
	struct standby *s = w->role_state;

	refusals_listen(&s->refusals, w, s->is_over ? 0 : numbers);
}

static void reload_standby(struct worker *w, const struct conf *before)
{
	struct standby *s = w->role_state;

	(void)before;
	s3_target_renew(target_of_standby(s), buf_bytes(&w->conf->backup_credentials_file.content));
	hurry_standby_round(s);
}

/* The state bears a crash, and the lane may hang on the target. */
static void stop_standby(struct worker *w, struct span idle)
{
	(void)idle;
	worker_exit(w, EX_OK);
}

const struct worker_role standby_role = {
	.name = "standby",
	.number = IPC_STANDBY,
	.start = start_standby,
	.http_workers = listen_as_standby,
	.reload = reload_standby,
	.stop = stop_standby,
};
