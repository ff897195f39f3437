#include "ctl/job/tenure.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/client/bearer.h"
#include "ctl/job/job.h"
#include "ctl/locks/lease.h"
#include "ctl/cli/settings.h"
#include "ctl/job/signals.h"
#include "common/text/text.h"

#define TTL_DEFAULT "15s"
#define GRACE_MS_LEAST 10000
#define LAST_TRY_MS 1000
#define MOMENT_US 20000

/* Percent of the time to live, since the last renewal. The rest allows for clocks of different speed. */
enum { RENEW_AT = 20, TERMINATE_AT = 70, KILL_AT = 90 };

/* The timeout may be longer than the lease lives, and one silent connection must not use that up. */
static void hurry_for_lease(uint64_t ttl_ms)
{
	failover_limit_silence(span_ms((int64_t)(ttl_ms / 3)));
}

static struct instant instant_of_mark(const struct tenure *t, int percent)
{
	return instant_add(t->renewed, (struct span){ t->ttl.ns / 100 * percent });
}

static struct span time_until_mark(const struct tenure *t, int percent)
{
	return instant_between(clock_now(), instant_of_mark(t, percent));
}

static bool is_past_mark(const struct tenure *t, int percent)
{
	return span_to_ms(time_until_mark(t, percent)) <= 0;
}

static struct verdict renew_tenure(struct tenure *t, struct span within, bool (*tick)(void *))
{
	struct query q = lease_query_renew(t->lease);
	struct verdict v;
	uint64_t ms;

	q.timeout.ns = MIN(q.timeout.ns, within.ns);
	q.persistent = true;
	q.tick = tick;
	v = failover_try(&q);
	if (v.status == EXIT_OK && text_span_ms(bytes_text(doc_text(trip_json(v.trip), "ttl")), &ms)) {
		t->renewed = v.trip->began;
		t->ttl = span_ms((int64_t)ms);
		hurry_for_lease(ms);
	}
	return v;
}

struct verdict tenure_grant(struct tenure *t)
{
	const char *ttl = option_given(OPT_TTL) ? option_text(OPT_TTL) : TTL_DEFAULT;
	struct query q = lease_query_grant(ttl);
	struct verdict v;
	uint64_t ms;

	if (text_span_ms(bytes_text(ttl), &ms))
		hurry_for_lease(ms);
	v = failover_try(&q);
	/* A renewal is due at once: the grant may be a replay, which says nothing about the time that is left. */
	if (v.status == EXIT_OK)
		*t = (struct tenure){ .lease = argument_number(
					  doc_text(trip_json(v.trip), "lease"), "the new lease") };
	return v;
}

struct tenure tenure_begin(void)
{
	struct tenure t = { .lease = option_number(OPT_LEASE) };

	option_exclude(OPT_LEASE, OPT_TTL);
	if (!option_given(OPT_LEASE)) {
		struct verdict v = tenure_grant(&t);

		verdict_require(&v);
		verdict_free(&v);
	}
	signals_catch();
	return t;
}

void tenure_end(const struct tenure *t)
{
	struct query q;
	struct verdict v;

	if (option_given(OPT_LEASE))
		return;
	q = lease_query_revoke(t->lease);
	if (t->cut_off)
		q.timeout.ns = MIN(q.timeout.ns, span_ms(LAST_TRY_MS).ns);
	v = failover_try(&q);
	if (v.status != EXIT_OK && v.status != EXIT_ABSENT && !v.foreign)
		remark("cannot revoke lease %" PRId64 ", so it is left to expire: %s", (int64_t)t->lease,
		    trip_problem(v.trip));
	verdict_free(&v);
}

bool tenure_is_due(const struct tenure *t)
{
	return is_past_mark(t, RENEW_AT);
}

void tenure_make_due(struct tenure *t)
{
	t->ttl = span_ms(0);
}

bool tenure_may_have_expired(const struct tenure *t)
{
	return is_past_mark(t, KILL_AT);
}

struct verdict tenure_renew(struct tenure *t, bool (*tick)(void *))
{
	return renew_tenure(t, option_span(OPT_TIMEOUT), tick);
}

/* Returns an exit status, and has explained a failure. */
static int keep_tenure(struct tenure *t)
{
	struct verdict v;

	if (!tenure_is_due(t))
		return EXIT_OK;
	v = tenure_renew(t, NULL);
	return verdict_conclude(&v);
}

static bool is_job_running(void *arg)
{
	(void)arg;
	return job_runs();
}

/* A release by somebody else, or a restore, ends the lock but not its lease. */
static bool is_lock_taken_away(const struct tenure *t)
{
	struct query q;
	struct verdict v;
	bool away;

	if (t->lock_path == NULL || is_past_mark(t, RENEW_AT))
		return false;
	q = query_new("GET", t->lock_path);
	q.timeout.ns = MIN(q.timeout.ns, t->ttl.ns / 100 * RENEW_AT);
	q.tick = is_job_running;
	v = failover_try(&q);
	away = v.status == EXIT_OK && doc_number(trip_json(v.trip), "token") != t->token;
	verdict_free(&v);
	return away;
}

static struct job_deadline deadline_of_tenure(const struct tenure *t)
{
	return (struct job_deadline){ instant_of_mark(t, TERMINATE_AT), instant_of_mark(t, KILL_AT) };
}

static const char *explain_lateness(const struct tenure *t)
{
	if (t->denied && !bearer_is_given())
		return "the cluster refuses your sign-in, and it was not renewed in time";
	return t->denied ? "the cluster refuses the token, and its file was not updated in time"
			 : "no node has renewed the lease in time";
}

/* Returns why the program must stop; NULL if it may go on. */
static const char *defend_tenure(struct tenure *t)
{
	struct span left = time_until_mark(t, TERMINATE_AT);
	struct verdict v;

	if (span_to_ms(left) <= 0)
		return explain_lateness(t);
	if (!is_past_mark(t, RENEW_AT))
		return NULL;
	v = renew_tenure(t, left, is_job_running);
	/* A new token may come as long as the lease lasts. */
	t->denied = v.status == EXIT_DENIED && v.trip->status == 401 && bearer_rotates();
	verdict_free(&v);
	if (v.status == EXIT_OK)
		job_set_deadline(deadline_of_tenure(t));
	/* The endpoints that are down may come back as long as the lease lasts. */
	if (v.status == EXIT_OK || v.status == EXIT_UNAVAILABLE || t->denied || (v.foreign && !v.all_foreign))
		return is_lock_taken_away(t) ? "somebody else has released the lock" : NULL;
	if (v.foreign)
		return "the nodes belong to another cluster than the lease";
	return v.status == EXIT_ABSENT ? "the lease has ended" : "the cluster refuses to renew the lease";
}

/* Another holder may be running already, so the job gets no more time than after a missed renewal. */
static struct job_deadline deadline_after_loss(const struct tenure *t)
{
	struct instant now = clock_now();
	struct span notice = { t->ttl.ns / 100 * (KILL_AT - TERMINATE_AT) };

	return (
	    struct job_deadline){ now, instant_least(instant_add(now, notice), instant_of_mark(t, KILL_AT)) };
}

/* Renews until the job's last process has ended. Returns why it cannot; NULL otherwise. */
static const char *cover_job(struct tenure *t)
{
	const char *loss = NULL;

	while (job_runs() && (loss = defend_tenure(t)) == NULL)
		usleep(MOMENT_US);
	if (loss != NULL)
		job_set_deadline(deadline_after_loss(t));
	return loss;
}

static int report_job(const struct tenure *t, struct job_result result, const char *loss, const char *name)
{
	if (result.end == JOB_SWEPT)
		remark("%s left processes behind, which were stopped", name);
	if (loss == NULL && result.end == JOB_OVERDUE)
		loss = explain_lateness(t);
	if (loss == NULL && result.end == JOB_UNGUARDED)
		loss = "the process holdfast-guard was killed";
	if (loss == NULL)
		return result.status;
	remark(
	    result.survivors ? "%s; a process of %s cannot be killed, and still runs" : "%s; %s was stopped",
	    loss, name);
	return EXIT_LOST;
}

int tenure_run(struct tenure *t, char **program)
{
	int status = keep_tenure(t);
	const char *loss;
	char id[24];

	if (status != EXIT_OK)
		return status;
	if (is_past_mark(t, TERMINATE_AT)) {
		remark("the cluster answers too slowly for this time to live; try a longer --ttl");
		return EXIT_LOST;
	}
	snprintf(id, sizeof(id), "%" PRId64, (int64_t)t->lease);
	setenv("HOLDFAST_LEASE", id, 1);
	settings_export();
	job_start(program, deadline_of_tenure(t),
	    option_given(OPT_GRACE) ? option_span(OPT_GRACE)
				    : span_ms(MAX(span_to_ms(t->ttl), GRACE_MS_LEAST)));
	loss = cover_job(t);
	/* Messages come only after the end, since standard error may block. */
	return report_job(t, job_finish(), loss, program[0]);
}
