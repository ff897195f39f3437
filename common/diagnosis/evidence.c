#include "common/diagnosis/evidence.h"

#include <assert.h>
#include <math.h>
#include <string.h>
#include <time.h>

#include "common/diagnosis/series.h"

const char *const evidence_metrics[] = { "holdfast_advertised_", "holdfast_audit_refusals_",
	"holdfast_audit_stuck", "holdfast_backup_", "holdfast_certificate_", "holdfast_etcd_jwt_key_missing",
	"holdfast_etcd_leftover_", "holdfast_issuers_failing", "holdfast_log_sync_seconds",
	"holdfast_quota_used_ratio", "holdfast_scrub_", "holdfast_worker_restarts_", "holdfast_writes_slowed",
	"process_cpu_pressure_", "process_max_fds", "process_open_fds", "process_start_", NULL };

static const char *const needed_options[][2] = { { "audit", "required" }, { "backup", "heartbeat" },
	{ "backup", "recipients" }, { "backup", "retention" }, { "backup", "target" },
	{ "cluster", "tls_certificate" }, { "cluster", "token_file" }, { "consul", "listen" },
	{ "etcd", "jwt_verify_only" }, { "etcd", "peer_urls" }, { "etcd", "process" },
	{ "etcd", "snapshots" }, { "http", "listen" }, { "http", "tls_certificate" },
	{ "http", "tls_clients" }, { "http", "tls_self_signed" }, { "metrics", "listen" },
	{ "metrics", "prefixes" }, { "node", "repair" }, { "peer", "listen" }, { "raft", "election" },
	{ "raft", "priority_delay" }, { "state", "quota" } };

bool evidence_needs_option(struct bytes section, struct bytes name)
{
	for (size_t i = 0; i < countof(needed_options); i++)
		if (bytes_equal(section, bytes_text(needed_options[i][0])) &&
		    bytes_equal(name, bytes_text(needed_options[i][1])))
			return true;
	return false;
}

const char *patient_peer(const struct patient *p)
{
	return doc_text(p->member != NULL ? p->member : p->status, "peer");
}

bool patient_is_foreign(const struct evidence *x, const struct patient *p)
{
	return status_is_foreign(p->status, x->view);
}

const char *patient_option(const struct patient *p, const char *section, const char *name)
{
	json_t *o;

	assert(evidence_needs_option(bytes_text(section), bytes_text(name)));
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

struct syncs syncs_of(const char *metrics)
{
	return (struct syncs){ series_value(metrics, "holdfast_log_sync_seconds_count"),
		series_value(metrics, "holdfast_log_sync_seconds_sum") };
}

double syncs_mean_s(struct syncs now, struct syncs before, int least)
{
	const double more = now.count - before.count;

	return more >= least ? (now.seconds - before.seconds) / more : now.seconds / now.count;
}
