#include "ctl/failover.h"

#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/endpoints.h"

#define PAUSE_MS 100
#define ATTEMPT_MS_LEAST 1000
#define SHARES_MOST 3

/* The errors of the API that have a status or a piece of advice of their own. */
static const struct refusal {
	const char *code;
	enum exit_status status;
	const char *advice;
} refusals[] = {
	{ "not_found", EXIT_ABSENT, NULL },
	{ "no_lease", EXIT_ABSENT, NULL },
	{ "no_principal", EXIT_ABSENT, "try: holdfastctl access list" },
	{ "condition", EXIT_CONDITION,
	    "the revision of a key is \"modify\" in: holdfastctl get KEY -o json" },
	{ "fence", EXIT_CONDITION, "the fence comes from --fence or HOLDFAST_FENCE" },
	{ "held", EXIT_CONDITION, "try a longer --wait" },
	{ "unauthenticated", EXIT_DENIED, "name a valid token with --token-file or HOLDFAST_TOKEN" },
	{ "forbidden", EXIT_DENIED, NULL },
	{ "compacted", EXIT_COMPACTED, NULL },
	{ "no_admin", EXIT_FAILED, "try: holdfastctl access set NAME --admin" },
	{ "id_in_use", EXIT_FAILED, "if that member is gone for good, add --replace" },
	{ "unreachable", EXIT_FAILED, "start the node first, and give its peer address" },
	{ "no_quorum", EXIT_FAILED, "try: holdfastctl status" },
	{ NULL, EXIT_FAILED, NULL },
};

static size_t position;

size_t failover_position(void)
{
	return position;
}

void failover_move_on(void)
{
	position++;
}

static const struct refusal *find_refusal(struct trip *t)
{
	const struct refusal *r = refusals;

	while (r->code != NULL && strcmp(r->code, doc_text(trip_json(t), "code")) != 0)
		r++;
	return r;
}

/* EXIT_UNAVAILABLE means that another node, or a later attempt, may do better. */
static enum exit_status judge_trip(struct trip *t)
{
	bool passing = t->status >= 500 || t->status == 408 || t->status == 429;

	if (t->fault != FAULT_NONE || *trip_header(t, "Holdfast-Revision") == '\0')
		return EXIT_UNAVAILABLE;
	if (t->status / 100 == 2)
		return EXIT_OK;
	return passing && find_refusal(t)->code == NULL ? EXIT_UNAVAILABLE : find_refusal(t)->status;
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

static struct trip *attempt_query(const char *url, struct query *q, int64_t left_ms)
{
	/* A node that hangs must leave time for the others. */
	int64_t shares = q->repeat == REPEAT_NEVER ? 1 : (int64_t)MIN(endpoints_count(), SHARES_MOST);
	int64_t limit_ms = MIN(left_ms, span_to_ms(q->timeout) / shares);
	size_t size = q->target.size;
	struct trip *t;

	/* The node gives up before we do, so that it can tell us why, and whether the write was applied. */
	if (q->sink == NULL) {
		query_number(q, "timeout", limit_ms * 3 / 4 + 1);
		buf_append_text(&q->target, "ms");
	}
	t = trip_start(url, q, span_ms(limit_ms));
	q->target.size = size;
	trip_finish(t);
	return t;
}

struct verdict failover_try(struct query *q)
{
	struct verdict v = { .problems = json_object() };
	struct instant deadline = instant_add(clock_now(), q->timeout);
	int64_t left_ms = span_to_ms(q->timeout), least_ms = MIN(left_ms / 4, ATTEMPT_MS_LEAST);
	bool doubt = false, hope = q->persistent;
	size_t attempts = 0;

	do {
		const char *url = endpoints_at(position);

		trip_free(v.trip);
		v.trip = attempt_query(url, q, left_ms);
		v.status = judge_trip(v.trip);
		doubt |= q->repeat != REPEAT_FREELY && may_have_applied(v.trip);
		if (v.status != EXIT_UNAVAILABLE || v.trip->fault == FAULT_STOPPED)
			break;
		json_object_set_new(v.problems, url, json_string_nocheck(trip_problem(v.trip)));
		failover_move_on();
		hope |= v.trip->sent && v.trip->fault != FAULT_TLS;
		if (v.trip->streamed || (doubt && q->repeat == REPEAT_NEVER))
			break;
		if (++attempts % endpoints_count() == 0) {
			if (!hope || (q->tick != NULL && !q->tick(q->arg)))
				break;
			usleep(PAUSE_MS * 1000);
		}
	} while ((left_ms = span_to_ms(instant_between(clock_now(), deadline))) > least_ms);
	if (doubt && !settles_doubt(&v))
		v.status = EXIT_UNKNOWN;
	query_free(q);
	return v;
}

void verdict_free(struct verdict *v)
{
	trip_free(v->trip);
	json_decref(v->problems);
}

static const char *choose_advice(const struct verdict *v)
{
	if (v->status == EXIT_UNKNOWN)
		return "the change may or may not have taken effect; check before you repeat it";
	if (v->trip->fault == FAULT_TLS || v->trip->fault == FAULT_CERTIFICATE)
		return "check the scheme of the endpoints, --tls-ca, --tls-certificate and --tls-key";
	if (!v->trip->sent)
		return "is holdfastd running there? Name the nodes with --endpoints, or try: holdfastctl "
		       "doctor";
	return v->status == EXIT_UNAVAILABLE ? "try: holdfastctl doctor" : find_refusal(v->trip)->advice;
}

void verdict_explain(const struct verdict *v)
{
	if (v->status == EXIT_UNAVAILABLE || v->status == EXIT_UNKNOWN)
		for (void *at = json_object_iter(v->problems); at != NULL;
		     at = json_object_iter_next(v->problems, at))
			remark("%s: %s", json_object_iter_key(at),
			    json_string_value(json_object_iter_value(at)));
	if (judge_trip(v->trip) != EXIT_UNAVAILABLE || v->trip->fault == FAULT_STOPPED)
		remark("%s", trip_problem(v->trip));
	if (choose_advice(v) != NULL)
		remark("%s", choose_advice(v));
}

void verdict_require(const struct verdict *v)
{
	if (v->status == EXIT_OK)
		return;
	verdict_explain(v);
	fflush(NULL);
	_exit((int)v->status);
}

int verdict_conclude(struct verdict *v)
{
	if (v->status != EXIT_OK)
		verdict_explain(v);
	verdict_free(v);
	return (int)v->status;
}

json_t *failover_ask(struct query *q)
{
	struct verdict v = failover_try(q);
	json_t *answer;

	verdict_require(&v);
	if ((answer = json_incref(trip_json(v.trip))) == NULL)
		quit(EXIT_FAILED, "the answer of %s is not JSON", endpoints_at(position));
	verdict_free(&v);
	return answer;
}
