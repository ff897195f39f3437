/* The command wait-ready. */
#include <sys/param.h>
#include <unistd.h>

#include "ctl/client/census.h"
#include "ctl/command.h"
#include "ctl/client/endpoints.h"

#define PAUSE_US 100000
#define HINT_MS 10000
#define PATIENCE_MS_LEAST 250
#define PATIENCE_MS_MOST 3000

static struct span patience_until(struct instant deadline)
{
	int64_t left_ms = span_to_ms(instant_between(clock_now(), deadline));

	return span_ms(MAX(PATIENCE_MS_LEAST, MIN(left_ms, PATIENCE_MS_MOST)));
}

static bool probe_ready(const char *url, struct instant deadline, struct buf *why)
{
	struct query q = query_new("GET", "/readyz");
	struct trip *t = trip_start(url, &q, patience_until(deadline));
	bool ready;

	trip_finish(t);
	if (trip_is_denied(t))
		quit(EXIT_DENIED, "%s: %s; try --token-file", url, trip_problem(t));
	if (!(ready = t->status == 200))
		buf_printf(why, "%s: %s", url, trip_problem(t));
	trip_free(t);
	query_free(&q);
	return ready;
}

static bool probe_members(struct instant deadline, struct buf *why)
{
	struct census c;
	bool ready = true;

	census_take(&c, patience_until(deadline));
	for (const struct site *s = c.sites; ready && s < c.sites + c.count; s++) {
		if (trip_is_denied(s->trip))
			census_require(&c);
		if (s->status == NULL)
			buf_printf(why, "%s: %s", s->name, site_problem(s));
		ready = s->status != NULL && probe_ready(s->url, deadline, why);
	}
	census_free(&c);
	return ready;
}

static bool probe_endpoints(struct instant deadline, struct buf *why)
{
	for (size_t i = 0; i < endpoints_count(); i++)
		if (!probe_ready(endpoints_at(i), deadline, why))
			return false;
	return true;
}

int command_wait_ready(const struct call *call)
{
	struct instant deadline = instant_add(clock_now(), option_span(OPT_TIMEOUT));
	struct instant hint_at = instant_add(clock_now(), span_ms(HINT_MS));
	struct buf why = { 0 };

	(void)call;
	while (!(option_given(OPT_CLUSTER) ? probe_members : probe_endpoints)(deadline, &why)) {
		if (instant_passed(deadline, clock_now()))
			quit(EXIT_UNAVAILABLE, "not ready after %s: %s; try: holdfastctl doctor",
			    option_text(OPT_TIMEOUT), buf_text(&why));
		/* A person should not wait out a long timeout to learn of a wrong certificate. */
		if (instant_passed(hint_at, clock_now()) && output_is_for_person(stderr)) {
			remark("still waiting: %s", buf_text(&why));
			hint_at = instant_add(clock_now(), span_ms(HINT_MS));
		}
		buf_free(&why);
		usleep(PAUSE_US);
	}
	return EXIT_OK;
}
