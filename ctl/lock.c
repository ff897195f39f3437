/* The commands lock and run. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "ctl/command.h"
#include "ctl/credentials.h"
#include "ctl/signals.h"
#include "ctl/tenure.h"

#define LOCKS_PATH "/v1/locks/"
#define CHECKS_PER_TIMEOUT 4
#define WAIT_MS_MOST (24 * 3600 * 1000)

struct candidacy {
	struct tenure tenure;
	struct buf path;
	struct instant deadline, checked;
	bool waits; /* the request has a `wait` */
	bool withdrawn; /* we have given the request up, to send a new one */
	bool
	    unanswered; /* the last check has found that the request should have ended, or has never arrived */
	int status;
};

/* The request for the lock is rightly silent. Only another request can tell whether its connection leads nowhere. */
static bool is_bid_lost(struct candidacy *c)
{
	struct span period = { MIN(option_span(OPT_TIMEOUT).ns, c->tenure.ttl.ns) / CHECKS_PER_TIMEOUT };
	bool suspected = c->unanswered;
	struct query q;
	struct verdict v;

	if (!instant_passed(instant_add(c->checked, period), clock_now()))
		return false;
	q = query_new("GET", buf_text(&c->path));
	query_number(&q, "lease", (long long)c->tenure.lease);
	q.timeout = period;
	v = failover_try(&q);
	c->unanswered = v.status == EXIT_OK && doc_number(trip_json(v.trip), "place") == 0;
	c->checked = clock_now();
	verdict_free(&v);
	return suspected && c->unanswered;
}

/* If a renewal had to leave the node, the request for the lock leaves it too. */
static bool keeps_waiting(void *arg)
{
	struct candidacy *c = arg;
	size_t position = failover_position();

	c->status = signals_status() != 0 ? signals_status() : tenure_keep(&c->tenure);
	c->withdrawn =
	    c->status == EXIT_OK && c->waits && (failover_position() != position || is_bid_lost(c));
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
	c->waits = ms > 0;
	c->checked = clock_now();
	c->withdrawn = c->unanswered = false;
	return failover_try(&q);
}

static int win_lock(struct candidacy *c)
{
	while (c->status == EXIT_OK && (c->status = tenure_keep(&c->tenure)) == EXIT_OK) {
		struct verdict v = bid_for_lock(c);
		bool again = (v.status == EXIT_CONDITION || v.status == EXIT_UNAVAILABLE) &&
			     (!instant_passed(c->deadline, clock_now()) || c->withdrawn);

		/* The token may have been rotated during the wait. A renewal finds out. */
		if (v.trip->status == 401 && c->waits && credentials_token_rotates()) {
			c->tenure.ttl = span_ms(0);
			again = true;
		}
		if (c->status == EXIT_OK && !again) {
			if (v.status == EXIT_CONDITION && doc_has(trip_json(v.trip), "value"))
				remark("the holder is \"%s\"", doc_text(trip_json(v.trip), "value"));
			c->tenure.token = doc_number(trip_json(v.trip), "token");
			return verdict_conclude(&v);
		}
		if (v.status == EXIT_UNAVAILABLE && v.trip->fault != FAULT_STOPPED)
			remark("%s; asking for the lock again", trip_problem(v.trip));
		verdict_free(&v);
	}
	return c->status;
}

int command_lock(const struct call *call)
{
	struct candidacy c = { .tenure = tenure_begin(), .deadline = INSTANT_NEVER };
	int status;

	if (option_given(OPT_WAIT))
		c.deadline = instant_add(clock_now(), option_span(OPT_WAIT));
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
