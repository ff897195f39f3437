/* The commands that show and change the members and the leader. */
#include <stdlib.h>
#include <string.h>

#include "common/net/addr_input.h"
#include "ctl/admin/placements.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"

#define MEMBER_HEADINGS "NODE ROLE PEER HTTP VERSION"

static int compare_members(const json_t *a, const json_t *b)
{
	return strcmp(doc_text(a, "id"), doc_text(b, "id"));
}

static int ask_for_members(struct query *q)
{
	json_t *answer = failover_ask(q), *m;

	if (output_is_closed()) {
		json_decref(answer);
		return EXIT_OK;
	}
	if (option_wants_json()) {
		doc_print(stdout, answer);
	} else {
		const bool is_placed = placements_are_used(answer);
		struct grid g = grid_new(is_placed ? MEMBER_HEADINGS PLACEMENT_HEADINGS : MEMBER_HEADINGS);

		doc_sort(json_object_get(answer, "members"), compare_members);
		for (size_t i = 0; (m = doc_at(answer, "members", i)) != NULL; i++) {
			grid_add_text(&g, doc_text(m, "id"));
			grid_add_text(&g, doc_is(m, "leader") ? "leader" : doc_text(m, "role"));
			grid_add_text(&g, doc_text(m, "peer"));
			grid_add_text(&g, doc_text(m, "http"));
			grid_add_text(&g, doc_text(m, "version"));
			if (is_placed)
				placements_add_cells(&g, m);
		}
		grid_finish(&g);
	}
	json_decref(answer);
	return EXIT_OK;
}

int command_members(const struct call *call)
{
	struct query q = query_new("GET", "/v1/members");

	(void)call;
	output_require();
	return ask_for_members(&q);
}

int command_add(const struct call *call)
{
	struct query q =
	    query_new("POST", option_given(OPT_VOTER) ? "/v1/members?wait=voter" : "/v1/members");
	SCOPED_TEXT peer = addr_input_peer(bytes_text(call->words[1]));
	SCOPED_TEXT http = option_given(OPT_HTTP) ? addr_input_http(bytes_text(option_text(OPT_HTTP))) : NULL;

	if (option_given(OPT_REPLACE))
		confirm_ask(
		    "Permanently replace the member %s with the node at %s?", call->words[0], call->words[1]);
	/* The node explains what is not an address. */
	query_json(&q,
	    json_pack("{ssssss*sbso*}", "id", call->words[0], "peer", peer != NULL ? peer : call->words[1],
		"http", http != NULL ? http : option_text(OPT_HTTP), "replace", option_given(OPT_REPLACE),
		"learner", option_given(OPT_LEARNER) ? json_true() : NULL));
	return ask_for_members(&q);
}

int command_remove(const struct call *call)
{
	struct query q = query_new("DELETE", "/v1/members/");
	int status;

	confirm_ask(
	    "Permanently remove the member %s? To replace it, use add --replace instead.", call->words[0]);
	percent_encode(&q.target, bytes_text(call->words[0]));
	if ((status = ask_for_members(&q)) == EXIT_OK)
		remark(
		    "if that member was compromised and clients log in with passwords, also run holdfastctl "
		    "access revoke-logins");
	return status;
}

int command_transfer(const struct call *call)
{
	struct query q = query_new("POST", "/v1/leader");
	json_t *answer;
	int status;

	if (call->words[0] != NULL)
		query_json(&q, json_pack("{ss}", "id", call->words[0]));
	answer = failover_ask(&q);
	status = doc_report(json_incref(answer), "%s leads in term %lld",
	    doc_text(json_object_get(answer, "leader"), "id"), doc_number(answer, "term"));
	placements_foresee_takeover(doc_text(json_object_get(answer, "leader"), "id"));
	json_decref(answer);
	return status;
}
