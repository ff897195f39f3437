#include "ctl/doctor/exam.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ctl/admin/quota.h"
#include "ctl/client/failover.h"
#include "ctl/keys/slash_hint.h"
#include "ctl/locks/lease.h"
#include "ctl/doctor/series.h"

#define WRITES 3
#define PRINCIPAL_PAGES_MAX 1000
#define EMPTY_QUOTAS_MOST 20 /* each costs a request */
#define PAUSE_US 100000
#define SYNCS "holdfast_log_sync_seconds_count"
#define SYNC_SECONDS "holdfast_log_sync_seconds_sum"

static double seconds_between(struct instant from, struct instant to)
{
	return (double)instant_between(from, to).ns / 1e9;
}

static void compare_clock(struct patient *p)
{
	struct trip *t = p->site->trip;
	struct timespec now;

	p->clock_s = NAN;
	if (p->site->status == NULL || trip_date(t) == -1)
		return;
	clock_gettime(CLOCK_REALTIME, &now);
	/* The node has read its clock at some moment of the trip, and has dropped the fraction of the second. */
	p->clock_error_s = 0.5 + seconds_between(t->began, t->ended) / 2;
	p->clock_s = (double)(trip_date(t) - now.tv_sec) - (double)now.tv_nsec / 1e9 +
		     seconds_between(t->ended, clock_now()) + p->clock_error_s;
}

static void admit_patient(struct patient *p, const struct site *s, struct query *probe)
{
	const char *listed = doc_text(s->member, "http");

	p->site = s;
	p->peer = doc_text(s->member != NULL ? s->member : s->status, "peer");
	if (*p->peer != '\0')
		p->knock = trip_knock(p->peer, census_patience());
	if (s->status != NULL && strncmp(listed, "https:", strlen("https:")) == 0 &&
	    strcmp(listed, s->url) != 0)
		p->listed = trip_start(listed, probe, census_patience());
	compare_clock(p);
}

/* A write would make a new node found a cluster of its own, and must not go to the wrong cluster. */
static bool may_try_writes(const struct census *c)
{
	for (const struct site *s = c->sites; s < c->sites + c->count; s++)
		if (s->status != NULL && (!doc_has(s->status, "cluster") || site_is_foreign(c, s)))
			return false;
	return doc_has(c->view, "leader");
}

/* A lease is a log entry that changes no key and no revision, and goes away by itself. */
static void try_writes(struct exam *x)
{
	for (int i = 0; i < WRITES && x->write_problem == NULL; i++) {
		struct query q = lease_query_grant("1s");
		struct verdict v = failover_try(&q);

		x->write_status = (int)v.status;
		if (v.status == EXIT_OK)
			x->write_s = fmin(x->write_s, seconds_between(v.trip->began, v.trip->ended));
		else
			x->write_problem = xstrdup(trip_problem(v.trip));
		verdict_free(&v);
	}
}

/* A write with an unknown outcome may never have reached the followers. */
static bool must_have_synced(const struct exam *x, const json_t *status)
{
	if (!doc_has(status, "leader") || doc_is(status, "full") || doc_has(status, "quarantined"))
		return false;
	return !isnan(x->write_s) || (x->write_status == EXIT_UNKNOWN && doc_is(status, "confirmed"));
}

static void time_syncs(const struct exam *x, struct patient *p, struct trip *before)
{
	double count = series_value(p->metrics, SYNCS), sum = series_value(p->metrics, SYNC_SECONDS);
	double more = count - series_value(before, SYNCS);

	p->sync_s = more > 0 ? (sum - series_value(before, SYNC_SECONDS)) / more : sum / count;
	p->sync_hangs = more == 0 && must_have_synced(x, p->site->status);
}

/* A majority answers a write without the slowest disk, so that one needs more time. */
static void measure_disks(struct exam *x, struct trip **before)
{
	struct instant deadline = instant_add(clock_now(), census_patience());

	for (;; usleep(PAUSE_US)) {
		bool waiting = false;

		census_forget(&x->census, x->metrics);
		census_fetch(&x->census, "/metrics", x->metrics);
		for (size_t i = 0; i < x->census.count; i++) {
			x->patients[i].metrics = x->metrics[i];
			time_syncs(x, &x->patients[i], before[i]);
			waiting |= x->patients[i].sync_hangs;
		}
		if (!waiting || instant_passed(deadline, clock_now()))
			return;
	}
}

static void check_audit_logs(struct exam *x)
{
	struct trip *reports[SITES_MOST];

	census_fetch(&x->census, "/readyz?verbose", reports);
	for (size_t i = 0; i < x->census.count; i++)
		x->patients[i].audit_stuck =
		    reports[i] != NULL && strstr(buf_text(&reports[i]->body), "\nwarn audit:") != NULL;
	census_forget(&x->census, reports);
}

/* Returns the answer of any node of this cluster, or NULL. Such a list needs a leader. */
static json_t *fetch_exam_list(struct exam *x, const char *target)
{
	struct trip *lists[SITES_MOST];
	json_t *list = NULL;

	if (!doc_has(x->census.view, "leader"))
		return NULL;
	census_fetch(&x->census, target, lists);
	for (size_t i = 0; i < x->census.count && list == NULL; i++)
		if (lists[i] != NULL && lists[i]->status == 200 &&
		    !site_is_foreign(&x->census, &x->census.sites[i]))
			list = json_incref(trip_json(lists[i]));
	census_forget(&x->census, lists);
	return list;
}

static json_t *fetch_exam_principals(struct exam *x)
{
	json_t *all = json_array();
	json_t *page = fetch_exam_list(x, "/v1/access");
	struct buf target = { 0 };

	for (int i = 0; i < PRINCIPAL_PAGES_MAX && page != NULL; i++) {
		json_array_extend(all, json_object_get(page, "principals"));
		if (!doc_has(page, "next")) {
			json_decref(page);
			return all;
		}
		buf_append_text(&target, "/v1/access?after=");
		percent_encode(&target, bytes_text(doc_text(page, "next")));
		json_decref(page);
		page = fetch_exam_list(x, buf_text(&target));
		buf_free(&target);
	}
	json_decref(page);
	json_decref(all);
	return NULL;
}

static void check_admins(struct exam *x)
{
	bool is_admin = false;
	json_t *principal;

	for (size_t i = 0; i < x->census.count; i++)
		is_admin |= x->patients[i].config != NULL;
	if (!is_admin)
		return;
	x->principals = fetch_exam_principals(x);
	if (!doc_is(x->census.view, "access"))
		return;
	x->settings = fetch_exam_list(x, "/v1/settings");
	x->admin_by_certificate = x->principals == NULL;
	for (size_t i = 0; (principal = json_array_get(x->principals, i)) != NULL; i++)
		x->admin_by_certificate |= doc_is(principal, "admin") && doc_has(principal, "certificate");
}

static void check_empty_quotas(struct exam *x)
{
	struct buf prefix = { 0 }, similar = { 0 };
	const json_t *quota;

	x->missed = json_array();
	for (size_t i = 0, asked = 0;
	     asked < EMPTY_QUOTAS_MOST && (quota = doc_at(x->quotas, "quotas", i)) != NULL; i++) {
		struct query q;
		json_t *list, *missed;

		if (doc_number(quota, "keys") > 0 || doc_is(quota, "counting") || quota_is_closed(quota) ||
		    !doc_bytes(quota, "prefix", &prefix) || !slash_hint_choose(buf_bytes(&prefix), &similar))
			continue;
		asked++;
		q = slash_hint_query(buf_bytes(&similar));
		list = fetch_exam_list(x, buf_text(&q.target));
		if (doc_number(list, "count") > 0) {
			missed = json_pack("{sI}", "keys", doc_number(list, "count"));
			doc_set_bytes(missed, "prefix", buf_bytes(&prefix));
			doc_set_bytes(missed, "similar", buf_bytes(&similar));
			json_array_append_new(x->missed, missed);
		}
		json_decref(list);
		query_free(&q);
	}
	buf_free(&prefix);
	buf_free(&similar);
}

struct exam *exam_take(bool writes)
{
	struct exam *x = xcalloc(1, sizeof(*x));
	struct census *c = &x->census;
	struct trip *before[SITES_MOST];
	struct query probe = query_new("GET", "/livez");

	x->write_s = NAN;
	census_take(c, census_patience());
	for (size_t i = 0; i < c->count; i++)
		admit_patient(&x->patients[i], &c->sites[i], &probe);
	census_fetch(c, "/v1/config", x->configs);
	for (size_t i = 0; i < c->count; i++) {
		if (x->patients[i].knock != NULL)
			trip_finish(x->patients[i].knock);
		if (x->patients[i].listed != NULL)
			trip_finish(x->patients[i].listed);
		if (x->configs[i] != NULL && x->configs[i]->status == 200)
			x->patients[i].config = trip_json(x->configs[i]);
	}
	query_free(&probe);
	census_fetch(c, "/metrics", before);
	if (writes && may_try_writes(c))
		try_writes(x);
	measure_disks(x, before);
	census_forget(c, before);
	check_audit_logs(x);
	check_admins(x);
	x->quotas = fetch_exam_list(x, "/v1/quotas");
	/* Only an admin is sure to be allowed the similar prefixes, and each node would log a refusal. */
	if (x->principals != NULL || !doc_is(c->view, "access"))
		check_empty_quotas(x);
	return x;
}

void exam_free(struct exam *x)
{
	for (size_t i = 0; i < x->census.count; i++) {
		trip_free(x->patients[i].knock);
		trip_free(x->patients[i].listed);
	}
	census_forget(&x->census, x->configs);
	census_forget(&x->census, x->metrics);
	census_free(&x->census);
	json_decref(x->quotas);
	json_decref(x->missed);
	json_decref(x->principals);
	json_decref(x->settings);
	free(x->write_problem);
	free(x);
}

const char *patient_option(const struct patient *p, const char *section, const char *name)
{
	json_t *o;

	for (size_t i = 0; (o = doc_at(p->config, "options", i)) != NULL; i++)
		if (strcmp(doc_text(o, "section"), section) == 0 && strcmp(doc_text(o, "name"), name) == 0)
			return doc_text(o, "value");
	return NULL;
}

bool patient_has_option(const struct patient *p, const char *section, const char *name, const char *value)
{
	const char *text = patient_option(p, section, name);

	return text != NULL && strcmp(text, value) == 0;
}

double patient_scrub_age_s(const struct patient *p)
{
	double ended = series_value(p->metrics, "holdfast_scrub_last_time_seconds");
	double now = (double)time(NULL) + (isnan(p->clock_s) ? 0 : p->clock_s);

	return ended > 0 ? fmax(0, trunc(now - ended)) : NAN;
}
