#include <string.h>

#include "common/text/escape.h"
#include "common/diagnosis/quota_share.h"
#include "common/diagnosis/diagnose.h"

#define NAMED_QUOTAS_MAX 10

static int compare_quota_shares(const json_t *one, const json_t *other)
{
	return (quota_share(one) < quota_share(other)) - (quota_share(one) > quota_share(other));
}

static void report_used_quota(const json_t *quota, json_t *found)
{
	struct buf prefix = { 0 };
	struct buf text = { 0 };
	const bool has_prefix = doc_bytes(quota, "prefix", &prefix);

	escape_text(&text, buf_bytes(&prefix), "");
	buf_printf(&text, "%s is %s: ", has_prefix ? "\"" : "",
	    quota_share(quota) < 1 ? "nearly used up" : "used up");
	quota_put_use(quota, &text);
	if (has_prefix)
		findings_add(
		    found, FINDING_QUOTA_USED, NULL, "the quota of the prefix \"%s", buf_text(&text));
	else
		findings_add(found, FINDING_STATE_QUOTA_USED, NULL, "[state] quota%s", buf_text(&text));
	buf_free(&prefix);
	buf_free(&text);
}

static void report_quota_alarm(const json_t *list, json_t *found)
{
	struct buf text = { 0 };

	quota_put_alarm(list, &text);
	findings_add(found, quota_alarm_is_by_admin(list) ? FINDING_ADMIN_ALARM : FINDING_QUOTA_ALARM, NULL,
	    "%s", buf_text(&text));
	buf_free(&text);
}

static void diagnose_quota_use(const json_t *list, size_t unlisted, json_t *found)
{
	json_t *used = json_array();

	if (doc_is(list, "alarm"))
		report_quota_alarm(list, found);
	if (quota_share(json_object_get(list, "state")) >= QUOTA_NEARLY_USED)
		report_used_quota(json_object_get(list, "state"), found);
	for (size_t i = 0; doc_at(list, "quotas", i) != NULL; i++)
		if (quota_share(doc_at(list, "quotas", i)) >= QUOTA_NEARLY_USED)
			json_array_append(used, doc_at(list, "quotas", i));
	doc_sort(used, compare_quota_shares);
	for (size_t i = 0; i < json_array_size(used) && i < NAMED_QUOTAS_MAX; i++)
		report_used_quota(json_array_get(used, i), found);
	if (json_array_size(used) > NAMED_QUOTAS_MAX)
		findings_add(found, FINDING_QUOTA_USED, NULL,
		    "additional quotas that are nearly used up: %zu; see holdfastctl quota list",
		    json_array_size(used) + unlisted - NAMED_QUOTAS_MAX);
	json_decref(used);
}

static void report_missed_prefix(const json_t *missed, json_t *found)
{
	struct buf name = { 0 };
	struct buf text = { 0 };

	buf_append_text(&text, "the quota of the prefix \"");
	doc_bytes(missed, "prefix", &name);
	escape_text(&text, buf_bytes(&name), "");
	buf_append_text(&text, "\" covers no key, but \"");
	doc_bytes(missed, "similar", &name);
	escape_text(&text, buf_bytes(&name), "");
	findings_add(
	    found, FINDING_QUOTA_MISSES, NULL, "%s\" has %lld", buf_text(&text), doc_number(missed, "keys"));
	buf_free(&name);
	buf_free(&text);
}

/* The limit would change with the next leader. */
static void diagnose_quota_option(const struct evidence *x, json_t *found)
{
	const char *leader = doc_text(json_object_get(x->view, "leader"), "id");
	const char *in_force = NULL;

	for (size_t i = 0; i < x->count; i++)
		if (strcmp(x->patients[i].name, leader) == 0)
			in_force = patient_option(&x->patients[i], "state", "quota");
	for (size_t i = 0; in_force != NULL && i < x->count; i++) {
		const struct patient *patient = &x->patients[i];
		const char *own = patient_option(patient, "state", "quota");

		if (own != NULL && strcmp(own, in_force) != 0 && !patient_is_foreign(x, patient))
			findings_add(found, FINDING_QUOTA_DIFFERS, patient->name,
			    "has [state] quota = %s, but the leader %s has %s", own, leader, in_force);
	}
}

void diagnose_quotas(const struct evidence *x, json_t *found)
{
	diagnose_quota_use(x->quotas, x->unlisted_quotas, found);
	for (size_t i = 0; i < json_array_size(x->missed); i++)
		report_missed_prefix(json_array_get(x->missed, i), found);
	diagnose_quota_option(x, found);
}
