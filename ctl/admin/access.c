/* The commands for access control. */
#include <string.h>

#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"
#include "ctl/client/pages.h"
#include "ctl/admin/token_output.h"

static struct query query_principal(const char *method, const char *name)
{
	struct query q = query_new(method, "/v1/access/");

	percent_encode(&q.target, bytes_text(name));
	return q;
}

/* "locks,read,write:app/". The server checks the rights. */
static json_t *parse_grant_argument(const char *text)
{
	const char *colon = strchr(text, ':');
	json_t *grant = json_pack("{s[]}", "allow");

	if (colon == NULL)
		quit(EXIT_USAGE, "the grant \"%s\" is not RIGHTS:PREFIX, such as read,write:app/", text);
	if (text[strlen(text) - 1] == '*')
		remark(ARGUMENT_NO_WILDCARD, text);
	doc_set_bytes(grant, "prefix", bytes_text(colon + 1));
	for (size_t size; text < colon; text += size + 1) {
		size = strcspn(text, ",:");
		if (bytes_equal(bytes_of(text, size), bytes_text("locks")))
			json_object_set_new(grant, "on", json_string("locks"));
		else if (bytes_equal(bytes_of(text, size), bytes_text("readwrite"))) /* etcd's word */
			json_object_set_new(grant, "allow", json_pack("[ss]", "read", "write"));
		else
			json_array_append_new(json_object_get(grant, "allow"), json_stringn(text, size));
	}
	return grant;
}

static void put_grant_argument(const json_t *grant, struct buf *to)
{
	struct buf prefix = { 0 };
	json_t *right;

	buf_printf(
	    to, "%s%s", to->size > 0 ? " " : "", strcmp(doc_text(grant, "on"), "locks") == 0 ? "locks," : "");
	for (size_t i = 0; json_is_string(right = doc_at(grant, "allow", i)); i++)
		buf_printf(to, "%s%s", i > 0 ? "," : "", json_string_value(right));
	doc_bytes(grant, "prefix", &prefix);
	buf_printf(to, ":%s", buf_text(&prefix));
	if (strlen(buf_text(&prefix)) < prefix.size)
		buf_append_text(to, "(binary)");
	buf_free(&prefix);
}

static void print_principals(const json_t *principals)
{
	struct grid g = grid_new("NAME ADMIN CERTIFICATE GRANTS");
	json_t *p, *grant;

	for (size_t i = 0; (p = json_array_get(principals, i)) != NULL; i++) {
		struct buf grants = { 0 };

		for (size_t k = 0; (grant = doc_at(p, "grants", k)) != NULL; k++)
			put_grant_argument(grant, &grants);
		grid_add_text(&g, doc_text(p, "name"));
		grid_add_text(&g, doc_is(p, "admin") ? "yes" : "no");
		grid_add_text(&g, doc_text(p, "certificate"));
		grid_add_text(&g, buf_text(&grants));
		buf_free(&grants);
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

int command_access_set(const struct call *call)
{
	json_t *grants = json_array();

	for (char **word = call->words + 1; *word != NULL; word++)
		json_array_append_new(grants, parse_grant_argument(*word));
	return send_principal(
	    call->words[0], json_pack("{sosbss*}", "grants", grants, "admin", option_given(OPT_ADMIN),
				"certificate", option_text(OPT_CERTIFICATE_NAME)));
}

int command_access_token(const struct call *call)
{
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
