#include "ctl/admin/placements.h"

#include <string.h>

#include "common/ipc/member.h"
#include "common/report/status_json.h"
#include "ctl/client/failover.h"

bool placements_are_used(const json_t *answer)
{
	const json_t *m;

	for (size_t i = 0; (m = doc_at(answer, "members", i)) != NULL; i++)
		if (doc_has(m, "zone") ||
		    (doc_has(m, "priority") && doc_number(m, "priority") != PRIORITY_DEFAULT))
			return true;
	return false;
}

void placements_add_cells(struct grid *g, const json_t *node)
{
	if (doc_has(node, "priority"))
		grid_add(g, COLOUR_NONE, "%lld", doc_number(node, "priority"));
	else
		grid_add_text(g, "");
	grid_add_text(g, doc_text(node, "zone"));
}

void placements_foresee_takeover(const char *leader_id)
{
	struct query q = query_new("GET", "/v1/members");
	struct verdict v = failover_try(&q);
	const json_t *answer = v.status == EXIT_OK ? trip_json(v.trip) : NULL;
	const json_t *leader = status_find_member(answer, leader_id);
	const json_t *best = leader;
	const json_t *m;

	for (size_t i = 0; doc_has(leader, "priority") && (m = doc_at(answer, "members", i)) != NULL; i++)
		if (strcmp(doc_text(m, "role"), "voter") == 0 &&
		    doc_number(m, "priority") > doc_number(best, "priority"))
			best = m;
	if (best != leader)
		remark("this is temporary: %s has priority %lld, and %s only %lld, so %s will become the "
		       "leader once it has been healthy for [raft] priority_delay, by default a minute. To "
		       "prevent that, change [raft] priority",
		    doc_text(best, "id"), doc_number(best, "priority"), leader_id,
		    doc_number(leader, "priority"), doc_text(best, "id"));
	verdict_free(&v);
}
