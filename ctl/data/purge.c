/* The command purge. */
#include <stdlib.h>
#include <string.h>

#include "ctl/client/census.h"
#include "ctl/command.h"
#include "ctl/client/failover.h"
#include "common/diagnosis/series.h"
#include "ctl/io/grid.h"
#include "worker/kv/image/image.h"

/* A node answers within three seconds, and is then asked again. */
#define ASK_MS 6000
/* The least time from one request to the next. */
#define PAUSE_MS 200
/* A member that makes no progress for this many times --timeout is missed. */
#define STALL_TIMEOUTS 6

/* The purge of one member. */
struct member_purge {
	const struct site *site;
	struct trip *trip; /* NULL: none is under way */
	struct instant asked, heard;
	struct instant moved; /* when it last made progress */
	char *doing; /* that progress, for people */
	long long bytes; /* of that which are done */
	char *missed; /* why it is given up; NULL: it is not */
	bool done, denied;
};

struct cluster_purge {
	struct member_purge members[SITES_MOST];
	size_t count;
	long long compacted;
	struct query query;
};

/* A compaction up to the first revision changes nothing, and names the highest one so far. */
static long long find_compacted(void)
{
	struct query q = query_new_idempotent("POST", "/v1/compact");
	long long oldest;
	json_t *answer;

	query_json(&q, json_pack("{si}", "revision", 1));
	answer = failover_ask(&q);
	oldest = doc_number(answer, "oldest");
	json_decref(answer);
	return oldest;
}

/* Returns what the member does, for people. The caller frees it. */
static char *describe_member_purge(const json_t *answer)
{
	const char *what =
	    doc_has(answer, "doing") ? doc_text(answer, "doing") : "waiting for the compaction";
	double done = (double)doc_number(answer, "done"), total = (double)doc_number(answer, "total");

	if (total > 0)
		return xasprintf("%s, %s of %s", what, quantity_bytes(done).text, quantity_bytes(total).text);
	return done > 0 ? xasprintf("%s, %s", what, quantity_bytes(done).text) : xstrdup(what);
}

static void note_purge_progress(struct member_purge *m, const json_t *answer)
{
	char *doing = describe_member_purge(answer);
	bool is_news = m->doing == NULL || strcmp(m->doing, doing) != 0;

	if (is_news)
		remark("%s: %s", m->site->name, doing);
	if (is_news || m->bytes != doc_number(answer, "done"))
		m->moved = clock_now();
	m->bytes = doc_number(answer, "done");
	free(m->doing);
	m->doing = doing;
}

static bool is_longer_ago(struct instant since, struct span limit)
{
	return instant_passed(instant_add(since, limit), clock_now());
}

/* A node that restarts begins its purge again when it is asked. */
static void take_purge_answer(const struct cluster_purge *p, struct member_purge *m)
{
	struct trip *t = m->trip;
	json_t *answer = t->status == 200 || t->status == 202 ? trip_json(t) : NULL;

	if (answer == NULL || strcmp(doc_text(answer, "node"), m->site->name) != 0) {
		bool may_pass = answer != NULL || t->status == 0 || t->status == 503 || t->status == 504;

		m->denied = trip_is_denied(t);
		if (!may_pass || is_longer_ago(m->heard, p->query.timeout))
			m->missed =
			    xstrdup(answer != NULL ? "another node answers at its address" : trip_problem(t));
		return;
	}
	m->heard = clock_now();
	m->done = doc_number(answer, "purged") >= p->compacted;
	if (m->done)
		return;
	note_purge_progress(m, answer);
	if (is_longer_ago(m->moved, span_times(p->query.timeout, STALL_TIMEOUTS)))
		m->missed = xasprintf("it is still %s", m->doing);
}

/* Returns whether the member is still at work. */
static bool advance_member_purge(struct cluster_purge *p, struct member_purge *m)
{
	if (m->trip != NULL && trip_check(m->trip)) {
		take_purge_answer(p, m);
		trip_free(m->trip);
		m->trip = NULL;
	}
	if (m->done || m->missed != NULL)
		return false;
	if (m->trip == NULL && is_longer_ago(m->asked, span_ms(PAUSE_MS))) {
		m->asked = clock_now();
		m->trip = trip_start(m->site->url, &p->query, span_ms(ASK_MS));
	}
	return true;
}

static void purge_members(struct cluster_purge *p, const struct census *c)
{
	for (size_t i = 0; i < c->count; i++) {
		const struct site *s = &c->sites[i];

		if (s->member != NULL)
			p->members[p->count++] = (struct member_purge){ .site = s,
				.heard = clock_now(),
				.missed = s->status == NULL       ? xstrdup(site_problem(s))
					  : site_is_foreign(c, s) ? xstrdup("it belongs to another cluster")
								  : NULL };
	}
	for (bool works = true; works; trips_advance()) {
		works = false;
		for (size_t i = 0; i < p->count; i++)
			works |= advance_member_purge(p, &p->members[i]);
	}
}

static void print_purges(const struct cluster_purge *p)
{
	struct grid g = grid_new("NODE RESULT");

	for (size_t i = 0; i < p->count; i++) {
		const struct member_purge *m = &p->members[i];

		grid_add_text(&g, m->site->name);
		if (m->done)
			grid_add(&g, COLOUR_NONE, "purged up to revision %lld", p->compacted);
		else
			grid_add(&g, COLOUR_RED, "missed: %s", m->missed);
	}
	grid_finish(&g);
}

static void print_purges_as_json(const struct cluster_purge *p)
{
	json_t *members = json_array(), *all;

	for (size_t i = 0; i < p->count; i++) {
		const struct member_purge *m = &p->members[i];

		json_array_append_new(
		    members, json_pack("{s:s, s:b, s:o*}", "node", m->site->name, "purged", m->done,
				 "problem", m->done ? NULL : json_string(m->missed)));
	}
	all = json_pack("{s:I, s:o}", "compacted", (json_int_t)p->compacted, "members", members);
	doc_print(stdout, all);
	json_decref(all);
}

static void explain_what_stays(long long compacted, long long present)
{
	if (present > compacted)
		remark("values that were replaced or deleted after revision %lld remain, and the current "
		       "revision is %lld; to remove them too, which discards the history of all keys: "
		       "holdfastctl compact %lld && holdfastctl purge",
		    compacted, present, present);
}

static void warn_of_backup_target(const struct census *c)
{
	struct trip *metrics[SITES_MOST];
	bool has_target = false;

	census_fetch(c, "/metrics", metrics);
	for (size_t i = 0; i < c->count; i++)
		has_target |= series_value(trip_text(metrics[i]), "holdfast_backup_continuous") > 0;
	census_forget(c, metrics);
	if (has_target)
		remark("a purge does not reach [backup] target or a standby. The cluster now writes a new "
		       "full backup, unless it has one from after the compaction. The values leave the "
		       "target once that backup is older than [backup] retention, and the cluster has taken "
		       "a write since then");
}

int command_purge(const struct call *call)
{
	struct cluster_purge p = { .compacted = find_compacted() };
	int status = EXIT_OK;
	struct census c;

	(void)call;
	if (p.compacted <= 1)
		remark("nothing is compacted yet, so all old values remain");
	census_demand(&c);
	p.query = query_new("POST", "/v1/purge");
	purge_members(&p, &c);
	(option_wants_json() ? print_purges_as_json : print_purges)(&p);
	output_flush(stdout);
	explain_what_stays(p.compacted, doc_number(c.view, "revision"));
	warn_of_backup_target(&c);
	for (size_t i = 0; i < p.count; i++) {
		if (!p.members[i].done && status != EXIT_DENIED)
			status = p.members[i].denied ? EXIT_DENIED : EXIT_UNHEALTHY;
		free(p.members[i].doing);
		free(p.members[i].missed);
	}
	if (status != EXIT_OK)
		remark("the members that were missed may still have compacted values; repeat this when they "
		       "are healthy");
	query_free(&p.query);
	census_free(&c);
	return status;
}
