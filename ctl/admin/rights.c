/* The commands that add and remove single permissions. */
#include <string.h>

#include "ctl/admin/grant_words.h"
#include "ctl/client/failover.h"
#include "ctl/command.h"

/* `through` is the role that has the grants, or "" for the holder's own. */
static void warn_of_remaining_grants(
    const char *name, const json_t *revoked, const json_t *holder, const char *through)
{
	const json_t *grant = NULL, *right = NULL, *cover = NULL;
	SCOPED_BUF gone = { 0 }, left = { 0 };

	for (size_t i = 0; (grant = doc_at(revoked, "grants", i)) != NULL; i++) {
		cover = NULL;
		for (size_t k = 0; cover == NULL && json_is_string(right = doc_at(grant, "allow", k)); k++)
			cover = grant_words_find_cover(holder, grant, json_string_value(right));
		if (cover == NULL)
			continue;
		buf_clear(&gone);
		buf_clear(&left);
		grant_words_put(grant, &gone);
		grant_words_put(cover, &left);
		remark("warning: %s has lost %s, but still has %s%s%s", name, buf_text(&gone),
		    buf_text(&left), *through != '\0' ? " through the role " : "", through);
	}
}

static void warn_of_remaining_rights(const char *name, const json_t *revoked, const json_t *holder)
{
	bool is_admin = doc_is(holder, "admin");
	const json_t *role = NULL;

	warn_of_remaining_grants(name, revoked, holder, "");
	for (size_t i = 0;
	    json_is_string(role = doc_at(holder, "roles", i)) && doc_at(revoked, "grants", 0) != NULL; i++) {
		struct query q = query_new("GET", "/v1/roles/");
		struct verdict v;

		is_admin |= strcmp(json_string_value(role), "root") == 0;
		percent_encode(&q.target, bytes_text(json_string_value(role)));
		v = failover_try(&q);
		warn_of_remaining_grants(name, revoked, trip_json(v.trip), json_string_value(role));
		verdict_free(&v);
	}
	if (is_admin)
		remark("warning: %s is an admin, and so may still do everything", name);
}

static int report_rights(json_t *holder)
{
	SCOPED_BUF has = { 0 };
	int status = EXIT_OK;

	grant_words_put_all(holder, &has);
	if (doc_has(holder, "roles")) {
		buf_append_text(&has, has.size > 0 ? ", and the roles " : "the roles ");
		grant_words_put_roles(holder, &has);
	}
	status = doc_report(holder, "%s %shas %s", doc_text(holder, "name"),
	    doc_is(holder, "admin") ? "is an admin, and " : "",
	    has.size > 0 ? buf_text(&has) : "no permissions of its own");
	return status;
}

static int amend_rights(const char *folder, char **words, bool adds)
{
	json_t *body = json_pack("{soso*so*}", "grants", grant_words_parse(words + 1), "roles",
	    grant_words_roles(), "admin", option_given(OPT_ADMIN) ? json_true() : NULL);
	struct query q = query_new_keyed("POST", folder);
	json_t *holder = NULL;

	if (words[1] == NULL && !option_given(OPT_ROLES) && !option_given(OPT_ADMIN))
		quit(EXIT_USAGE, "name what to %s: a GRANT such as read,write:app/, or --roles, or --admin",
		    adds ? "grant" : "revoke");
	percent_encode(&q.target, bytes_text(words[0]));
	buf_append_text(&q.target, adds ? "/grant" : "/revoke");
	query_json(&q, json_incref(body));
	holder = failover_ask(&q);
	if (!adds)
		warn_of_remaining_rights(words[0], body, holder);
	json_decref(body);
	return report_rights(holder);
}

int command_access_grant(const struct call *call)
{
	return amend_rights("/v1/access/", call->words, true);
}

int command_access_revoke(const struct call *call)
{
	return amend_rights("/v1/access/", call->words, false);
}

int command_role_grant(const struct call *call)
{
	return amend_rights("/v1/roles/", call->words, true);
}

int command_role_revoke(const struct call *call)
{
	return amend_rights("/v1/roles/", call->words, false);
}
