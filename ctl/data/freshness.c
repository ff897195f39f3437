#include "ctl/data/freshness.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ctl/client/census.h"
#include "ctl/client/failover.h"

/* A backup is needed most when there is no leader, so the search for one is short. */
#define PATIENCE_MS_MOST 3000

static bool is_level(const char *level)
{
	return option_given(OPT_LEVEL) && strcmp(option_text(OPT_LEVEL), level) == 0;
}

static bool must_be_current(void)
{
	return option_given(OPT_LEVEL) && !is_level("stale");
}

static long long read_header_number(struct trip *t, const char *name)
{
	const char *text = trip_header(t, name);

	return *text != '\0' ? strtoll(text, NULL, 10) : -1;
}

/* The read also leads to an endpoint that has a leader. */
struct freshness freshness_begin(void)
{
	struct freshness f = { .present = -1 };
	struct query q;
	struct verdict v;

	if (is_level("stale"))
		return f;
	q = query_new("GET", "/v1/kv?keys=1&limit=1");
	if (!must_be_current())
		q.timeout.ns = MIN(q.timeout.ns, span_ms(PATIENCE_MS_MOST).ns);
	v = failover_try(&q);
	if (v.status == EXIT_OK)
		f.present = read_header_number(v.trip, "Holdfast-Revision");
	f.picky = v.status == EXIT_OK || must_be_current();
	verdict_free(&v);
	return f;
}

const char *freshness_screen(struct freshness *f, struct trip *t)
{
	f->revision = read_header_number(t, "Holdfast-Revision");
	f->age_ms = read_header_number(t, "Holdfast-Age");
	/* A node that is cut off cannot know that it is current. */
	f->current = strcmp(trip_header(t, "Holdfast-Stale"), "false") == 0 ||
		     (f->present >= 0 && f->revision >= f->present);
	if (f->current || !f->picky)
		return NULL;
	f->declined = true;
	return "its state is not known to be current";
}

bool freshness_relent(struct freshness *f)
{
	if (!f->picky || !f->declined || must_be_current())
		return false;
	f->picky = false;
	return true;
}

/* A node that is cut off cannot know what it lacks, but we may reach the others. */
static long long find_newest_revision(const struct freshness *f, const char *cluster)
{
	long long newest = f->present;
	struct census c;

	census_take(&c, (struct span){ MIN(census_patience().ns, span_ms(PATIENCE_MS_MOST).ns) });
	for (const struct site *s = c.sites; s < c.sites + c.count; s++)
		if (strcmp(doc_text(s->status, "cluster"), cluster) == 0)
			newest = MAX(newest, doc_number(s->status, "revision"));
	census_free(&c);
	return newest;
}

bool freshness_report(const struct freshness *f, json_t *report)
{
	SCOPED_BUF text = { 0 };
	long long newest;

	json_object_set_new(report, "stale", json_boolean(!f->current));
	if (f->current)
		return true;
	if ((newest = find_newest_revision(f, doc_text(report, "cluster"))) > f->revision) {
		json_object_set_new(report, "behind", json_integer(newest - f->revision));
		buf_printf(&text, "it has revision %lld of %lld", f->revision, newest);
	} else {
		buf_printf(&text,
		    "no leader confirms its revision %lld, though no node that answers has a later one",
		    f->revision);
	}
	if (f->age_ms >= 0) {
		json_object_set_new(report, "age_ms", json_integer(f->age_ms));
		buf_printf(&text, "; its node last heard from a leader %s earlier",
		    quantity_seconds((double)f->age_ms / 1000).text);
	}
	remark("the backup is stale: %s", buf_text(&text));
	return false;
}
