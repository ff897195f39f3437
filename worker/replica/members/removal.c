#include "worker/replica/members/removal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "common/ipc/member.h"
#include "worker/replica/base/lies.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/work.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/request.h"

/* In election timeouts after a doubtful GONE. A leader that has lost its majority has stepped down after the first
 * time. An election that was under way is over after the second. */
#define STILL_LEADS_ELECTIONS 3
#define DOUBT_ELECTIONS 5

/* A GONE that this node does not believe yet. */
struct removal {
	uint64_t from; /* 0: there is none */
	uint64_t index;
	struct instant since;
};

void removal_init(struct replica *r)
{
	r->removal = xcalloc(1, sizeof(*r->removal));
}

/* ---- on the members ---- */

void removal_tell(struct replica *r, uint64_t incarnation)
{
	struct peer_gone m = { raft_config_committed(r->raft)->index };

	wire_put_u8(&r->frame, PEER_GONE);
	peer_gone_put(&r->frame, &m);
	send_frame(r, incarnation);
}

bool removal_is_gone(const struct replica *r, uint64_t incarnation)
{
	return r->raft != NULL && raft_config_is_gone(raft_config_committed(r->raft), incarnation);
}

void removal_tell_all(struct replica *r)
{
	const struct raft_config *c = raft_config_committed(r->raft);

	for (size_t i = 0; i < c->gone_count; i++)
		removal_tell(r, c->gone[i]);
}

/* Repeats the message to removed nodes that are connected. One that speaks is told with every answer. But a learner
 * is silent, and would never know if the first message was lost. */
void removal_tick(struct replica *r)
{
	const struct node *n;
	size_t i = 0;

	while ((n = node_next(r, &i)) != NULL)
		if (n->connected && removal_is_gone(r, n->incarnation))
			removal_tell(r, n->incarnation);
}

/* ---- on the removed node ---- */

void removal_note(struct replica *r, uint64_t index)
{
	char *why = xasprintf("this node was removed from its cluster %016" PRIx64
			      ", or replaced by another node named %s: to add it again, stop it, empty its "
			      "data directory and start it with %s",
	    r->identity.cluster, r->identity.id,
	    r->o.peer_urls[0] != '\0' ? "--initial-cluster-state=existing, after etcdctl member add"
				      : "--join; until then it forwards requests to the members it knows");

	log_errorx("%s index=%" PRIu64, why, index);
	formation_move(r, FORMATION_REMOVED, why);
}

/* Answers clients that asked this node for its own removal: it is done. */
static void answer_own_removal(struct replica *r)
{
	struct pending *p, *next;

	for (p = pending_first(r->pendings, STAGE_CHANGING); p != NULL; p = next) {
		struct reader reader = reader_of(blob_bytes(p->data));
		struct member_change c;

		next = TAILQ_NEXT(p, in_stage);
		if (member_change_get(&reader, &c) && c.kind == MEMBER_REMOVE &&
		    bytes_equal(c.id, bytes_text(r->identity.id)))
			answer_status(r, p);
	}
}

/* Saves the identity in the phase IDENTITY_REMOVED, so that the node knows it after a restart. */
struct leave_work {
	struct work work;
	struct identity identity;
};

static enum err run_leave(struct replica *r, struct work *work)
{
	return identity_save(&((struct leave_work *)work)->identity, r->env.disk);
}

static void take_leave(struct replica *r, struct work *work)
{
	(void)work;
	r->identity.phase = IDENTITY_REMOVED;
}

static void free_leave(struct replica *r, struct work *work)
{
	(void)r;
	identity_free(&((struct leave_work *)work)->identity);
	free(work);
}

static const struct work_kind leave_kind = { run_leave, take_leave, free_leave, PART_LOG, "the log" };

void removal_leave(struct replica *r, uint64_t index)
{
	struct leave_work *w;

	if (formation_state(r) == FORMATION_REMOVED)
		return;
	removal_note(r, index);
	w = xcalloc(1, sizeof(*w));
	w->identity = r->identity;
	w->identity.id = xstrdup(r->identity.id);
	w->identity.phase = IDENTITY_REMOVED;
	blob_ref(w->identity.founding);
	/* All changes of the identity file are made on the log lane, so that two of them never overlap. */
	work_submit(r->log_lane, &leave_kind, &w->work);
	r->hello_due = true;
	answer_own_removal(r);
	request_removed(r);
}

void on_gone(struct replica *r, uint64_t from, const struct peer_gone *m)
{
	const struct node *a = node_find(r, from);
	uint64_t leader;

	if (r->raft == NULL || a == NULL || a->cluster != r->identity.cluster)
		return;
	leader = raft_view(r->raft).leader;
	if (is_known_member(r, from) && (leader == 0 || leader == from))
		removal_leave(r, m->index);
	else if (r->removal->from == 0)
		*r->removal = (struct removal){ from, m->index, r->now };
}

static struct instant after_gone(const struct replica *r, int elections)
{
	return instant_add(r->removal->since, span_times(r->o.election, elections));
}

/* No leader sends to a node after its removal is committed, but a message may still have been on its way. */
static bool is_still_counted_on(const struct replica *r)
{
	if (leads(r))
		return instant_passed(after_gone(r, STILL_LEADS_ELECTIONS), r->now);
	return instant_passed(after_gone(r, 1), raft_view(r->raft).heard);
}

void removal_turn(struct replica *r)
{
	struct removal *doubt = r->removal;

	if (doubt->from == 0)
		return;
	if (is_still_counted_on(r)) {
		lies_doubt(r, doubt->from, "GONE", "the leader still treats this node as a member");
		doubt->from = 0;
	} else if (instant_passed(removal_deadline(r), r->now)) {
		removal_leave(r, doubt->index);
	}
}

struct instant removal_deadline(const struct replica *r)
{
	return r->removal->from == 0 ? INSTANT_NEVER : after_gone(r, DOUBT_ELECTIONS);
}

bool removal_is_in_doubt(const struct replica *r)
{
	return r->removal->from != 0;
}
