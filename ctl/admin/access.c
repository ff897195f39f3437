/* The commands for access control. */
#include <string.h>

#include "ctl/admin/grant_words.h"
#include "ctl/io/input.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"
#include "ctl/client/pages.h"
#include "ctl/admin/token_output.h"
#include "ctl/client/kit_names.h"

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

static void print_principals(const json_t *principals)
{
	const bool tokens = has_any_principal(principals, "has_token");
	const bool wide =
	    tokens || has_any_principal(principals, "roles") || has_any_principal(principals, "has_password");
	struct grid g = grid_new(tokens ? "NAME ADMIN CERTIFICATE PASSWORD TOKEN ROLES GRANTS"
				 : wide ? "NAME ADMIN CERTIFICATE PASSWORD ROLES GRANTS"
					: "NAME ADMIN CERTIFICATE GRANTS");
	json_t *p, *role;

	for (size_t i = 0; (p = json_array_get(principals, i)) != NULL; i++) {
		bool admin = doc_is(p, "admin");
		struct buf roles = { 0 };

		for (size_t k = 0; json_is_string(role = doc_at(p, "roles", k)); k++) {
			buf_printf(&roles, "%s%s", k > 0 ? "," : "", json_string_value(role));
			admin |= strcmp(json_string_value(role), "root") == 0;
		}
		grid_add_text(&g, doc_text(p, "name"));
		grid_add_text(&g, admin ? "yes" : "no");
		grid_add_text(&g, doc_text(p, "certificate"));
		if (wide) {
			grid_add_text(&g, doc_is(p, "has_password") ? "yes" : "no");
			if (tokens)
				grid_add_text(&g, has_token(p) ? "yes" : "no");
			grid_add_text(&g, buf_text(&roles));
		}
		grant_words_add_cell(&g, p);
		buf_free(&roles);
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
		return verdict_conclude(&v);
	}
	status = token_output_finish(&out, name, trip_json(v.trip));
	verdict_free(&v);
	return status;
}

/* These two return NULL without their option, so that earlier versions take the request. */
static json_t *roles_of_option(void)
{
	const char *text = option_text(OPT_ROLES);
	json_t *roles = text != NULL ? json_array() : NULL;

	for (size_t size; text != NULL && *text != '\0'; text += size + (text[size] == ',')) {
		size = strcspn(text, ",");
		json_array_append_new(roles, json_stringn(text, size));
	}
	return roles;
}

static json_t *password_of_option(void)
{
	struct text_input in = { 0 };
	struct buf why = { 0 };
	json_t *password;

	if (!option_given(OPT_PASSWORD_FILE))
		return NULL;
	in.file = input_open(option_text(OPT_PASSWORD_FILE));
	input_text_line(&in, &why);
	if (why.size > 0 || (password = json_string(buf_text(&in.line))) == NULL)
		quit(EXIT_USAGE, "the first line of --password-file is no text");
	input_text_close(&in);
	return password;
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

/* Whoever adds one thing with this command may not expect that it replaces all the others. */
static void warn_of_losses(const char *name, const json_t *before, const json_t *after)
{
	if (*doc_text(before, "certificate") != '\0' && !doc_has(after, "certificate"))
		remark("warning: %s is no longer linked to the certificate %s; to keep that, repeat the "
		       "command with --certificate-name",
		    name, doc_text(before, "certificate"));
	if (doc_at(before, "roles", 0) != NULL && !doc_has(after, "roles"))
		remark("warning: %s has lost its roles; to keep them, repeat the command with --roles", name);
	if (doc_at(before, "grants", 0) != NULL && doc_at(after, "grants", 0) == NULL &&
	    !doc_is(after, "admin"))
		remark("warning: %s has lost all its own permissions, because the command names none", name);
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
	json_t *body = json_pack("{sosbss*so*so*}", "grants", grant_words_parse(call->words + 1), "admin",
	    option_given(OPT_ADMIN), "certificate", option_text(OPT_CERTIFICATE_NAME), "roles",
	    roles_of_option(), "password", password_of_option());
	json_t *before = find_principal(call->words[0]);
	int status;

	if (is_name_from_init(doc_text(before, "certificate")) && option_given(OPT_ADMIN) &&
	    !option_given(OPT_CERTIFICATE_NAME))
		json_object_set(body, "certificate", json_object_get(before, "certificate"));
	if ((status = send_principal(call->words[0], json_incref(body))) == EXIT_OK)
		warn_of_losses(call->words[0], before, body);
	json_decref(before);
	json_decref(body);
	return status;
}

int command_access_set(const struct call *call)
{
	return keeps_other_admin(call->words[0]) ? EXIT_OK : replace_principal(call);
}

static int revoke_token(const char *name)
{
	struct query q = query_principal("PUT", name);

	if (option_given(OPT_SAVE_TOKEN))
		quit(EXIT_USAGE, "--revoke makes no token that --save-token could save");
	confirm_ask("Revoke the token of %s?", name);
	query_json(&q, json_pack("{ss}", "token", "none"));
	return doc_report(failover_ask(&q), "%s has no token now", name);
}

int command_access_token(const struct call *call)
{
	if (option_given(OPT_REVOKE))
		return revoke_token(call->words[0]);
	if (!option_given(OPT_SAVE_TOKEN))
		output_require();
	confirm_ask("Revoke the token of %s, and make a new one?", call->words[0]);
	return send_principal(call->words[0], json_pack("{ss}", "token", "new"));
}

int command_access_delete(const struct call *call)
{
	struct query q = query_principal("DELETE", call->words[0]);
	json_t *answer;

	confirm_ask("Delete the principal %s, with its token and its grants?", call->words[0]);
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
	confirm_ask("Switch access control off, so that every client may do everything?");
	return send_access_switch(false);
}
