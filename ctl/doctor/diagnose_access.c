#include <string.h>

#include "common/conf/conf.h"
#include "common/net/addr.h"
#include "ctl/doctor/diagnose.h"

#define NAMED_PRINCIPALS_MAX 10

static void diagnose_spare_tokens(const json_t *principals, json_t *found)
{
	const json_t *p;
	size_t count = 0;

	for (size_t i = 0; (p = json_array_get(principals, i)) != NULL; i++)
		if (doc_is(p, "has_token") && ++count <= NAMED_PRINCIPALS_MAX)
			findings_add(found, FINDING_SPARE_TOKEN, NULL,
			    "the user %s also has a token, which etcdctl does not show and a new password "
			    "does not end",
			    doc_text(p, "name"));
	if (count > NAMED_PRINCIPALS_MAX)
		findings_add(found, FINDING_SPARE_TOKEN, NULL, "more users also have a token: %zu",
		    count - NAMED_PRINCIPALS_MAX);
}

/* A snapshot for etcd leaves out a principal that has only a token. */
static bool is_root_for_etcd(const json_t *p)
{
	bool is_admin = doc_is(p, "admin");
	const json_t *role;

	for (size_t i = 0; json_is_string(role = doc_at(p, "roles", i)); i++)
		is_admin |= strcmp(json_string_value(role), "root") == 0;
	return is_admin && strcmp(doc_text(p, "name"), "root") == 0 &&
	       (doc_is(p, "etcd_user") || doc_is(p, "has_password") ||
		   strcmp(doc_text(p, "certificate"), "root") == 0);
}

static void diagnose_missing_root(const struct exam *x, json_t *found)
{
	bool saves_for_etcd = false;
	bool has_root = false;

	for (size_t i = 0; i < x->census.count; i++)
		saves_for_etcd |= patient_has_option(&x->patients[i], "etcd", "snapshots", "yes");
	for (size_t i = 0; i < json_array_size(x->principals); i++)
		has_root |= is_root_for_etcd(json_array_get(x->principals, i));
	if (saves_for_etcd && x->principals != NULL && doc_is(x->census.view, "access") && !has_root)
		findings_add(found, FINDING_NO_ROOT, NULL,
		    "snapshots have access control on but no user root, so etcd would not be healthy on "
		    "them, and may have no admin");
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
static bool do_metrics_name_prefixes(const struct exam *x, const struct patient *p)
{
	if (!doc_is(x->census.view, "access"))
		return doc_at(x->quotas, "quotas", 0) != NULL &&
		       patient_has_option(p, "metrics", "prefixes", "yes");
	return p->metrics != NULL && strstr(buf_text(&p->metrics->body), ",prefix=\"") != NULL;
}

static void diagnose_open_prefixes(const struct exam *x, const struct patient *p, json_t *found)
{
	if (patient_has_option(p, "http", "tls_clients", "require") && has_plain_metrics_port(p) &&
	    do_metrics_name_prefixes(x, p))
		findings_add(found, FINDING_OPEN_PREFIXES, p->site->name,
		    "its clients need certificates, but its metrics port shows the prefixes of quotas to "
		    "anybody");
}

void diagnose_access(const struct exam *x, json_t *found)
{
	diagnose_spare_tokens(x->principals, found);
	diagnose_missing_root(x, found);
	if (x->settings != NULL && !doc_is(x->settings, "strict_rights"))
		findings_add(found, FINDING_LOOSE_RIGHTS, NULL,
		    "strict rights are off, so a user that etcdctl makes can compact the history and keep "
		    "the leases of others alive, whatever its roles");
	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++) {
		diagnose_open_prefixes(x, p, found);
		if (doc_is(x->census.view, "access") &&
		    patient_has_option(p, "etcd", "jwt_verify_only", "yes"))
			findings_add(found, FINDING_UNUSED_PASSWORDS, p->site->name,
			    "takes passwords, which etcd refuses with only a pub-key= in --auth-token, and "
			    "takes no token that another system has signed");
	}
}
