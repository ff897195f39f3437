#include "ctl/admin/grant_words.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"
#include "ctl/client/pages.h"

/* The commands for roles. */

static struct query query_role(const char *method, const char *name)
{
	struct query q = query_new(method, "/v1/roles/");

	percent_encode(&q.target, bytes_text(name));
	return q;
}

static void print_roles(const json_t *list)
{
	struct grid g = grid_new("NAME GRANTS");
	json_t *role;

	for (size_t i = 0; (role = doc_at(list, "roles", i)) != NULL; i++) {
		grid_add_text(&g, doc_text(role, "name"));
		grant_words_add_cell(&g, role);
	}
	grid_finish(&g);
}

int command_role_list(const struct call *call)
{
	struct pages p = pages_new("/v1/roles", "roles");
	json_t *list = json_pack("{s[]}", "roles");

	(void)call;
	output_require();
	for (json_t *one; (one = pages_next(&p)) != NULL;)
		json_array_append(json_object_get(list, "roles"), one);
	if (option_wants_json())
		doc_print(stdout, list);
	else
		print_roles(list);
	json_decref(list);
	pages_free(&p);
	return EXIT_OK;
}

int command_role_set(const struct call *call)
{
	struct query q = query_role("PUT", call->words[0]);
	json_t *answer;

	query_json(&q, json_pack("{so}", "grants", grant_words_parse(call->words + 1)));
	answer = failover_ask(&q);
	return doc_report(
	    answer, "the role is set; its grants: %zu", json_array_size(json_object_get(answer, "grants")));
}

int command_role_delete(const struct call *call)
{
	struct query q = query_role("DELETE", call->words[0]);
	json_t *answer;

	confirm_ask("Delete the role %s, and revoke it from all principals?", call->words[0]);
	answer = failover_ask(&q);
	return doc_report(answer, "deleted %lld", doc_number(answer, "deleted"));
}
