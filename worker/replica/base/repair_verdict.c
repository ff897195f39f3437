#include "worker/replica/base/repair_verdict.h"

#include <assert.h>

static enum repair_verdict judge_repair(const struct repair_facts *f)
{
	/* A node that keeps its log forgets no vote and no entry. It needs only one trusted state, and may be needed to elect that voter. */
	const bool can_send_state = f->keeps_log && f->is_trusted_voter;

	if (f->role != JUDGE_LEADS && !(f->role == JUDGE_HAS_NO_LEADER && can_send_state && f->is_member))
		return REPAIR_NO_VERDICT;
	if (!f->is_member)
		return REPAIR_NO_MEMBER;
	if (f->runs_twice)
		return REPAIR_RUNS_TWICE;
	/* A leader has every committed entry. Another voter may lack some that are only in the damaged state. */
	if (can_send_state)
		return f->role == JUDGE_LEADS || f->reaches_log ? REPAIR_GRANTED : REPAIR_HAS_NEWEST_STATE;
	if (f->voters_change)
		return REPAIR_VOTERS_CHANGE;
	return f->sound_voters > f->voters / 2 ? REPAIR_GRANTED : REPAIR_TOO_FEW_VOTERS;
}

enum repair_verdict repair_verdict_of(const struct repair_facts *f, struct buf *why)
{
	const enum repair_verdict verdict = judge_repair(f);

	assert(f->sound_voters <= f->voters);
	switch (verdict) {
	case REPAIR_NO_VERDICT:
	case REPAIR_GRANTED:
	case REPAIR_NO_MEMBER:
		break;
	case REPAIR_RUNS_TWICE:
		buf_append_text(why, "another process of this member is connected to the leader");
		break;
	case REPAIR_HAS_NEWEST_STATE:
		buf_append_text(
		    why, "there is no leader, and its state has writes that the available voters lack");
		break;
	case REPAIR_VOTERS_CHANGE:
		buf_append_text(why, "a change of voters is in progress");
		break;
	case REPAIR_TOO_FEW_VOTERS:
		buf_printf(why, "of %zu voters, %zu are available without it, and %zu are needed", f->voters,
		    f->sound_voters, f->voters / 2 + 1);
		break;
	}
	return verdict;
}
