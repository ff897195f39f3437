#include "worker/replica/requests/passing/redirect.h"

#include "worker/kv/access/principals.h"
#include "worker/replica/requests/answer.h"

/* How long a node without a leader waits for one before it answers that it doesn't lead. */
#define LEADERLESS_MS 1000

void redirect_begin(struct replica *r, struct pending *p)
{
	/* Clients drop their Authorization header at a redirect to another host. */
	if (principals_enforced(r->principals) != 0)
		return;
	p->leader_only = true;
	p->full_deadline = p->deadline;
	pending_set_deadline(r->pendings, p,
	    deadline_at(instant_least(p->deadline.end, instant_add(r->now, span_ms(LEADERLESS_MS)))));
}

/* False if the client can't be redirected: the leader's address is unknown, or it is the address that the client
 * used. */
static bool find_leader_address(const struct replica *r, const struct raft_view *v, struct bytes *http)
{
	struct raft_member leader;

	if (!raft_config_find(raft_config(r->raft), v->leader, &leader))
		return false;
	*http = leader.http;
	return http->size > 0 && !bytes_equal(*http, bytes_text(r->o.http));
}

static void answer_redirect(struct replica *r, struct pending *p, struct bytes http)
{
	struct ipc_answer a = { .id = p->id,
		.error = ERR_NOT_LEADER,
		.applied = APPLIED_NO,
		.revision = r->meta.revision,
		.result = http };

	answer_by(r, p, &a);
}

bool redirect_may_go_on(struct replica *r, struct pending *p, const struct raft_view *v)
{
	struct bytes http;

	if (takes_part(r) && v->role != RAFT_LEADER) {
		if (v->leader == 0) {
			pending_move(r->pendings, p, STAGE_ROUTE);
			return false;
		}
		if (find_leader_address(r, v, &http)) {
			answer_redirect(r, p, http);
			return false;
		}
	}
	/* From here on it is a normal request with all of its time. */
	p->leader_only = false;
	pending_set_deadline(r->pendings, p, p->full_deadline);
	return true;
}
