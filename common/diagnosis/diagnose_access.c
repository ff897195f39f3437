#include <string.h>
#include <sys/param.h>

#include "common/conf/conf.h"
#include "common/net/addr.h"
#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/series.h"
#include "common/text/timestamp.h"

/* A snapshot for etcd leaves out a principal that has only a token. */
static bool is_root_for_etcd(const struct roll_entry *p)
{
	const struct bytes root = bytes_text("root");

	return (p->is_admin || p->has_role_root) && bytes_equal(p->name, root) &&
	       (p->is_user || bytes_equal(p->certificate, root));
}

static bool precedes_expiry(const struct expiring_token *a, const struct expiring_token *b)
{
	return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : strcmp(a->name, b->name) < 0;
}

/* Each node meets the principals in another order, but all must name the same. */
static void enrol_expiring_token(struct roll *roll, const struct roll_entry *p)
{
	struct expiring_token next = { .at_ms = p->expires_ms };
	size_t at = MIN(roll->expiring_tokens, NAMED_PRINCIPALS_MAX);

	snprintf(next.name, sizeof(next.name), "%.*s", (int)p->name.size, p->name.data);
	for (roll->expiring_tokens++; at > 0 && precedes_expiry(&next, &roll->expiring[at - 1]); at--)
		if (at < NAMED_PRINCIPALS_MAX)
			roll->expiring[at] = roll->expiring[at - 1];
	if (at < NAMED_PRINCIPALS_MAX)
		roll->expiring[at] = next;
}

void roll_add(struct roll *roll, const struct roll_entry *p)
{
	if (p->expires_ms > roll->now_ms && p->expires_ms - roll->now_ms <= EXPIRY_NOTICE_MS)
		enrol_expiring_token(roll, p);
	roll->has_root |= is_root_for_etcd(p);
	roll->has_admin_by_certificate |= p->is_admin && p->certificate.size > 0;
	if (p->is_user && p->has_token && roll->spare_tokens++ < NAMED_PRINCIPALS_MAX)
		snprintf(roll->spare_names[roll->spare_tokens - 1], sizeof(roll->spare_names[0]), "%.*s",
		    (int)p->name.size, p->name.data);
}

static void diagnose_spare_tokens(const struct roll *roll, json_t *found)
{
	const size_t count = roll != NULL ? roll->spare_tokens : 0;

	for (size_t i = 0; i < count && i < NAMED_PRINCIPALS_MAX; i++)
		findings_add(found, FINDING_SPARE_TOKEN, NULL,
		    "the user %s also has a token, which etcdctl does not show and a new password does not "
		    "revoke",
		    roll->spare_names[i]);
	if (count > NAMED_PRINCIPALS_MAX)
		findings_add(found, FINDING_SPARE_TOKEN, NULL, "additional users with a token: %zu",
		    count - NAMED_PRINCIPALS_MAX);
}

static void diagnose_expiring_tokens(const struct roll *roll, json_t *found)
{
	const size_t count = roll != NULL ? roll->expiring_tokens : 0;
	struct buf when = { 0 };

	for (size_t i = 0; i < count && i < NAMED_PRINCIPALS_MAX; i++) {
		buf_clear(&when);
		timestamp_put(&when, roll->expiring[i].at_ms);
		findings_add(found, FINDING_TOKEN_EXPIRES, NULL, "the token of %s expires at %s",
		    roll->expiring[i].name, buf_text(&when));
	}
	if (count > NAMED_PRINCIPALS_MAX)
		findings_add(found, FINDING_TOKEN_EXPIRES, NULL,
		    "additional tokens that expire within a week: %zu", count - NAMED_PRINCIPALS_MAX);
	buf_free(&when);
}

static void diagnose_missing_root(const struct evidence *x, json_t *found)
{
	bool saves_for_etcd = false;

	for (size_t i = 0; i < x->count; i++)
		saves_for_etcd |= patient_has_option(&x->patients[i], "etcd", "snapshots", "yes");
	if (saves_for_etcd && x->roll != NULL && doc_is(x->view, "access") && !x->roll->has_root)
		findings_add(found, FINDING_NO_ROOT, NULL,
		    "snapshots have access control enabled but no root user, so an etcd restored from one "
		    "would be unhealthy, and might have no admin");
}

/* Loopback counts too, because the certificates also keep out the other users of the machine. */
static bool has_plain_metrics_port(const struct patient *p)
{
	const char *listen = patient_option(p, "metrics", "listen");
	struct bytes list = bytes_text(listen != NULL ? listen : "");
	struct bytes address;
	struct endpoint e;

	while (addr_next(&list, &address))
		if (endpoint_parse(address, &e) && e.kind != ENDPOINT_UNIX && e.kind != ENDPOINT_TLS)
			return true;
	return false;
}

/* Without access control they name every prefix, but a new one only after a moment. */
static bool do_metrics_name_prefixes(const struct evidence *x, const struct patient *p)
{
	if (!doc_is(x->view, "access"))
		return doc_at(x->quotas, "quotas", 0) != NULL &&
		       patient_has_option(p, "metrics", "prefixes", "yes");
	return p->metrics != NULL && strstr(p->metrics, ",prefix=\"") != NULL;
}

static void diagnose_open_prefixes(const struct evidence *x, const struct patient *p, json_t *found)
{
	if (patient_has_option(p, "http", "tls_clients", "require") && has_plain_metrics_port(p) &&
	    do_metrics_name_prefixes(x, p))
		findings_add(found, FINDING_OPEN_PREFIXES, p->name,
		    "its clients need certificates, but its metrics port shows the prefixes of quotas to "
		    "anybody");
}

static void diagnose_missing_keys(const struct patient *p, json_t *found)
{
	const double failing = series_value(p->metrics, "holdfast_issuers_failing");

	if (failing > 0)
		findings_add(found, FINDING_ISSUER_KEYS, p->name,
		    "cannot fetch the keys of %.0f JWT issuer%s", failing, failing > 1 ? "s" : "");
	if (series_value(p->metrics, "holdfast_etcd_jwt_key_missing") > 0)
		findings_add(found, FINDING_ETCD_JWT_KEY, p->name,
		    "has no key to verify etcd's JWTs, although the setting etcd_jwts is on");
}

void diagnose_access(const struct evidence *x, json_t *found)
{
	diagnose_spare_tokens(x->roll, found);
	diagnose_expiring_tokens(x->roll, found);
	diagnose_missing_root(x, found);
	if (x->has_loose_rights && doc_is(x->view, "access"))
		findings_add(found, FINDING_LOOSE_RIGHTS, NULL,
		    "strict rights are off, so a user created with etcdctl can compact the history and keep "
		    "other users' leases alive, regardless of its roles");
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		diagnose_open_prefixes(x, p, found);
		diagnose_missing_keys(p, found);
		if (doc_is(x->view, "access") && x->takes_passwords &&
		    patient_has_option(p, "etcd", "jwt_verify_only", "yes"))
			findings_add(found, FINDING_UNUSED_PASSWORDS, p->name,
			    "accepts passwords, which etcd refuses when --auth-token has only a pub-key=");
	}
}
