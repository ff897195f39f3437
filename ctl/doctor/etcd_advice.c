#include "ctl/doctor/etcd_advice.h"

#include <math.h>
#include <string.h>

#include "ctl/doctor/findings.h"
#include "ctl/doctor/series.h"

/* Only an admin may read the configuration. Without it, etcd's metrics tell. */
static bool is_started_as_etcd(const struct patient *p)
{
	const char *process = patient_option(p, "etcd", "process");

	return process != NULL ? strcmp(process, "yes") == 0
			       : !isnan(series_value(p->metrics, "etcd_server_has_leader"));
}

/* A node that is down is taken to run as the others do. */
static bool is_about_etcd(const struct exam *x, const json_t *finding)
{
	bool any = false;

	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++) {
		if (p->site->status != NULL && strcmp(p->site->name, doc_text(finding, "node")) == 0)
			return is_started_as_etcd(p);
		any |= is_started_as_etcd(p);
	}
	/* Findings about units come from this machine's systemd, and name the unit that they mean. */
	return any && strncmp(doc_text(finding, "code"), "unit_", strlen("unit_")) != 0;
}

void etcd_advice_give(const struct exam *x, json_t *found)
{
	json_t *finding;

	for (size_t i = 0; (finding = json_array_get(found, i)) != NULL; i++) {
		if (is_about_etcd(x, finding))
			json_object_update(finding, json_object_get(finding, FINDING_IN_ETCD_WORDS));
		json_object_del(finding, FINDING_IN_ETCD_WORDS);
	}
}
