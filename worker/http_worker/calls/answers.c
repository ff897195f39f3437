#include "worker/http_worker/calls/answers.h"

#include "common/report/log.h"
#include "worker/http_worker/access/bearers.h"
#include "worker/http_worker/access/credential.h"
#include "worker/http_worker/access/passwords.h"
#include "worker/http_worker/calls/dispatch.h"
#include "worker/http_worker/meters/costs.h"
#include "worker/http_worker/named_cluster.h"

/* A node without a leader is cut off after this many election timeouts. */
#define CUT_OFF_ELECTIONS 4

/* `text` explains the error in more detail than err_text(), or is empty. */
static void fail_flight(struct http *h, struct flight *f, enum err e, enum applied applied, const char *text)
{
	struct ipc_answer a = dispatch_error(h, e, applied, text);

	audit_error(h->audit, f, e, applied);
	calls_answer(h, f, &a);
}

/* --- messages --- */

/* Counts an invalid token. A login that has ended is no guess, nor is an expired token, or a JWT with a good signature. Returns true if its answer has to wait. */
static bool delay_guess(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	struct span delay;

	if (a->error != ERR_UNAUTHENTICATED || a->text.size > 0 || flight_has_stream(f) ||
	    f->login == LOGIN_ENDED || a->token_expired || f->jwt.kind != JWT_REFUSED)
		return false;
	metric_add(h->worker->metrics->invalid_tokens_total, 1);
	if ((delay = guesses_fail(&h->guesses, &f->call->exchange->source, http_now(h))).ns == 0)
		return false;
	flight_drop_kept(h->flights, f);
	flight_enter(f, FLIGHT_DELAYED);
	f->deadline = deadline_at(instant_add(http_now(h), delay));
	/* The delay must not count as a slow request. */
	f->call->begun = instant_add(f->call->begun, delay);
	return true;
}

/* Returns true if the flight has ended. Others than these were admitted in time, and are short or a backup, which runs to its end. */
static bool end_with_jwt(struct http *h, struct flight *f)
{
	struct ipc_answer a;

	if (f->jwt.credential == NULL || f->head.kind == REQUEST_BACKUP ||
	    !(flight_has_stream(f) || (f->stage == FLIGHT_SENT && f->head.wait_ms > 0)) ||
	    !bearers_end(f, &a))
		return false;
	dispatch_withdraw(f);
	audit_error(h->audit, f, (enum err)a.error, (enum applied)a.applied);
	calls_answer(h, f, &a);
	return true;
}

static void on_trust(void *arg, const struct ipc_trust *m)
{
	struct http *h = arg;

	bearers_trust(h->bearers, m);
}

static void on_fetched(void *arg, const struct ipc_fetched *m)
{
	struct http *h = arg;

	bearers_fetched(h->bearers, m);
}

static void on_cluster(void *arg, const struct ipc_cluster *m)
{
	struct http *h = arg;
	struct call_node *node = &h->env.node;

	if (!node->leaderless)
		h->led_at = http_now(h);
	node->listed_cluster = m->listed_cluster;
	node->member = m->member;
	node->term = m->term;
	node->level = m->level;
	h->slow_disk = span_ms(m->slow_disk_ms);
	logins_set_keys(&h->logins, m->login_key);
	node->sessions_index = m->sessions_index;
	node->leaderless = m->leaderless != 0;
	node->cut_off &= node->leaderless;
	h->is_outside = m->outside != 0;
	node->stuck = m->stuck != 0;
	named_cluster_set(h, m->cluster);
	shared_pieces_drop_forms(&h->env.shared_pieces); /* etcd's has the term */
}

static void on_caller(void *arg, const struct ipc_caller *m)
{
	struct http *h = arg;
	struct flight *f = flights_find(h->flights, m->id);

	audit_caller(h->audit, f, m);
	if (f != NULL && f->signs_in) {
		blob_unref(f->caller);
		f->caller = blob_new(m->name);
	}
}

static void on_measuring(void *arg, const struct ipc_measuring *m)
{
	struct http *h = arg;

	h->measuring = (enum hot_scope)m->scope;
	if (m->sample != 0)
		costs_of_memory(h, m->sample);
}

static void on_measured(void *arg, const struct ipc_measured *m)
{
	struct http *h = arg;
	struct flight *f = flights_find(h->flights, m->id);

	if (f != NULL)
		calls_answer(
		    h, f, &(struct ipc_answer){ .revision = h->env.node.revision, .result = m->report });
}

static void answer_sign_in(struct http *h, struct flight *f, struct ipc_answer a)
{
	struct blob *caller = f->caller;

	f->caller = NULL; /* the flight ends before the route sees the name */
	a.principal = blob_bytes(caller);
	calls_answer(h, f, &a);
	blob_unref(caller);
}

/* No client takes a timeout as proof that nothing was written. The audit log has the true outcome already. */
static void withhold_result(struct http *h, struct flight *f)
{
	struct ipc_answer a = dispatch_error(h, ERR_TIMEOUT, APPLIED_UNKNOWN,
	    "the answer of this write was dropped, because this client has yet to take too many others "
	    "([limits] memory, request_bytes and sort_memory)");

	calls_answer(h, f, &a);
}

/* A node that has just started may have got the key of the logins only after the request, and one that lags, an issuer. And a
 * public lease needs no token, so one that etcd has issued must do no harm. */
static bool repeat_with_login(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	if (a->error != ERR_UNAUTHENTICATED || flight_has_stream(f) || f->drops_token)
		return false;
	if (f->unproven && credential_check_flight(f))
		f->unproven = false;
	else if (bearers_may_differ(f) && a->applied == APPLIED_NO)
		f->jwt.edition = 0;
	else if (f->login_rule == LOGIN_EVER && f->login == LOGIN_UNKNOWN && a->text.size == 0)
		f->drops_token = true;
	else
		return false;
	flight_enter(f, FLIGHT_READY);
	if (h->here)
		dispatch_kept(f);
	return true;
}

static void conclude_login(struct flight *f, const struct ipc_answer *a)
{
	struct http *h = f->call->http;

	if (a->error != ERR_OK)
		audit_answer(h->audit, f, a);
	if (!delay_guess(h, f, a))
		calls_answer(h, f, a);
}

/* An answer is late unless its flight waits for one. */
static struct flight *find_sent_flight(const struct http *h, uint64_t id)
{
	struct flight *f = flights_find(h->flights, id);

	return f != NULL && flight_is_sent(f) ? f : NULL;
}

static void take_answer(struct http *h, const struct ipc_answer *a)
{
	const bool is_refused_waiter = a->error == ERR_UNAUTHENTICATED && a->applied != APPLIED_NO;
	struct flight *f = find_sent_flight(h, a->id);
	struct ipc_answer refusal;

	/* Late answers count too: the consensus worker has charged them. */
	h->received += a->result.size;
	if (f != NULL && a->held_us > 0)
		waits_add(&f->call->waits, (enum limit)a->held_by, span_us(a->held_us));
	/* No event may follow the end of a JWT, so this cannot wait for the sweep. Nor can a waiter that was refused. */
	if (f != NULL && (flight_has_stream(f) || is_refused_waiter) && end_with_jwt(h, f))
		f = NULL;
	if (f != NULL && (!pacing_take_answer(f, a) || repeat_with_login(h, f, a)))
		return;
	if (f != NULL && a->error == ERR_UNAUTHENTICATED) {
		refusal = *a;
		/* Only members get the keys of logins, so this token may well be valid. */
		if (f->unproven && h->is_outside)
			refusal.error = ERR_UNVOUCHED;
		/* Without a text, it is the token that is refused. */
		if (refusal.error == ERR_UNVOUCHED || f->drops_token)
			refusal.text = bytes_text("");
		if (refusal.error != ERR_UNVOUCHED)
			bearers_explain(f, &refusal);
		a = &refusal;
	}
	if (f != NULL && f->password != NULL && passwords_check_login(f, a, conclude_login))
		return;
	audit_answer(h->audit, f, a);
	if (f == NULL) {
		dispatch_note_late(h, a);
		return;
	}
	if (h->measuring != HOT_NOTHING)
		costs_of_answer(h->ipc, f, a);
	if (a->revision > h->env.node.revision)
		h->env.node.revision = a->revision;
	if (delay_guess(h, f, a))
		return;
	if (f->stage == FLIGHT_RESUMING && a->error == ERR_OK)
		dispatch_resume(f); /* the answer only repeats the position */
	else if (f->head.kind == REQUEST_HOT && a->error == ERR_OK)
		costs_measure(h->ipc, f);
	else if (f->signs_in)
		answer_sign_in(h, f, *a);
	else if (pacing_fit_written(f, a))
		calls_answer(h, f, a);
	else
		withhold_result(h, f);
}

static void take_shared_answer(struct http *h, struct ipc_answer a)
{
	a.result = buf_bytes(&shared_pieces_take(&h->env.shared_pieces, &a)->events);
	take_answer(h, &a);
}

static void on_answer(void *arg, const struct ipc_answer *a)
{
	if (a->shared != 0)
		take_shared_answer(arg, *a);
	else
		take_answer(arg, a);
}

/* --- the connection --- */

static void on_consensus_here(void *arg, uint64_t generation)
{
	struct http *h = arg;
	struct flight *f;
	size_t at = 0;

	log_info("connected to the consensus worker generation=%llu waiting=%zu",
	    (unsigned long long)generation, flights_count(h->flights));
	h->here = true;
	h->measuring = HOT_NOTHING;
	/* A new consensus worker counts what it sends from zero. */
	h->received = 0;
	h->holds = (struct ipc_holds){ 0 };
	while ((f = flights_next(h->flights, &at)) != NULL)
		if (f->stage == FLIGHT_READY || f->stage == FLIGHT_SUSPENDED)
			dispatch_kept(f);
}

static void on_consensus_gone(void *arg)
{
	struct http *h = arg;
	struct flight *f;
	size_t at = 0, lost = 0;

	/* Set this first: answering a client may begin its next request, which must wait for the successor. */
	h->here = false;
	h->env.node.sessions_index = UINT64_MAX;
	shared_pieces_free(&h->env.shared_pieces);
	while ((f = flights_next(h->flights, &at)) != NULL) {
		if (flight_has_stream(f) && f->head.kind == REQUEST_WATCH) {
			dispatch_suspend(f);
		} else if (f->stage == FLIGHT_STREAMING) {
			fail_flight(h, f, ERR_RESTARTED, APPLIED_NO, "the consensus worker is gone");
		} else if (f->stage == FLIGHT_SENT && dispatch_is_once(f)) {
			fail_flight(h, f, ERR_RESTARTED, APPLIED_UNKNOWN, "");
			lost++;
		} else if (f->stage == FLIGHT_SENT) {
			f->orphaned = true;
			flight_enter(f, FLIGHT_READY);
		}
	}
	dispatch_forget_credit(h);
	audit_give_up(h->audit);
	/* Only the supervisor knows whether this end was asked for, and warns if it was not. */
	(lost > 0 ? log_warnx : log_info)(
	    "lost the connection to the consensus worker unknown=%zu waiting=%zu", lost,
	    flights_count(h->flights));
	/* The messages that the server was paused for were dropped with the connection. */
	server_pause(h->server, false);
}

/* The consensus worker is about to stop. It still answers the requests that it has. New ones wait for its successor. */
static void on_pause(void *arg, const struct ipc_pause *m)
{
	struct http *h = arg;

	(void)m;
	h->here = false;
	ipc_send_paused(h->ipc, &(struct ipc_paused){});
}

static void on_requests_drained(void *arg)
{
	struct http *h = arg;

	metric_set(h->worker->metrics->http_waiting_bytes, 0);
	server_pause(h->server, false);
}

const struct ipc_handlers answers_ipc_handlers = {
	.answer = on_answer,
	.caller = on_caller,
	.cluster = on_cluster,
	.trust = on_trust,
	.fetched = on_fetched,
	.measuring = on_measuring,
	.measured = on_measured,
	.pause = on_pause,
	.here = on_consensus_here,
	.gone = on_consensus_gone,
	.drained = on_requests_drained,
};

/* --- time --- */

static void refuse_unhashed(struct http *h, struct flight *f)
{
	struct ipc_answer a =
	    dispatch_error(h, ERR_BUSY, APPLIED_NO, "the password was not hashed in time; repeat it later");

	a.refused_by = f->call->waits.at == LIMIT_WRONG_PASSWORDS ? LIMIT_WRONG_PASSWORDS : LIMIT_BCRYPT;
	audit_error(h->audit, f, ERR_BUSY, APPLIED_NO);
	calls_answer(h, f, &a);
}

static void expire_flight(struct http *h, struct flight *f)
{
	dispatch_withdraw(f);
	if (f->stage == FLIGHT_DELAYED)
		calls_answer(h, f,
		    &(struct ipc_answer){ .error = ERR_UNAUTHENTICATED, .revision = h->env.node.revision });
	else if (f->stage == FLIGHT_HASHING)
		refuse_unhashed(h, f);
	else if (f->stage == FLIGHT_VERIFYING)
		fail_flight(
		    h, f, ERR_UNVOUCHED, APPLIED_NO, "the token was not verified in time; repeat it later");
	else if (f->stage == FLIGHT_STREAMING)
		fail_flight(h, f, ERR_TIMEOUT, APPLIED_NO, "the next piece did not come in time");
	else if (f->stage == FLIGHT_SENT)
		fail_flight(h, f, ERR_TIMEOUT, APPLIED_UNKNOWN, "");
	else
		fail_flight(h, f, ERR_STARTING, APPLIED_NO, "");
}

/* Returns when to give the flight up. Only one that the consensus worker is working on gets more than its regular time. */
static struct instant judge_flight_deadline(const struct http *h, struct flight *f)
{
	/* Most flights may be watches, which have no deadline. */
	if (f->deadline.due.ns == INSTANT_NEVER.ns)
		return INSTANT_NEVER;
	f->deadline = deadline_extend(f->deadline, h->slow_disk, INSTANT_NEVER);
	if (f->stage == FLIGHT_SENT || f->stage == FLIGHT_STREAMING)
		return instant_add(f->deadline.end, span_ms(ANSWERS_SLACK_MS));
	return f->stage == FLIGHT_HELD ? INSTANT_NEVER : f->deadline.due;
}

static void sweep_flights(void *arg)
{
	struct http *h = arg;
	struct span patience = span_times(h->worker->conf->raft_election, CUT_OFF_ELECTIONS);
	struct flight *f;
	size_t at = 0;

	while ((f = flights_next(h->flights, &at)) != NULL)
		if (!end_with_jwt(h, f) && instant_passed(judge_flight_deadline(h, f), http_now(h)))
			expire_flight(h, f);
	h->env.node.cut_off =
	    h->env.node.leaderless && instant_passed(instant_add(h->led_at, patience), http_now(h));
	calls_tick(h);
	bearers_tick(h->bearers);
	if (h->passwords != NULL)
		passwords_tick(h->passwords);
	if (!TAILQ_EMPTY(&h->calls.all))
		loop_timer_set(h->sweep, instant_add(http_now(h), span_ms(HTTP_SWEEP_MS)));
}

void answers_start(struct http *h)
{
	h->sweep = loop_timer_new(h->worker->loop, sweep_flights, h);
	h->bearers = bearers_new(h, dispatch_kept);
}

void answers_stop(struct http *h)
{
	struct flight *f;
	size_t at = 0;

	h->env.node.stopping = true;
	calls_stop(h);
	while ((f = flights_next(h->flights, &at)) != NULL) {
		if (f->head.wait_ms == 0)
			continue;
		dispatch_withdraw(f);
		fail_flight(h, f, ERR_RESTARTED, flight_is_sent(f) ? APPLIED_UNKNOWN : APPLIED_NO,
		    flight_dismissal(f));
	}
}
