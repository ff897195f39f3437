#include "ctl/locks/lease.h"

#include <inttypes.h>

#include "common/text/quantity.h"
#include "common/text/text.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/locks/key_locks.h"
#include "ctl/client/pages.h"

struct query lease_query_grant(const char *ttl)
{
	struct query q = query_new_keyed("POST", "/v1/leases");
	uint64_t ms;

	if (!quantity_parse_ms(bytes_text(ttl), &ms) && text_number(bytes_text(ttl), &ms))
		quit(EXIT_FAILED, "the TTL \"%s\" has no unit; did you mean %ss?", ttl, ttl);
	/* Nodes of every version understand milliseconds. The node explains what is not a duration. */
	query_json(&q, json_pack("{so}", "ttl",
			   quantity_parse_ms(bytes_text(ttl), &ms) ? json_sprintf("%" PRIu64 "ms", ms)
								   : json_string(ttl)));
	return q;
}

struct query lease_query_renew(uint64_t id)
{
	struct query q = query_new("POST", "/v1/leases/");

	buf_printf(&q.target, "%" PRId64 "/renew", (int64_t)id);
	q.repeat = REPEAT_FREELY;
	return q;
}

struct query lease_query_revoke(uint64_t id)
{
	struct query q = query_new_keyed("DELETE", "/v1/leases/");

	buf_printf(&q.target, "%" PRId64, (int64_t)id);
	return q;
}

struct quantity lease_duration(const json_t *lease, const char *name, bool readable)
{
	struct quantity q;
	uint64_t ms;

	if (readable && quantity_parse_ms(bytes_text(doc_text(lease, name)), &ms))
		return quantity_duration(ms);
	snprintf(q.text, sizeof(q.text), "%s", doc_text(lease, name));
	return q;
}

/* Scripts parse the number and its single unit. */
static struct quantity show_lease_time(const json_t *lease, const char *name)
{
	return lease_duration(lease, name, output_is_for_person(stdout));
}

/* Takes the lease. */
static int report_lease(json_t *lease)
{
	return doc_report(lease, "lease %s has %s of %s left", doc_text(lease, "lease"),
	    show_lease_time(lease, "left").text, show_lease_time(lease, "ttl").text);
}

int command_lease_grant(const struct call *call)
{
	struct query q = lease_query_grant(call->words[0]);
	json_t *answer;

	output_require();
	query_fence(&q);
	answer = failover_ask(&q);
	return doc_report(answer, "%s", doc_text(answer, "lease"));
}

int command_lease_renew(const struct call *call)
{
	struct query q = lease_query_renew(argument_lease(call->words[0], "ID"));

	return report_lease(failover_ask(&q));
}

int command_lease_revoke(const struct call *call)
{
	struct query q = lease_query_revoke(argument_lease(call->words[0], "ID"));
	json_t *answer;

	query_fence(&q);
	confirm_ask("Revoke the lease %s now, deleting its keys and releasing its locks?", call->words[0]);
	answer = failover_ask(&q);
	return doc_report(answer, "revoked, revision %lld", doc_number(answer, "revision"));
}

int command_lease_show(const struct call *call)
{
	struct pages p = pages_new("/v1/leases/", "keys");
	json_t *key;

	output_require();
	buf_printf(&p.first.target, "%" PRId64, (int64_t)argument_lease(call->words[0], "ID"));
	key = pages_next(&p);
	report_lease(json_pack("{ssssss}", "lease", doc_text(p.page, "lease"), "ttl", doc_text(p.page, "ttl"),
	    "left", doc_text(p.page, "left")));
	for (; key != NULL && !ferror(stdout); key = pages_next(&p))
		if (option_wants_json())
			doc_print(stdout, key);
		else
			doc_show_bytes(key, "key", '\n');
	pages_free(&p);
	return EXIT_OK;
}

int command_lease_list(const struct call *call)
{
	struct pages p = pages_new("/v1/leases", "leases");
	json_t *lease = pages_next(&p), *sessions = lease != NULL ? key_locks_sessions() : NULL;
	/* Without sessions, LEFT is the last column. */
	const int width = json_object_size(sessions) > 0 ? 16 : 0;

	(void)call;
	output_require();
	if (!option_wants_json())
		printf("%-19s  %-10s  %-*s%s\n", "LEASE", "TTL", width, "LEFT", width > 0 ? "  SESSION" : "");
	for (; lease != NULL && !ferror(stdout); lease = pages_next(&p)) {
		json_t *name = json_object_get(sessions, doc_text(lease, "lease"));

		json_object_set(lease, "session", name);
		doc_report(json_incref(lease), "%-19s  %-10s  %-*s%s%s", doc_text(lease, "lease"),
		    show_lease_time(lease, "ttl").text, name != NULL ? width : 0,
		    show_lease_time(lease, "left").text, name != NULL ? "  " : "",
		    doc_text(lease, "session"));
	}
	json_decref(sessions);
	pages_free(&p);
	return EXIT_OK;
}
