#include "ctl/client/failover.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/client/cluster.h"
#include "ctl/client/bearer.h"
#include "ctl/client/endpoints.h"

#define PAUSE_MS 100
#define ATTEMPT_MS_LEAST 1000
#define SHARES_MOST 3

struct attempt {
	struct trip *trip;
	size_t position;
	unsigned token_edition;
	bool overtaken; /* it was silent for too long, so the next one is due */
};

/* All attempts for one query. */
struct failover {
	struct query *q;
	struct verdict verdict;
	struct instant deadline, next_at; /* next_at is INSTANT_NEVER while no further attempt is due */
	struct attempt open[SHARES_MOST];
	size_t count, failures, foreign_answers;
	bool decided, doubt, hope;
	bool met_own, met_foreign; /* a node of our cluster has answered, or one of another */
};

static size_t position;
static bool token_has_worked, token_is_given_up;
static struct span silence_most = { INT64_MAX };

void failover_limit_silence(struct span most)
{
	silence_most = most;
}

size_t failover_position(void)
{
	return position;
}

void failover_move_on(void)
{
	position++;
}

static bool may_have_applied(struct trip *t)
{
	const char *applied = trip_header(t, "Holdfast-Applied");

	if (t->resent)
		return true;
	return *applied != '\0' ? strcmp(applied, "no") != 0 : t->sent && t->status / 100 != 4;
}

/* Does the answer also speak for earlier attempts? A refusal that came before the key was looked up does not. */
static bool settles_doubt(const struct verdict *v)
{
	return v->status == EXIT_OK ||
	       (v->trip->fault == FAULT_NONE && *trip_header(v->trip, "Holdfast-Replayed") != '\0') ||
	       strcmp(doc_text(trip_json(v->trip), "code"), "condition") == 0;
}

static int64_t ms_until_deadline(const struct failover *f)
{
	return span_to_ms(instant_between(clock_now(), f->deadline));
}

/* A request that waits for a lock is rightly silent. */
static bool may_overlap(const struct query *q)
{
	return q->repeat != REPEAT_NEVER && (q->wait.ns == 0 || q->sink != NULL);
}

static void launch_attempt(struct failover *f)
{
	struct query *q = f->q;
	/* A node that hangs must leave time for the others. */
	int64_t shares = q->repeat == REPEAT_NEVER ? 1
			 : q->heartbeats           ? SHARES_MOST
						   : (int64_t)MIN(endpoints_count(), SHARES_MOST);
	int64_t left_ms = MAX(ms_until_deadline(f), 1),
		share_ms = MIN(left_ms, span_to_ms(q->timeout) / shares);
	size_t target_size = q->target.size, headers_size = q->headers.size;
	struct attempt *a = &f->open[f->count++];

	*a = (struct attempt){ .position = position, .token_edition = bearer_edition() };
	if (*cluster_id() != '\0')
		query_header(q, CLUSTER_HEADER, cluster_id());
	/* The node gives up before we do, so that it can tell us why, and whether the write was applied. */
	if (q->sink == NULL && !q->untimed) {
		query_number(q, "timeout", share_ms * 3 / 4 + 1);
		buf_append_text(&q->target, "ms");
	}
	/* Other idle connections may lead to the node that has just failed. */
	q->fresh = f->failures > 0;
	a->trip = trip_start(
	    endpoints_at(position), q, span_ms(may_overlap(q) && q->sink == NULL ? left_ms : share_ms));
	q->target.size = target_size;
	q->headers.size = headers_size;
	f->next_at = INSTANT_NEVER;
}

static void plan_next_attempt(struct failover *f)
{
	bool round_ends = ++f->failures % endpoints_count() == 0;

	failover_move_on();
	if (!round_ends || f->hope)
		f->next_at = instant_add(clock_now(), span_ms(round_ends ? PAUSE_MS : 0));
}

static bool is_attempt_due(struct failover *f)
{
	if (f->next_at.ns == INSTANT_NEVER.ns)
		return false;
	if (ms_until_deadline(f) <= MIN(span_to_ms(f->q->timeout) / 4, ATTEMPT_MS_LEAST))
		f->next_at = INSTANT_NEVER;
	return instant_passed(f->next_at, clock_now()) && f->count < SHARES_MOST;
}

/*
 * A token is revoked a moment before its file has the new one. The refused token is not sent again meanwhile, since a node
 * may ban an address for that.
 */
static bool await_new_token(struct failover *f, unsigned refused)
{
	bool patient = token_has_worked && bearer_rotates() && (f->q->persistent || !token_is_given_up);

	while (bearer_edition() == refused) {
		if (!patient || ms_until_deadline(f) <= 0 || (f->q->tick != NULL && !f->q->tick(f->q->arg))) {
			token_is_given_up |= ms_until_deadline(f) <= 0;
			return false;
		}
		usleep(PAUSE_MS * 1000);
	}
	return true;
}

/* A full disk may have room for a delete, but not for the answer that its key remembers. Without the key, no other attempt may have
 * taken effect or be under way. */
static bool should_drop_key(const struct failover *f, struct trip *t)
{
	return f->q->repeat == REPEAT_WITH_KEY && strcmp(f->q->method, "DELETE") == 0 && !f->doubt &&
	       f->count == 0 && strcmp(doc_text(trip_json(t), "code"), "full") == 0;
}

static void on_attempt_failed(struct failover *f, const struct attempt *a)
{
	struct trip *t = a->trip;

	json_object_set_new(f->verdict.problems, t->url, json_string_nocheck(trip_problem(t)));
	if (should_drop_key(f, t))
		query_drop_key(f->q);
	/* 421 comes from the port of [consul] listen, which will never do better. */
	f->hope |= (t->sent && t->fault != FAULT_TLS && t->status != 421) || t->fault == FAULT_SILENCE;
	f->foreign_answers = t->fault == FAULT_FOREIGN ? f->foreign_answers + 1 : 0;
	f->met_foreign |= t->fault == FAULT_FOREIGN;
	f->met_own |= t->streamed || (t->status != 0 && *trip_header(t, CLUSTER_HEADER) != '\0');
	f->decided = t->streamed || (f->doubt && f->q->repeat == REPEAT_NEVER) ||
		     f->foreign_answers >= MAX(endpoints_count(), SHARES_MOST);
	if (!a->overtaken)
		plan_next_attempt(f);
}

static void on_attempt_ended(struct failover *f, const struct attempt *a)
{
	struct verdict *v = &f->verdict;

	trip_free(v->trip);
	v->trip = a->trip;
	v->status = verdict_judge_trip(a->trip);
	v->reached |= *trip_header(a->trip, "Holdfast-Revision") != '\0';
	f->doubt |= f->q->repeat != REPEAT_FREELY && may_have_applied(a->trip);
	if (v->status == EXIT_OK || a->trip->streamed) {
		token_has_worked = true;
		token_is_given_up = false;
	}
	if (a->trip->fault == FAULT_STOPPED) {
		f->decided = true;
	} else if (v->status == EXIT_UNAVAILABLE) {
		on_attempt_failed(f, a);
	} else if (a->trip->status == 401 && await_new_token(f, a->token_edition)) {
		f->next_at = clock_now();
	} else {
		cluster_adopt(trip_header(a->trip, CLUSTER_HEADER));
		while (a->overtaken && (position - a->position) % endpoints_count() != 0)
			failover_move_on();
		f->decided = true;
	}
}

static struct attempt take_attempt(struct failover *f, size_t i)
{
	struct attempt a = f->open[i];

	f->open[i] = f->open[--f->count];
	return a;
}

static void drop_attempt(struct failover *f, size_t i)
{
	struct attempt a = take_attempt(f, i);

	f->doubt |= f->q->repeat != REPEAT_FREELY && a.trip->sent;
	trip_free(a.trip);
}

static void review_attempt(struct failover *f, size_t i)
{
	struct attempt *a = &f->open[i];

	if (f->q->streaming != NULL && f->q->streaming != a->trip) {
		drop_attempt(f, i);
	} else if (trip_check(a->trip)) {
		struct attempt ended = take_attempt(f, i);

		on_attempt_ended(f, &ended);
	} else if (may_overlap(f->q) && !a->overtaken && !a->trip->streamed &&
		   trip_silence(a->trip).ns > MIN(f->q->timeout.ns / SHARES_MOST, silence_most.ns)) {
		a->overtaken = f->hope = true;
		plan_next_attempt(f);
	}
}

static void advance_failover(struct failover *f)
{
	if (f->q->streaming == NULL && is_attempt_due(f))
		launch_attempt(f);
	trips_advance();
	for (size_t i = f->count; i-- > 0 && !f->decided;)
		review_attempt(f, i);
	if (f->decided || f->q->tick == NULL || f->q->tick(f->q->arg))
		return;
	f->next_at = INSTANT_NEVER;
	for (size_t i = 0; i < f->count; i++)
		trip_stop(f->open[i].trip);
	for (size_t i = f->count; i-- > 0 && !f->decided;)
		review_attempt(f, i);
}

struct verdict failover_try(struct query *q)
{
	struct failover f = { .q = q,
		.verdict.problems = json_object(),
		.deadline = instant_add(clock_now(), q->timeout),
		.hope = q->persistent };
	struct verdict *v = &f.verdict;

	q->confined = true;
	launch_attempt(&f);
	while (!f.decided && (f.count > 0 || f.next_at.ns != INSTANT_NEVER.ns))
		advance_failover(&f);
	while (f.count > 0)
		drop_attempt(&f, 0);
	assert(v->trip != NULL);
	v->all_foreign = v->trip->fault == FAULT_FOREIGN && f.foreign_answers >= endpoints_count();
	v->foreign = v->all_foreign || (f.met_foreign && !f.met_own && v->status == EXIT_UNAVAILABLE &&
					   v->trip->fault != FAULT_STOPPED);
	if (v->foreign)
		v->status = EXIT_COMPACTED;
	if (f.doubt && !settles_doubt(v))
		v->status = EXIT_UNKNOWN;
	query_free(q);
	return *v;
}

json_t *failover_ask(struct query *q)
{
	struct verdict v = failover_try(q);
	json_t *answer;

	verdict_require(&v);
	if ((answer = json_incref(trip_json(v.trip))) == NULL)
		quit(EXIT_FAILED, "the response from %s is not JSON", endpoints_at(position));
	verdict_free(&v);
	return answer;
}
