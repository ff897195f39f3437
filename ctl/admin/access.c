/* The commands for access control. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/text/moment.h"
#include "common/text/text.h"
#include "common/text/timestamp.h"
#include "ctl/admin/grant_words.h"
#include "ctl/admin/losses.h"
#include "ctl/io/byline.h"
#include "ctl/io/password.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"
#include "ctl/client/pages.h"
#include "ctl/admin/token_output.h"
#include "common/kit_names.h"

static struct query query_principal(const char *method, const char *name)
{
	struct query q = query_new(method, "/v1/access/");

	percent_encode(&q.target, bytes_text(name));
	return q;
}

static bool has_any_principal(const json_t *principals, const char *member)
{
	json_t *p;

	for (size_t i = 0; (p = json_array_get(principals, i)) != NULL; i++)
		if (doc_has(p, member))
			return true;
	return false;
}

static bool has_token(const json_t *principal)
{
	if (doc_has(principal, "has_token"))
		return doc_is(principal, "has_token");
	return !doc_is(principal, "etcd_user") && strcmp(doc_text(principal, "name"), "anonymous") != 0;
}

static bool has_expiry_passed(const json_t *principal)
{
	uint64_t ms = 0;

	return timestamp_parse(bytes_text(doc_text(principal, "expires")), &ms) && ms <= clock_wall_ms();
}

static bool is_token_expired(const json_t *principal)
{
	return has_token(principal) && has_expiry_passed(principal);
}

static void add_expiry_cell(struct grid *g, const json_t *principal)
{
	if (!has_token(principal))
		grid_add_text(g, "");
	else if (is_token_expired(principal))
		grid_add(g, COLOUR_RED, "expired");
	else
		grid_add_text(g, doc_has(principal, "expires") ? doc_text(principal, "expires") : "never");
}

static void print_principals(const json_t *principals)
{
	const bool tokens = has_any_principal(principals, "has_token");
	const bool wide =
	    tokens || has_any_principal(principals, "roles") || has_any_principal(principals, "has_password");
	const bool expiry =
	    byline_is_wanted() && (option_given(OPT_LONG) || has_any_principal(principals, "expires"));
	SCOPED_TEXT headings = xasprintf("NAME ADMIN CERTIFICATE %s%s%s%sGRANTS", wide ? "PASSWORD " : "",
	    tokens ? "TOKEN " : "", wide ? "ROLES " : "", expiry ? "EXPIRES " : "");
	struct grid g = grid_new(headings);
	json_t *p, *role;

	for (size_t i = 0; (p = json_array_get(principals, i)) != NULL; i++) {
		bool admin = doc_is(p, "admin");
		SCOPED_BUF roles = { 0 };

		grant_words_put_roles(p, &roles);
		for (size_t k = 0; json_is_string(role = doc_at(p, "roles", k)); k++)
			admin |= strcmp(json_string_value(role), "root") == 0;
		grid_add_text(&g, doc_text(p, "name"));
		grid_add_text(&g, admin ? "yes" : "no");
		grid_add_text(&g, doc_text(p, "certificate"));
		if (wide) {
			grid_add_text(&g, doc_is(p, "has_password") ? "yes" : "no");
			if (tokens)
				grid_add_text(&g, has_token(p) ? "yes" : "no");
			grid_add_text(&g, buf_text(&roles));
		}
		if (expiry)
			add_expiry_cell(&g, p);
		grant_words_add_cell(&g, p);
	}
	grid_finish(&g);
}

static int report_access_switch(json_t *answer)
{
	return doc_report(answer, "access control is %s", doc_is(answer, "enabled") ? "on" : "off");
}

int command_access_list(const struct call *call)
{
	struct pages p = pages_new("/v1/access", "principals");
	json_t *all = json_array();

	(void)call;
	output_require();
	for (json_t *one; (one = pages_next(&p)) != NULL;)
		json_array_append(all, one);
	if (!option_wants_json())
		print_principals(all);
	report_access_switch(json_pack("{sbso}", "enabled", doc_is(p.page, "enabled"), "principals", all));
	pages_free(&p);
	return EXIT_OK;
}

int command_access_show(const struct call *call)
{
	struct query q = query_principal("GET", call->words[0]);
	json_t *list = json_pack("[o]", failover_ask(&q));

	if (option_wants_json())
		doc_print(stdout, json_array_get(list, 0));
	else
		print_principals(list);
	json_decref(list);
	return EXIT_OK;
}

static int conclude_refused_principal(struct verdict *v)
{
	const bool limits_token = option_given(OPT_EXPIRES) || option_given(OPT_NO_TOKEN),
		   needs_admin = strcmp(doc_text(trip_json(v->trip), "code"), "no_admin") == 0;
	const int status = verdict_conclude(v);

	if (limits_token && needs_admin)
		remark("one admin must keep a certificate, a password, or a token that never expires");
	return status;
}

static void remark_on_expiry(const char *name, const json_t *principal)
{
	if (!doc_has(principal, "expires") || (!has_token(principal) && !option_given(OPT_EXPIRES)))
		return;
	if (!has_token(principal))
		remark("warning: %s has no token; the expiry does not apply to a certificate or a password",
		    name);
	else if (is_token_expired(principal))
		remark("warning: the token of %s expired at %s; to extend it: holdfastctl access token "
		       "%s --keep --expires TIME",
		    name, doc_text(principal, "expires"), name);
	else
		remark("the token of %s expires at %s%s", name, doc_text(principal, "expires"),
		    doc_has(principal, "certificate") || doc_is(principal, "has_password")
			? "; its certificate or password does not expire with it"
			: "");
}

static int send_principal(const char *name, json_t *body)
{
	struct query q = query_principal("PUT", name);
	struct token_output out;
	struct verdict v;
	int status;

	query_json(&q, body);
	out = token_output_open();
	v = failover_try(&q);
	if (v.status != EXIT_OK) {
		token_output_abandon(&out);
		return conclude_refused_principal(&v);
	}
	status = token_output_finish(&out, name, trip_json(v.trip));
	remark_on_expiry(name, trip_json(v.trip));
	verdict_free(&v);
	return status;
}

/* Returns NULL without its option. */
static json_t *expiry_of_option(void)
{
	const char *text = option_text(OPT_EXPIRES);
	const int64_t now_ms = (int64_t)clock_wall_ms();
	SCOPED_BUF time = { 0 };
	uint64_t span_ms;
	int64_t ms;

	if (text == NULL || strcasecmp(text, "never") == 0)
		return text == NULL ? NULL : json_null();
	if (text_span_ms(bytes_text(text), &span_ms) && span_ms < INT64_MAX / 2)
		ms = now_ms + (int64_t)span_ms;
	else if (!moment_parse(bytes_text(text), now_ms, &ms))
		quit(EXIT_USAGE,
		    "--expires: \"%s\" is neither a duration like 7d, nor a time like 2027-03-01T14:30:00Z, "
		    "nor never",
		    text);
	if (ms <= now_ms)
		quit(EXIT_USAGE,
		    "--expires: \"%s\" is in the past; to revoke a token now, try: holdfastctl access token "
		    "NAME --revoke",
		    text);
	timestamp_put(&time, (uint64_t)ms);
	return json_string(buf_text(&time));
}

/* Returns NULL if it is new, or cannot be read. */
static json_t *find_principal(const char *name)
{
	struct query q = query_principal("GET", name);
	struct verdict v = failover_try(&q);
	json_t *principal = v.status == EXIT_OK ? json_incref(trip_json(v.trip)) : NULL;

	if (v.status == EXIT_UNAVAILABLE)
		verdict_require(&v);
	verdict_free(&v);
	return principal;
}

/* Without these links, the operator would be locked out, and no node could join or repair itself. */
static bool is_name_from_init(const char *name)
{
	return strcmp(name, KIT_NODE_URI) == 0 || strcmp(name, KIT_ADMIN_URI) == 0;
}

/* For the Job of the Helm chart, after a restore has given the nodes' certificate to a new admin. It is a variable, because the
 * chart also runs older images, which would reject an option. */
static bool keeps_other_admin(const char *name)
{
	const char *certificate = option_text(OPT_CERTIFICATE_NAME), *wish = getenv("HOLDFAST_KEEP_ADMIN");
	struct pages p;
	json_t *one;
	bool keeps;

	if (wish == NULL || strcmp(wish, "yes") != 0 || certificate == NULL || *certificate == '\0' ||
	    !option_given(OPT_ADMIN))
		return false;
	p = pages_new("/v1/access", "principals");
	do
		one = pages_next(&p);
	while (one != NULL && strcmp(doc_text(one, "certificate"), certificate) != 0);
	keeps = one != NULL && doc_is(one, "admin") && strcmp(doc_text(one, "name"), name) != 0;
	if (keeps)
		remark("%s already belongs to the admin %s, so nothing was changed", certificate,
		    doc_text(one, "name"));
	pages_free(&p);
	return keeps;
}

static int replace_principal(const struct call *call)
{
	json_t *body = json_pack("{sosbss*so*so*so*ss*}", "grants", grant_words_parse(call->words + 1),
	    "admin", option_given(OPT_ADMIN), "certificate", option_text(OPT_CERTIFICATE_NAME), "roles",
	    grant_words_roles(), "password", password_of_option(), "expires", expiry_of_option(), "token",
	    option_given(OPT_NO_TOKEN) ? "none" : NULL);
	json_t *before = find_principal(call->words[0]);
	int status;

	if (is_name_from_init(doc_text(before, "certificate")) && option_given(OPT_ADMIN) &&
	    !option_given(OPT_CERTIFICATE_NAME))
		json_object_set(body, "certificate", json_object_get(before, "certificate"));
	/* Nobody may guard an expired token any longer, so only access token --keep revives one. */
	if (option_given(OPT_EXPIRES) && is_token_expired(before))
		json_object_set_new(body, "token", json_string("new"));
	if ((status = send_principal(call->words[0], json_incref(body))) == EXIT_OK)
		losses_warn(call->words[0], before, body);
	json_decref(before);
	json_decref(body);
	return status;
}

int command_access_set(const struct call *call)
{
	option_exclude(OPT_NO_TOKEN, OPT_SAVE_TOKEN);
	option_exclude(OPT_NO_TOKEN, OPT_EXPIRES);
	return keeps_other_admin(call->words[0]) ? EXIT_OK : replace_principal(call);
}

static int revoke_token(const char *name)
{
	struct query q = query_principal("PUT", name);

	if (option_given(OPT_SAVE_TOKEN))
		quit(EXIT_USAGE, "--revoke creates no token, so --save-token has nothing to save");
	confirm_ask("Revoke the token of %s?", name);
	query_json(&q, json_pack("{ss}", "token", "none"));
	return doc_report(failover_ask(&q), "%s has no token now", name);
}

/* Takes the expiry. */
static int change_expiry(const char *name, json_t *expiry)
{
	struct query q = query_principal("PUT", name);
	struct verdict v;
	json_t *answer;

	if (expiry == NULL)
		quit(EXIT_USAGE, "--keep changes only the expiry, so it needs --expires");
	query_json(&q, json_pack("{so}", "expires", expiry));
	if ((v = failover_try(&q)).status != EXIT_OK)
		return conclude_refused_principal(&v);
	answer = json_incref(trip_json(v.trip));
	verdict_free(&v);
	if (!has_token(answer))
		remark_on_expiry(name, answer);
	return doc_report(answer, "the token of %s %s%s", name,
	    doc_has(answer, "expires") ? "expires at " : "never expires", doc_text(answer, "expires"));
}

static void refuse_expired_successor(const char *name)
{
	json_t *principal = find_principal(name);

	if (has_expiry_passed(principal))
		quit(EXIT_USAGE, "the token of %s has expired, and so would the new one; add --expires TIME",
		    name);
	json_decref(principal);
}

int command_access_token(const struct call *call)
{
	json_t *expiry = expiry_of_option();

	option_exclude(OPT_REVOKE, OPT_EXPIRES);
	option_exclude(OPT_KEEP, OPT_REVOKE);
	option_exclude(OPT_KEEP, OPT_SAVE_TOKEN);
	if (option_given(OPT_REVOKE))
		return revoke_token(call->words[0]);
	if (option_given(OPT_KEEP))
		return change_expiry(call->words[0], expiry);
	if (!option_given(OPT_SAVE_TOKEN))
		output_require();
	confirm_ask("Revoke the token of %s, and create a new one?", call->words[0]);
	if (expiry == NULL)
		refuse_expired_successor(call->words[0]);
	return send_principal(call->words[0], json_pack("{ssso*}", "token", "new", "expires", expiry));
}

int command_access_delete(const struct call *call)
{
	struct query q = query_principal("DELETE", call->words[0]);
	json_t *answer;

	confirm_ask("Delete the principal %s, with its token and its permissions?", call->words[0]);
	answer = failover_ask(&q);
	return doc_report(answer, "deleted %lld", doc_number(answer, "deleted"));
}

static int send_access_switch(bool on)
{
	struct query q = query_new("PUT", "/v1/access");

	query_json(&q, json_pack("{sb}", "enabled", on));
	return report_access_switch(failover_ask(&q));
}

int command_access_enable(const struct call *call)
{
	(void)call;
	return send_access_switch(true);
}

int command_access_disable(const struct call *call)
{
	(void)call;
	remark("warning: without access control, every client can see who has changed each key");
	confirm_ask("Switch access control off, so that every client may do everything?");
	return send_access_switch(false);
}
