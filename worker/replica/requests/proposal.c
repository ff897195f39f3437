#include "worker/replica/requests/proposal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "worker/replica/base/feature_level.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/maintenance/space.h"

bool proposal_is_vain(const struct replica *r, struct span left)
{
	return raft_backlog(r->raft, r->now).ns > left.ns;
}

/* The flags are a command's first byte, and the time is its last field. The command itself may be in a log already. */
static struct blob *stamp_command(const struct blob *command, uint64_t wall_ms)
{
	struct blob *stamped = blob_alloc(command->size + sizeof(wall_ms));

	memcpy(stamped->data, command->data, command->size);
	stamped->data[0] |= KV_WALL_TIME;
	wire_store_u64(stamped->data + command->size, wall_ms);
	return stamped;
}

enum err propose_command(struct replica *r, struct blob *command, struct raft_pos *pos)
{
	struct blob *data = r->env.wall_clock != NULL && level_now(r) >= FEATURE_LEVEL_BROWSING
				? stamp_command(command, r->env.wall_clock())
				: blob_ref(command);
	enum err e = raft_propose(r->raft, ENTRY_WRITE, data, r->now, pos);

	blob_unref(data);
	return e;
}

bool propose_write(struct replica *r, struct pending *p)
{
	struct span left = instant_between(r->now, p->deadline);
	struct raft_pos pos;

	/* Refuse it now: its client would give up before the entry is applied, and the work would be wasted. */
	if (left.ns < 0 || proposal_is_vain(r, left)) {
		answer_error(r, p, ERR_BUSY, APPLIED_NO, REFUSED_LATE);
		return true;
	}
	switch (propose_command(r, p->data, &pos)) {
	case ERR_OK:
		p->term = pos.term;
		p->asked = r->now;
		pending_move(r->pendings, p, STAGE_WRITTEN);
		return true;
	case ERR_NOT_LEADER: /* a transfer of leadership is under way */
		pending_move(r->pendings, p, STAGE_ROUTE);
		return true;
	case ERR_FULL:
		refuse_for_space(r, p);
		return true;
	/* ERR_BUSY: too many bytes are uncommitted. */
	default:
		return false;
	}
}

/* The disk of this node is full, or those of so many nodes that the leader accepts no writes. */
void refuse_for_space(struct replica *r, struct pending *p)
{
	bool here = space_of(r)->left != RAFT_SPACE_ENOUGH;
	unsigned long long free = space_of(r)->seen.free, mark = space_of(r)->marks.full;
	char text[320];

	if (here)
		snprintf(text, sizeof(text),
		    "this node's disk is full: free_bytes is %llu, free_mark is %llu, and it takes writes "
		    "again from %llu on; free space on the filesystem of its data directory",
		    free, mark, (unsigned long long)space_of(r)->marks.again);
	else
		snprintf(text, sizeof(text),
		    "the disks of too many nodes are full, see free_bytes and free_mark in /v1/status of "
		    "each node (here %llu and %llu); free space on the filesystems of their data directories",
		    free, mark);
	answer_error(r, p, ERR_FULL, APPLIED_NO, text);
}

void refuse_more_writes(struct replica *r, struct pending *p)
{
	char text[192];

	snprintf(text, sizeof(text),
	    "with the %zu bytes of this write, more than %zu bytes would wait for a majority of the nodes, "
	    "which is the limit; repeat it later",
	    p->data->size, r->o.uncommitted_bytes_max);
	answer_error(r, p, ERR_BUSY, APPLIED_NO, text);
}

void refuse_for_level(struct replica *r, struct pending *p)
{
	char *text = level_refusal(r, p->needs);

	answer_error(r, p, ERR_VERSION, APPLIED_NO, text);
	free(text);
}
