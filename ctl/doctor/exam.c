#include "ctl/doctor/exam.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text/timestamp.h"
#include "common/diagnosis/quota_share.h"
#include "common/diagnosis/series.h"
#include "ctl/client/failover.h"
#include "ctl/doctor/diagnose_outside.h"
#include "ctl/keys/slash_hint.h"
#include "ctl/locks/lease.h"

#define WRITES 3
#define PRINCIPAL_PAGES_MAX 1000
#define EMPTY_QUOTAS_MOST 20 /* each costs a request */
#define PAUSE_US 100000

_Static_assert(SITES_MOST <= PATIENTS_MOST, "each site has a patient");

static double seconds_between(struct instant from, struct instant to)
{
	return (double)instant_between(from, to).ns / 1e9;
}

static void compare_clock(struct patient *p, struct trip *t)
{
	struct timespec now;

	p->clock_s = NAN;
	if (p->status == NULL || trip_date(t) == -1)
		return;
	clock_gettime(CLOCK_REALTIME, &now);
	/* The node has read its clock at some moment of the trip, and has dropped the fraction of the second. */
	p->clock_error_s = 0.5 + seconds_between(t->began, t->ended) / 2;
	p->clock_s = (double)(trip_date(t) - now.tv_sec) - (double)now.tv_nsec / 1e9 +
		     seconds_between(t->ended, clock_now()) + p->clock_error_s;
}

static void admit_patient(struct exam *x, size_t i, struct query *probe)
{
	const struct site *s = &x->census.sites[i];
	const char *listed = doc_text(s->member, "http");
	struct patient *p = &x->evidence.patients[i];

	*p = (struct patient){ .name = s->name, .status = s->status, .member = s->member };
	if (*patient_peer(p) != '\0')
		x->knocks[i] = trip_knock(patient_peer(p), census_patience());
	if (s->status != NULL && strncmp(listed, "https:", strlen("https:")) == 0 &&
	    strcmp(listed, s->url) != 0)
		x->listed[i] = trip_start(listed, probe, census_patience());
	else if (strcmp(s->member != NULL ? listed : doc_text(s->status, "http"), s->url) == 0)
		p->listed_name = TRIAL_WORKS;
	compare_clock(p, s->trip);
}

static void finish_trials(struct exam *x, size_t i)
{
	struct patient *p = &x->evidence.patients[i];
	struct trip *knock = x->knocks[i], *listed = x->listed[i];

	if (knock != NULL) {
		trip_finish(knock);
		p->peer_port = knock->fault == FAULT_NONE ? TRIAL_WORKS : TRIAL_FAILS;
		p->peer_problem = knock->fault == FAULT_NONE ? NULL : trip_problem(knock);
	}
	if (listed != NULL) {
		trip_finish(listed);
		p->listed_name = trip_is_misnamed(listed) ? TRIAL_FAILS
				 : listed->status != 0    ? TRIAL_WORKS
							  : TRIAL_NONE;
	}
	if (p->status == NULL)
		p->silence_text = x->silences[i] = diagnose_silence(x, i, &p->silence);
}

/* Only an admin may read the configuration. Without it, etcd's metrics tell. */
static bool is_started_as_etcd(const struct patient *p)
{
	const char *process = patient_option(p, "etcd", "process");

	return process != NULL ? strcmp(process, "yes") == 0
			       : !isnan(series_value(p->metrics, "etcd_server_has_leader"));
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
	/* In a split brain, the write has reached only one side. */
	for (const struct patient *p = x->evidence.patients; p < x->evidence.patients + x->evidence.count;
	    p++)
		if (doc_has(p->status, "leader") &&
		    doc_number(p->status, "term") == doc_number(status, "term") &&
		    !json_equal(json_object_get(p->status, "leader"), json_object_get(status, "leader")))
			return false;
	return !isnan(x->write_s) || (x->write_status == EXIT_UNKNOWN && doc_is(status, "confirmed"));
}

static void time_syncs(const struct exam *x, struct patient *p, struct trip *before)
{
	const struct syncs now = syncs_of(p->metrics), then = syncs_of(trip_text(before));
	const bool hangs = now.count == then.count && must_have_synced(x, p->status);

	p->sync_s = syncs_mean_s(now, then, 1);
	p->unsynced_s = hangs ? (double)census_patience().ns / 1e9 : 0;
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
			x->evidence.patients[i].metrics = trip_text(x->metrics[i]);
			time_syncs(x, &x->evidence.patients[i], before[i]);
			waiting |= x->evidence.patients[i].unsynced_s > 0;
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
		x->evidence.patients[i].audit_stuck =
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

static void enrol_listed(struct roll *roll, const json_t *p)
{
	struct roll_entry entry = { .name = bytes_text(doc_text(p, "name")),
		.certificate = bytes_text(doc_text(p, "certificate")),
		.is_admin = doc_is(p, "admin"),
		.is_user = doc_is(p, "etcd_user") || doc_is(p, "has_password"),
		.has_token = doc_is(p, "has_token") };
	const json_t *role;

	if (!json_is_false(json_object_get(p, "has_token")))
		timestamp_parse(bytes_text(doc_text(p, "expires")), &entry.expires_ms);
	for (size_t i = 0; json_is_string(role = doc_at(p, "roles", i)); i++)
		entry.has_role_root |= strcmp(json_string_value(role), "root") == 0;
	roll_add(roll, &entry);
}

static void check_admins(struct exam *x)
{
	bool is_admin = false;
	json_t *principals, *settings;

	for (size_t i = 0; i < x->census.count; i++)
		is_admin |= x->evidence.patients[i].config != NULL;
	if (!is_admin)
		return;
	principals = fetch_exam_principals(x);
	x->roll.now_ms = clock_wall_ms();
	for (size_t i = 0; i < json_array_size(principals); i++)
		enrol_listed(&x->roll, json_array_get(principals, i));
	x->evidence.roll = principals != NULL ? &x->roll : NULL;
	settings = doc_is(x->census.view, "access") ? fetch_exam_list(x, "/v1/settings") : NULL;
	x->evidence.has_loose_rights = settings != NULL && !doc_is(settings, "strict_rights");
	x->evidence.takes_passwords = !doc_is(settings, "refuse_passwords");
	json_decref(principals);
	json_decref(settings);
}

static void check_empty_quotas(struct exam *x)
{
	SCOPED_BUF prefix = { 0 }, similar = { 0 };
	const json_t *quota;

	x->evidence.missed = x->missed = json_array();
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
}

struct exam *exam_take(bool writes)
{
	struct exam *x = xcalloc(1, sizeof(*x));
	struct census *c = &x->census;
	struct trip *before[SITES_MOST];
	struct query probe = query_new("GET", "/livez");

	x->write_s = NAN;
	census_take(c, census_patience());
	x->evidence = (struct evidence){ .count = c->count, .view = c->view, .is_from_outside = true };
	for (size_t i = 0; i < c->count; i++)
		admit_patient(x, i, &probe);
	census_fetch(c, "/v1/config", x->configs);
	for (size_t i = 0; i < c->count; i++) {
		finish_trials(x, i);
		if (x->configs[i] != NULL && x->configs[i]->status == 200)
			x->evidence.patients[i].config = trip_json(x->configs[i]);
	}
	query_free(&probe);
	census_fetch(c, "/metrics", before);
	if (writes && may_try_writes(c))
		try_writes(x);
	measure_disks(x, before);
	census_forget(c, before);
	for (size_t i = 0; i < c->count; i++)
		x->evidence.patients[i].is_etcd = is_started_as_etcd(&x->evidence.patients[i]);
	check_audit_logs(x);
	check_admins(x);
	x->evidence.quotas = x->quotas = fetch_exam_list(x, "/v1/quotas");
	/* Only an admin is sure to be allowed the similar prefixes, and each node would log a refusal. */
	if (x->evidence.roll != NULL || !doc_is(c->view, "access"))
		check_empty_quotas(x);
	return x;
}

void exam_free(struct exam *x)
{
	for (size_t i = 0; i < x->census.count; i++)
		free(x->silences[i]);
	census_forget(&x->census, x->knocks);
	census_forget(&x->census, x->listed);
	census_forget(&x->census, x->configs);
	census_forget(&x->census, x->metrics);
	census_free(&x->census);
	json_decref(x->quotas);
	json_decref(x->missed);
	free(x->write_problem);
	free(x);
}
