#include "worker/replica/members/visit.h"

#include <stdlib.h>

#include "worker/replica/members/formation.h"

/* The peer addresses of the members. */
struct visit {
	char *peers[RAFT_MEMBERS_MAX];
	size_t count;
};

void visit_init(struct replica *r)
{
	r->visit = xcalloc(1, sizeof(*r->visit));
}

void visit_end(struct replica *r)
{
	while (r->visit->count > 0)
		free(r->visit->peers[--r->visit->count]);
	r->visits = 0;
}

void visit_fini(struct replica *r)
{
	visit_end(r);
}

char *const *visit_peers(const struct replica *r, size_t *count)
{
	*count = r->visit->count;
	return r->visit->peers;
}

void visit_begin(struct replica *r, const struct join_answer *status, const char *why)
{
	struct visit *v = r->visit;

	if (!formation_is_open(r))
		return;
	visit_end(r);
	r->visits = status->cluster;
	formation_move(r, FORMATION_VISITING,
	    xasprintf(
		"this node was not added to the cluster, and forwards requests to its members: %s", why));
	for (; v->count < status->count; v->count++)
		v->peers[v->count] = bytes_dup_text(status->peers[v->count]);
	r->hello_due = r->peers_due = true;
}
