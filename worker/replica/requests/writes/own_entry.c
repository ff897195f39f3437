#include "worker/replica/requests/writes/own_entry.h"

#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/writes/proposal.h"

bool own_entry_is_possible(const struct replica *r, struct raft_pos last, unsigned level)
{
	const struct kv_meta *meta = &r->meta;

	if (meta->level < level || !takes_part(r) || !leads(r) || r->quarantined != NULL || r->disputed != 0)
		return false;
	return meta->applied_term == raft_view(r->raft).term &&
	       (last.term < meta->applied_term || last.index <= meta->applied_index);
}

bool own_entry_propose(
    struct replica *r, const struct kv_step *step, uint64_t allowance, struct raft_pos *last)
{
	struct buf steps = { 0 };
	struct buf txn = { 0 };
	struct blob *command;
	struct raft_pos pos;
	bool is_proposed;

	kv_step_put(&steps, step);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	command = attempt_own_command(r, buf_bytes(&txn), allowance);
	is_proposed = propose_command(r, blob_bytes(command), &pos) == ERR_OK;
	if (is_proposed)
		*last = pos;
	blob_unref(command);
	buf_free(&txn);
	buf_free(&steps);
	return is_proposed;
}
