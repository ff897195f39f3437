#include "worker/replica/members/lost_writes.h"

#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/work.h"
#include "worker/replica/datadir/cluster_notes.h"
#include "worker/replica/requests/request.h"

static void bar_for_lost_writes(struct replica *r)
{
	char *why = xstrdup(
	    "this node has stopped serving: it holds acknowledged writes that the cluster has lost. The "
	    "leader's log contradicts its committed entries, probably because another voter's disk was "
	    "rolled back. Keep its data directory, and see \"Lost writes\" in docs/operate/STORAGE.md");

	log_errorx("%s", why);
	formation_move(r, FORMATION_BARRED_MEMBER, why);
	r->has_lost_writes = true;
}

enum err lost_writes_open(struct replica *r)
{
	const enum err e =
	    takes_part(r) ? lost_writes_note_read(r->env.disk, r->identity.incarnation) : ERR_NOT_FOUND;

	/* A damaged note still shows that there was one. */
	if (e != ERR_OK && e != ERR_DAMAGED)
		return e == ERR_NOT_FOUND ? ERR_OK : e;
	bar_for_lost_writes(r);
	return ERR_OK;
}

static enum err run_lost_writes_note(struct replica *r, struct work *work)
{
	(void)work;
	return lost_writes_note_write(r->env.disk, r->identity.incarnation);
}

static void free_lost_writes_note(struct replica *r, struct work *work)
{
	(void)r;
	free(work);
}

static const struct work_kind lost_writes_kind = { run_lost_writes_note, NULL, free_lost_writes_note,
	PART_LOG, "the log" };

/* This node can never learn of a member that was added after the logs had parted. */
static bool may_lead_cluster(const struct replica *r, uint64_t from)
{
	const struct node *n = node_find(r, from);

	return is_known_member(r, from) || (n != NULL && n->has_called_roll);
}

void lost_writes_hear(struct replica *r, uint64_t from, uint64_t term, const char *lie)
{
	if (strcmp(lie, RAFT_CONTRADICTION) != 0 || !takes_part(r) || !may_lead_cluster(r, from) ||
	    term < raft_view(r->raft).term || raft_find_leader_lie(r->raft, from, term) != NULL)
		return;
	raft_withdraw(r->raft, r->now);
	bar_for_lost_writes(r);
	request_lose_state(r, r->formation_why);
	wake_parts(r, WAKE_ALL);
	work_submit(r->log_lane, &lost_writes_kind, xcalloc(1, sizeof(struct work)));
}
