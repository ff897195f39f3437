#include "worker/replica/requests/writes/proposal.h"

#include <stdio.h>
#include <stdlib.h>

#include "worker/replica/base/feature_level.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/writes/room.h"
#include "worker/replica/base/space.h"

bool proposal_is_vain(const struct replica *r, struct span left)
{
	return raft_backlog(r->raft, r->now).ns > left.ns;
}

/* `own` is the blob of the command, or NULL. */
static enum err propose_encoded(struct replica *r, struct bytes command, struct blob *own,
    struct allowance_estimate estimate, struct raft_pos *pos)
{
	struct reader reader = reader_of(command);
	struct blob *data;
	struct kv_command c;
	enum err e;

	kv_command_get(&reader, &c);
	if (level_now(r) >= FEATURE_LEVEL_ALLOWANCES && (e = room_admit(r, &c, &estimate)) != ERR_OK)
		return raft_is_handing_over(r->raft) ? ERR_NOT_LEADER : e;
	if (r->env.wall_clock != NULL && level_now(r) >= FEATURE_LEVEL_BROWSING) {
		c.flags |= KV_WALL_TIME;
		c.wall_ms = r->env.wall_clock(r->env.arg);
	}
	data = own != NULL ? attempt_stamp(own, &c) : attempt_encode(&c);
	/* Below FEATURE_LEVEL_ALLOWANCES, nothing bounds what a write takes, so none may use the reserve. */
	if (estimate.adds || (c.flags & KV_ALLOWANCE) == 0)
		e = raft_propose(r->raft, ENTRY_WRITE, data, r->now, pos);
	else
		e = raft_propose_from_reserve(r->raft, data, r->now, pos);
	if (e == ERR_OK)
		room_note_proposal(r, &c, &estimate, *pos);
	blob_unref(data);
	return e;
}

enum err propose_command(struct replica *r, struct bytes command, struct raft_pos *pos)
{
	return propose_with_cost(r, command, write_cost_of(command), pos);
}

enum err propose_with_cost(
    struct replica *r, struct bytes command, struct write_cost cost, struct raft_pos *pos)
{
	return propose_encoded(r, command, NULL, cost.estimate, pos);
}

enum err propose_write(struct replica *r, struct pending *p, struct raft_pos *pos)
{
	struct span left = instant_between(r->now, p->deadline.end);
	enum err e;

	/* Refuse it now: its client would give up before the entry is applied, and the work would be wasted. */
	if (left.ns < 0 || proposal_is_vain(r, left)) {
		answer_refusal(r, p, LIMIT_LEADER_BACKLOG, ERR_BUSY, REFUSED_LATE);
		return ERR_OK;
	}
	switch (e = propose_encoded(r, blob_bytes(p->data), p->data, p->cost.estimate, pos)) {
	case ERR_OK:
		p->term = pos->term;
		p->asked = r->now;
		pending_move(r->pendings, p, STAGE_WRITTEN);
		return ERR_OK;
	case ERR_NOT_LEADER: /* a transfer of leadership is under way */
		pending_move(r->pendings, p, STAGE_ROUTE);
		return ERR_OK;
	case ERR_FULL:
		refuse_for_space(r, p);
		return ERR_OK;
	default:
		return e;
	}
}

const char *proposal_hint_for_full(const struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_command c;

	if (p->kind != REQUEST_WRITE || !kv_command_get(&reader, &c) || c.token.size == 0 ||
	    allowance_estimate(c.txn).adds)
		return "";
	return ". A delete without an Idempotency-Key needs less, because its answer is not stored";
}

/* The disk of this node is full, or those of so many nodes that the leader accepts no writes. */
void refuse_for_space(struct replica *r, struct pending *p)
{
	bool here = space_of(r)->left != RAFT_SPACE_ENOUGH;
	unsigned long long free = space_of(r)->seen.free, mark = space_of(r)->marks.full;
	char text[640];

	if (here)
		snprintf(text, sizeof(text),
		    "this node's disk is full: free_bytes is %llu, free_mark is %llu, and it takes writes "
		    "again from %llu on; delete keys, or free space on the filesystem of its data "
		    "directory%s",
		    free, mark, (unsigned long long)space_of(r)->marks.again, proposal_hint_for_full(p));
	else
		snprintf(text, sizeof(text),
		    "the disks of too many nodes lack the room for this write, see free_bytes and free_mark "
		    "in /v1/status of "
		    "each node (%s has %llu and %llu); delete keys, or free space on the filesystems of "
		    "their "
		    "data directories%s",
		    r->o.id, free, mark, proposal_hint_for_full(p));
	answer_refusal(r, p, LIMIT_DISK_SPACE, ERR_FULL, text);
}

void refuse_more_writes(struct replica *r, struct pending *p)
{
	char text[192];

	snprintf(text, sizeof(text),
	    "with the %zu bytes of this write, more than %zu bytes would wait for a majority of the nodes, "
	    "which is the limit; repeat it later",
	    p->data->size, r->o.uncommitted_bytes_max);
	answer_refusal(r, p, LIMIT_UNAPPLIED_BYTES, ERR_BUSY, text);
}

void refuse_for_level(struct replica *r, struct pending *p)
{
	char *text = level_refusal(r, p->needs);

	answer_error(r, p, ERR_VERSION, APPLIED_NO, text);
	free(text);
}
