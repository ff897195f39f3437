/* The commands lock and run. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "ctl/command.h"
#include "ctl/client/bearer.h"
#include "ctl/locks/key_locks.h"
#include "ctl/job/signals.h"
#include "ctl/job/tenure.h"

#define LOCKS_PATH "/v1/locks/"
#define CHECKS_PER_TIMEOUT 4
#define WAIT_MS_MOST (24 * 3600 * 1000)
#define QUIET_MS 500 /* a shorter wait is not worth a message */
#define PAUSE_US 200000

struct candidacy {
	const char *name;
	struct tenure tenure;
	struct buf path;
	struct instant deadline, checked;
	bool looked, announced; /* it has asked for whom it waits, and told the user */
	bool waits; /* the request has a `wait` */
	bool withdrawn; /* we have given the request up, to send a new one */
	/* The last check has found that the request should have ended, or has never arrived. */
	bool unanswered;
	int status;
};

static bool may_wait_longer(const struct candidacy *c)
{
	return !instant_passed(c->deadline, clock_now());
}

static void note_cut_off(struct candidacy *c, const struct verdict *v)
{
	if (!c->tenure.cut_off)
		remark("%s; still waiting for the lock %s", trip_problem(v->trip), c->name);
	c->tenure.cut_off = true;
}

/* Endpoints that refuse, or at which something else answers, are probably wrong, and not worth a wait. */
static int obtain_lease(struct candidacy *c)
{
	for (bool reached = c->tenure.lease != 0; signals_status() == 0; usleep(PAUSE_US)) {
		struct verdict v = tenure_grant(&c->tenure);

		reached |= v.reached || (v.trip->sent && v.trip->fault == FAULT_SILENCE);
		if ((v.status != EXIT_UNAVAILABLE && v.status != EXIT_UNKNOWN) || !reached ||
		    !may_wait_longer(c))
			return verdict_conclude(&v);
		note_cut_off(c, &v);
		verdict_free(&v);
	}
	return signals_status();
}

static bool is_unsignalled(void *arg)
{
	(void)arg;
	return signals_status() == 0;
}

/* A waiter has nothing to lose but its place. So it outlasts an outage, and replaces a lease that has run out. */
static int keep_waiters_lease(struct candidacy *c)
{
	struct verdict v;

	if (signals_status() != 0 || !tenure_is_due(&c->tenure))
		return signals_status();
	v = tenure_renew(&c->tenure, is_unsignalled);
	if (signals_status() != 0) {
		verdict_free(&v);
		return signals_status();
	}
	if (v.status == EXIT_UNAVAILABLE && may_wait_longer(c)) {
		note_cut_off(c, &v);
		verdict_free(&v);
		return EXIT_OK;
	}
	if (v.status == EXIT_ABSENT && tenure_may_have_expired(&c->tenure) && may_wait_longer(c)) {
		remark("the lease expired while waiting; queueing for the lock %s again", c->name);
		verdict_free(&v);
		return obtain_lease(c);
	}
	c->tenure.cut_off = v.status == EXIT_UNAVAILABLE;
	return verdict_conclude(&v);
}

static void announce_wait(struct candidacy *c, const json_t *lock)
{
	if (c->announced || doc_number(lock, "place") == 0)
		return;
	c->announced = true;
	if (doc_is(lock, "held"))
		remark("waiting for the lock %s, at place %lld in line; the holder is \"%.200s\"", c->name,
		    doc_number(lock, "place"), doc_text(lock, "value"));
	else
		remark("waiting for the lock %s, at place %lld in line; it is delayed", c->name,
		    doc_number(lock, "place"));
}

/* The request for the lock is rightly silent. Only another request can tell whether its connection leads nowhere. */
static bool is_bid_lost(struct candidacy *c)
{
	struct span period = { MIN(option_span(OPT_TIMEOUT).ns, c->tenure.ttl.ns) / CHECKS_PER_TIMEOUT };
	bool suspected = c->unanswered;
	struct query q;
	struct verdict v;

	if (!instant_passed(instant_add(c->checked, c->looked ? period : span_ms(QUIET_MS)), clock_now()))
		return false;
	c->looked = true;
	q = query_new("GET", buf_text(&c->path));
	query_number(&q, "lease", (long long)c->tenure.lease);
	q.timeout = period;
	v = failover_try(&q);
	c->unanswered = v.status == EXIT_OK && doc_number(trip_json(v.trip), "place") == 0;
	if (v.status == EXIT_OK)
		announce_wait(c, trip_json(v.trip));
	c->checked = clock_now();
	verdict_free(&v);
	return suspected && c->unanswered;
}

/* If a renewal had to leave the node, the request for the lock leaves it too. */
static bool keeps_waiting(void *arg)
{
	struct candidacy *c = arg;
	size_t position = failover_position();
	uint64_t lease = c->tenure.lease;

	c->status = keep_waiters_lease(c);
	c->withdrawn = c->status == EXIT_OK && c->waits &&
		       (failover_position() != position || c->tenure.lease != lease || is_bid_lost(c));
	return c->status == EXIT_OK && !c->withdrawn;
}

static json_t *describe_bidder(void)
{
	struct utsname host;

	if (option_given(OPT_VALUE))
		return json_string(option_text(OPT_VALUE));
	uname(&host);
	return json_sprintf("%s %d", host.nodename, (int)getpid());
}

static struct verdict bid_for_lock(struct candidacy *c)
{
	struct query q = query_new("POST", buf_text(&c->path));
	long long ms = span_to_ms(instant_between(clock_now(), c->deadline));

	ms = MIN(MAX(ms, 0), WAIT_MS_MOST);
	query_json(&q, json_pack("{sososo*}", "lease", json_sprintf("%lld", (long long)c->tenure.lease),
			   "value", describe_bidder(), "wait", ms > 0 ? json_sprintf("%lldms", ms) : NULL));
	/* The lease is the idempotency key: it gets the same token, or the same place in line. */
	q.repeat = REPEAT_FREELY;
	q.wait = span_ms(ms);
	q.tick = keeps_waiting;
	q.arg = c;
	q.persistent = c->waits = ms > 0;
	c->checked = clock_now();
	c->withdrawn = c->unanswered = false;
	return failover_try(&q);
}

static int win_lock(struct candidacy *c)
{
	while (c->status == EXIT_OK && (c->status = keep_waiters_lease(c)) == EXIT_OK) {
		const uint64_t lease = c->tenure.lease;
		struct verdict v = bid_for_lock(c);
		bool again = (v.status == EXIT_CONDITION || v.status == EXIT_UNAVAILABLE) &&
			     (may_wait_longer(c) || c->withdrawn);

		/* What a lease has won is lost with it. */
		again |=
		    c->tenure.lease != lease ||
		    (v.status == EXIT_ABSENT && tenure_may_have_expired(&c->tenure) && may_wait_longer(c));
		/* The job needs a lease that was renewed. Asking again gives the same token. */
		again |= v.status == EXIT_OK && c->tenure.cut_off && tenure_is_due(&c->tenure) &&
			 may_wait_longer(c);
		/* The token may have been rotated during the wait. A renewal finds out. */
		if (v.trip->status == 401 && c->waits && bearer_rotates()) {
			tenure_make_due(&c->tenure);
			again = true;
		}
		if (c->status == EXIT_OK && !again) {
			if (v.status == EXIT_CONDITION && doc_has(trip_json(v.trip), "value"))
				remark("the holder is \"%s\"", doc_text(trip_json(v.trip), "value"));
			c->tenure.cut_off = v.status == EXIT_UNAVAILABLE;
			c->tenure.token = doc_number(trip_json(v.trip), "token");
			return verdict_conclude(&v);
		}
		if (v.status == EXIT_UNAVAILABLE && v.trip->fault != FAULT_STOPPED)
			note_cut_off(c, &v);
		verdict_free(&v);
	}
	return c->status;
}

/* A token may lack grants for keys. Then each run of a script would leave refusals in the audit log. */
static void warn_of_key_lock(const char *name)
{
	json_t *other = bearer_token() == NULL || output_is_for_person(stderr) ? key_locks_find(name) : NULL;

	if (other != NULL)
		remark("another lock with this name is held by %s; the two do not exclude each other",
		    doc_text(other, "value"));
	json_decref(other);
}

int command_lock(const struct call *call)
{
	struct candidacy c = { .name = call->words[0], .deadline = INSTANT_NEVER };
	int status;

	if (option_given(OPT_WAIT))
		c.deadline = instant_add(clock_now(), option_span(OPT_WAIT));
	if ((status = obtain_lease(&c)) != EXIT_OK)
		return status;
	signals_catch();
	warn_of_key_lock(c.name);
	buf_append_text(&c.path, LOCKS_PATH);
	percent_encode(&c.path, bytes_text(call->words[0]));
	if ((status = win_lock(&c)) == EXIT_OK) {
		char *fence = xasprintf("%s=%lld", buf_text(&c.path) + strlen(LOCKS_PATH), c.tenure.token);

		setenv("HOLDFAST_FENCE", fence, 1);
		free(fence);
		c.tenure.lock_path = buf_text(&c.path);
		status = tenure_run(&c.tenure, call->program);
	}
	tenure_end(&c.tenure);
	buf_free(&c.path);
	return status;
}

static int register_key(const struct tenure *t, const char *key, const char *value)
{
	struct query q = query_new_keyed("PUT", "/v1/kv/");
	struct verdict v;

	percent_encode(&q.target, bytes_text(key));
	query_number(&q, "lease", (long long)t->lease);
	query_fence(&q);
	buf_append_text(&q.body, value != NULL ? value : "");
	v = failover_try(&q);
	return verdict_conclude(&v);
}

int command_run(const struct call *call)
{
	struct tenure t = tenure_begin();
	int status = call->words[0] != NULL ? register_key(&t, call->words[0], call->words[1]) : EXIT_OK;

	if (status == EXIT_OK)
		status = tenure_run(&t, call->program);
	tenure_end(&t);
	return status;
}
