#include "ctl/doctor/diagnose_outside.h"

#include <string.h>

#include "common/diagnosis/diagnose.h"
#include "common/ipc/promotion.h"

#define WRITE_S_MOST 0.25

static enum finding explain_silence(const struct evidence *x, const struct patient *p, struct trip *t)
{
	if (trip_is_denied(t))
		return FINDING_DENIED;
	if (t->fault == FAULT_CERTIFICATE && strstr(trip_problem(t), "expired") != NULL)
		return FINDING_CERTIFICATE_EXPIRED;
	if (trip_is_misnamed(t))
		return FINDING_MISNAMED;
	if (t->fault == FAULT_CERTIFICATE || t->fault == FAULT_TLS)
		return FINDING_TLS;
	if (trip_has_met_standby(t))
		return strstr(trip_problem(t), STANDBY_FAILURE_TEXT) != NULL ? FINDING_STANDBY_STUCK
									     : FINDING_STANDBY;
	if (t->status >= 500 || (t->sent && t->fault == FAULT_SILENCE))
		return FINDING_HUNG;
	if (p->member == NULL)
		return t->sent ? FINDING_WRONG_ENDPOINT : FINDING_DOWN;
	return diagnose_is_reached(x, p) ? FINDING_HTTP_UNREACHABLE : FINDING_DOWN;
}

char *diagnose_silence(const struct exam *x, size_t i, enum finding *kind)
{
	const struct patient *p = &x->evidence.patients[i];
	const struct site *s = &x->census.sites[i];

	*kind = explain_silence(&x->evidence, p, s->trip);
	if (*kind == FINDING_STANDBY)
		return xasprintf("serves no clients until it is promoted, which is normal for a standby (%s)",
		    site_problem(s));
	if (p->peer_port == TRIAL_NONE)
		return xasprintf("gives no status (%s)", site_problem(s));
	return xasprintf("gives no status at %s (%s); its peer port %s is %s", s->url, site_problem(s),
	    patient_peer(p), p->peer_port == TRIAL_WORKS ? "open" : "unreachable too");
}

static bool is_config_denied(const struct exam *x)
{
	for (size_t i = 0; i < x->census.count; i++)
		if (x->configs[i] != NULL && trip_is_denied(x->configs[i]))
			return true;
	return false;
}

void diagnose_outside(const struct exam *x, json_t *found)
{
	if (is_config_denied(x))
		findings_add(found, FINDING_UNCHECKED, NULL,
		    "the configurations were not checked, and the default election timeout was assumed");
	if (x->write_status == EXIT_UNAVAILABLE || x->write_status == EXIT_UNKNOWN)
		findings_add(found, FINDING_WRITE_FAILS, NULL, "a test write failed: %s", x->write_problem);
	if (x->write_s > WRITE_S_MOST)
		findings_add(found, FINDING_WRITE_SLOW, NULL, "a test write took %s",
		    quantity_seconds(x->write_s).text);
}

/* The exam has judged those by newer facts. */
static bool is_about_links(const json_t *f)
{
	return finding_is(f, FINDING_DOWN) || finding_is(f, FINDING_HUNG) ||
	       finding_is(f, FINDING_PEER_REFUSED) || finding_is(f, FINDING_NO_LEADER) ||
	       finding_is(f, FINDING_NO_PLACE) || finding_is(f, FINDING_UNREPORTED);
}

/* A member that gives no status is a problem already, so no such finding changes the exit status. */
static bool is_beyond_exam(const struct exam *x, const json_t *finding)
{
	for (const struct site *s = x->census.sites; s < x->census.sites + x->census.count; s++)
		if (strcmp(s->name, doc_text(finding, "node")) == 0)
			return s->status == NULL && doc_is(s->member, "connected") &&
			       !is_about_links(finding);
	return finding_is(finding, FINDING_WITHHELD_WARNING) && is_config_denied(x);
}

void diagnose_by_hearsay(const struct exam *x, json_t *found)
{
	json_t *own = json_copy(found), *f;

	for (size_t i = 0; (f = doc_at(x->census.view, "findings", i)) != NULL; i++)
		if (is_beyond_exam(x, f) && !findings_have_like(own, f))
			findings_adopt(found, f);
	json_decref(own);
}
