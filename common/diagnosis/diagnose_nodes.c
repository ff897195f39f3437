#include <math.h>
#include <string.h>
#include <time.h>

#include "common/conf/conf.h"
#include "common/net/addr.h"
#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/series.h"
#include "common/text/text.h"

#define CERTIFICATE_WARNING_S (14 * 86400)
#define CLOCK_TOLERANCE_S 2
#define DESCRIPTORS_SHARE_MOST 0.7
#define CPU_PRESSURE_MOST 0.25
#define LAG_ENTRIES_MOST 10000
#define NODE_WARNINGS_MOST 16 /* a correct node has fewer */
#define SCRUB_S_MOST 86400 /* how long one may take */
/* Shares of the election timeout. An election needs two syncs in a row: the candidate's and the voter's. */
#define SYNC_SHARE_SLOW 0.5
#define SYNC_SHARE_SLUGGISH 0.1

static double election_seconds(const struct patient *p)
{
	const char *text = patient_option(p, "raft", "election");
	struct conf *defaults;
	uint64_t ms;

	if (text == NULL || !text_span_ms(bytes_text(text), &ms)) {
		defaults = conf_new();
		ms = (uint64_t)span_to_ms(defaults->raft_election);
		conf_free(defaults);
	}
	return (double)ms / 1000;
}

static void diagnose_syncs(const struct patient *p, json_t *found)
{
	double election = election_seconds(p),
	       all = series_value(p->metrics, "holdfast_log_sync_seconds_count"), bound;
	const char *name = p->name, *which = p->config != NULL ? "an" : "the default";

	if (p->unsynced_s > 0) {
		findings_add(found, FINDING_DISK_SLOW, name,
		    "has not completed an fsync within %s; its disk is hung, unless it is receiving a "
		    "snapshot",
		    quantity_seconds(p->unsynced_s).text);
		return;
	}
	if (p->sync_s > election * SYNC_SHARE_SLOW) {
		findings_add(found, FINDING_DISK_SLOW, name,
		    "takes %s per fsync; %s election timeout of %s supports at most %s",
		    quantity_seconds(p->sync_s).text, which, quantity_seconds(election).text,
		    quantity_seconds(election * SYNC_SHARE_SLOW).text);
		return;
	}
	if (p->sync_s > election * SYNC_SHARE_SLUGGISH) {
		findings_add(found, FINDING_DISK_SLUGGISH, name,
		    "takes %s per fsync, which is slow: with %s election timeout of %s it should stay below "
		    "%s, and above %s elections can fail",
		    quantity_seconds(p->sync_s).text, which, quantity_seconds(election).text,
		    quantity_seconds(election * SYNC_SHARE_SLUGGISH).text,
		    quantity_seconds(election * SYNC_SHARE_SLOW).text);
		return;
	}
	for (struct series s = { 0 }; series_next(p->metrics, "holdfast_log_sync_seconds_bucket", &s);)
		if (sscanf(s.label, "%lf", &bound) == 1 && bound >= election && s.value < all * 0.999) {
			findings_add(found, FINDING_DISK_SLUGGISH, name,
			    "%.0f of %.0f fsyncs since it started took over %s", all - s.value, all,
			    quantity_seconds(bound).text);
			return;
		}
}

static void diagnose_space(const struct patient *p, json_t *found)
{
	double left = (double)doc_number(p->status, "free_bytes"),
	       mark = (double)doc_number(p->status, "free_mark");

	if (doc_is(p->status, "full"))
		findings_add(found, FINDING_DISK_FULL, p->name,
		    "rejects writes: %s are free, and it needs %s", quantity_bytes(left).text,
		    quantity_bytes(mark * 1.25 + (double)doc_number(p->status, "ballast_whole") -
				   (double)doc_number(p->status, "ballast_bytes"))
			.text);
	else if (doc_has(p->status, "free_bytes") && left < 4 * mark)
		findings_add(found, FINDING_DISK_LOW, p->name, "has %s free, and will reject writes below %s",
		    quantity_bytes(left).text, quantity_bytes(mark).text);
}

static void diagnose_scrubs(const struct patient *p, json_t *found)
{
	double every = series_value(p->metrics, "holdfast_scrub_interval_seconds");
	double failures = series_value(p->metrics, "holdfast_scrub_failures_total");
	double age = patient_scrub_age_s(p);

	if (isnan(age))
		age = (double)time(NULL) + p->clock_s -
		      series_value(p->metrics, "process_start_time_seconds{process=\"consensus\"}");
	if (failures > 0)
		findings_add(found, FINDING_SCRUB_FAILED, p->name,
		    "has found corruption in its state since it started (count: %.0f)", failures);
	if (every == 0)
		findings_add(found, FINDING_SCRUB_OFF, p->name,
		    "does not scrub its state, so a write lost by its disk would go unnoticed");
	else if (age > every + SCRUB_S_MOST)
		findings_add(found, FINDING_SCRUB_LATE, p->name, "has not finished a scrub for %s",
		    quantity_seconds(age).text);
}

static void diagnose_audit(const struct patient *p, json_t *found)
{
	const char *required = patient_option(p, "audit", "required");

	if (!p->audit_stuck)
		return;
	/* Only an admin sees the options. */
	if (required != NULL ? strcmp(required, "yes") == 0
			     : series_value(p->metrics, "holdfast_audit_refusals_total") > 0)
		findings_add(found, FINDING_UNAUDITED, p->name,
		    "rejects writes: it cannot write its audit log, and [audit] required is set");
	else
		findings_add(found, FINDING_AUDIT_STUCK, p->name, "cannot write its audit log");
}

/* The names in a node's certificate are not known here, so it may be that of any admin who has one. A node with peer
 * URLs repairs itself through the peer port. */
static void diagnose_token(const struct evidence *x, const struct patient *p, json_t *found)
{
	const char *peer_urls = patient_option(p, "etcd", "peer_urls");
	bool has_certificate = !patient_has_option(p, "cluster", "tls_certificate", "") ||
			       !patient_has_option(p, "http", "tls_certificate", "");

	if (doc_is(p->status, "access") && doc_at(p->status, "members", 1) != NULL &&
	    patient_has_option(p, "cluster", "token_file", "") &&
	    !patient_has_option(p, "node", "repair", "no") && (peer_urls == NULL || peer_urls[0] == '\0') &&
	    !(has_certificate && (x->roll == NULL || x->roll->has_admin_by_certificate)))
		findings_add(found, FINDING_NO_TOKEN, p->name,
		    "could not repair itself: access control is on, and it has no [cluster] token_file");
}

/* Finds a listener whose TLS looks like protection, or else a plain one that other machines can reach. */
static bool find_exposed_listener(const struct patient *p, bool with_tls, struct endpoint *out)
{
	static const char *const sections[] = { "http", "consul" };

	for (size_t i = 0; i < countof(sections); i++) {
		const char *listen = patient_option(p, sections[i], "listen");

		for (struct bytes list = bytes_text(listen != NULL ? listen : ""), address;
		    addr_next(&list, &address);)
			if (endpoint_parse(address, out) &&
			    (with_tls ? out->kind == ENDPOINT_TLS
				      : out->kind == ENDPOINT_PLAIN && !addr_is_loopback(&out->addr)))
				return true;
	}
	return false;
}

static void diagnose_open_access(const struct evidence *x, json_t *found)
{
	struct endpoint e;

	if (doc_is(x->view, "access"))
		return;
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (find_exposed_listener(p, false, &e) || find_exposed_listener(p, true, &e)) {
			bool certified =
			    e.kind == ENDPOINT_TLS && patient_has_option(p, "http", "tls_clients", "require");

			findings_add(found, FINDING_OPEN_ACCESS, NULL,
			    "access control is off: %s that reaches %s at %.*s may read and change "
			    "everything",
			    certified ? "every client with a certificate" : "every client", p->name,
			    (int)e.bare.size, e.bare.data);
			return;
		}
}

static void diagnose_backups(const struct patient *p, json_t *found)
{
	if (series_value(p->metrics, "holdfast_backup_failing") > 0)
		findings_add(found, FINDING_BACKUP_FAILS, p->name, "its last scheduled backup failed");
}

static void diagnose_certificates(const struct patient *p, json_t *found)
{
	if (patient_has_option(p, "http", "tls_self_signed", "yes"))
		findings_add(found, FINDING_SELF_SIGNED, p->name,
		    "its client port is not protected: a self-signed certificate authenticates nobody");
	for (struct series s = { 0 };
	    series_next(p->metrics, "holdfast_certificate_expiry_time_seconds", &s);) {
		double left = s.value - (double)time(NULL);

		if (left <= 0)
			findings_add(found, FINDING_CERTIFICATE_EXPIRED, p->name,
			    "a certificate in %s expired %s ago", s.label, quantity_seconds(-left).text);
		else if (left < CERTIFICATE_WARNING_S)
			findings_add(found, FINDING_CERTIFICATE_ENDING, p->name,
			    "a certificate in %s expires in %s", s.label, quantity_seconds(left).text);
	}
}

/* What this machine finds at the address counts first, because a proxy there may have a certificate of its own. */
static void diagnose_advertised(const struct patient *p, json_t *found)
{
	const char *url = doc_text(p->member != NULL ? p->member : p->status, "http");

	if (p->listed_name != TRIAL_FAILS) {
		if (p->listed_name == TRIAL_WORKS ||
		    !(series_value(p->metrics, "holdfast_advertised_address_uncovered") > 0))
			return;
		url = doc_text(p->status, "http");
	}
	findings_add(found, FINDING_UNCOVERED, p->name,
	    "advertises %s, which its certificate does not cover, so clients and nodes refuse to connect to "
	    "that address",
	    url);
}

static void diagnose_processes(const struct patient *p, json_t *found)
{
	const char *name = p->name;

	for (struct series s = { 0 }; series_next(p->metrics, "process_open_fds", &s);) {
		double most = series_value(p->metrics, "process_max_fds{process=\"%s\"}", s.label);

		if (s.value > most * DESCRIPTORS_SHARE_MOST)
			findings_add(found, FINDING_DESCRIPTORS, name,
			    "its process %s uses %.0f of %.0f file descriptors", s.label, s.value, most);
	}
	for (struct series s = { 0 }; series_next(p->metrics, "process_cpu_pressure_ratio", &s);)
		if (s.value > CPU_PRESSURE_MOST)
			findings_add(found, FINDING_CPU, name,
			    "its process %s waits for a CPU %.0f%% of the time", s.label, s.value * 100);
	for (struct series s = { 0 }; series_next(p->metrics, "holdfast_worker_restarts_total", &s);)
		if (s.value > 0)
			findings_add(found, FINDING_RESTARTS, name,
			    "has lost %.0f %s workers since it started", s.value, s.label);
}

/* Only the leader knows how many entries a member's log lacks. */
static const json_t *find_leaders_row(const struct evidence *x, const struct patient *about)
{
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (doc_is(p->member, "leader"))
			return status_find_member(p->status, about->name);
	return NULL;
}

static void diagnose_state(const struct evidence *x, const struct patient *p, json_t *found)
{
	const json_t *view = x->view;
	double lag = (double)doc_number(find_leaders_row(x, p), "lag") + (double)doc_number(p->status, "lag");
	json_t *warning;

	if (doc_has(p->status, "disputed"))
		findings_add(found, FINDING_DISPUTED, p->name,
		    "the states of the voters differ at index %lld", doc_number(p->status, "disputed"));
	if (doc_has(p->status, "quarantined"))
		findings_add(found, FINDING_QUARANTINED, p->name, "is quarantined: %s",
		    doc_text(p->status, "quarantined"));
	if (lag > LAG_ENTRIES_MOST)
		findings_add(found, FINDING_LAG, p->name, "is %.0f entries behind", lag);
	if (series_value(p->metrics, "holdfast_writes_slowed") > 0)
		findings_add(found, FINDING_LAG, p->name,
		    "is throttling writes, because its log is over [log] budget");
	if (strcmp(doc_text(p->status, "version"), doc_text(view, "version")) != 0 &&
	    !diagnose_has_too_old(x))
		findings_add(found, FINDING_VERSION, p->name, "runs version %s, but %s runs %s",
		    doc_text(p->status, "version"), doc_text(view, "node"), doc_text(view, "version"));
	for (size_t i = 0;
	    i < NODE_WARNINGS_MOST && json_is_string(warning = doc_at(p->status, "warnings", i)); i++)
		if (strcmp(json_string_value(warning), doc_text(p->status, "split_brain")) != 0 &&
		    strcmp(json_string_value(warning), doc_text(p->status, "too_old")) != 0)
			findings_add(found, FINDING_NODE_WARNING, p->name, "%s", json_string_value(warning));
	if (doc_has(p->config, "refused"))
		findings_add(found, FINDING_RELOAD_REFUSED, p->name, "refused its last reload: %s",
		    doc_text(p->config, "refused"));
}

static bool clocks_agree(const struct patient *a, const struct patient *b)
{
	return fabs(a->clock_s - b->clock_s) <= CLOCK_TOLERANCE_S + a->clock_error_s + b->clock_error_s;
}

static int count_agreeing_clocks(const struct evidence *x, const struct patient *with)
{
	int count = x->is_from_outside && clocks_agree(with, &(struct patient){ 0 });

	for (size_t i = 0; i < x->count; i++)
		count += clocks_agree(with, &x->patients[i]);
	return count;
}

static void diagnose_clock(const struct patient *p, const struct patient *right, json_t *found)
{
	double off = p->clock_s - right->clock_s;

	if (!isnan(off) && !clocks_agree(p, right))
		findings_add(found, FINDING_CLOCK, p->name,
		    "its clock is %s %s %s; this affects logs and the expiry of certificates and tokens, not "
		    "elections",
		    quantity_seconds(fabs(off)).text, off > 0 ? "ahead of" : "behind", right->name);
}

/* The clock that most others agree with counts as right. That of this machine may be the wrong one. */
static void diagnose_clocks(const struct evidence *x, json_t *found)
{
	const struct patient here = { .name = "this machine", .clock_s = x->is_from_outside ? 0 : NAN },
			     *right = &here;

	for (size_t i = 0; i < x->count; i++)
		if (count_agreeing_clocks(x, &x->patients[i]) > count_agreeing_clocks(x, right))
			right = &x->patients[i];
	for (size_t i = 0; i < x->count; i++)
		diagnose_clock(&x->patients[i], right, found);
	diagnose_clock(&here, right, found);
}

void diagnose_nodes(const struct evidence *x, json_t *found)
{
	for (size_t i = 0; i < x->count; i++) {
		const struct patient *p = &x->patients[i];

		if (p->status == NULL)
			continue;
		diagnose_state(x, p, found);
		diagnose_syncs(p, found);
		diagnose_space(p, found);
		diagnose_scrubs(p, found);
		diagnose_audit(p, found);
		diagnose_token(x, p, found);
		diagnose_backups(p, found);
		diagnose_certificates(p, found);
		diagnose_advertised(p, found);
		diagnose_processes(p, found);
	}
	diagnose_clocks(x, found);
	diagnose_open_access(x, found);
}
