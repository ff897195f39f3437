#include "worker/raft/core.h"

/* What no correct core sends, however late it arrives and however far this node lags (docs/decisions/0027). The rest
 * of the core relies on these checks, and asserts what follows from them. */

/* Does this log have another committed entry there? Terms never fall along a log, so that also shows before its beginning. */
static const char *find_contradiction(const struct raft *r, struct raft_pos pos)
{
	const bool differs = pos.index < r->log.base.index
				 ? pos.term > r->log.base.term
				 : pos.index <= r->log.last.index && !raft_log_matches(&r->log, pos);

	/* Entry 1 is the same on all nodes from the beginning, whatever they have forgotten. */
	if (differs && pos.index <= 1)
		return "it contradicts the first entry";
	return differs && pos.index <= r->log.commit ? RAFT_CONTRADICTION : NULL;
}

static const char *find_position_lie(struct raft_pos pos, uint64_t term)
{
	if (pos.index > RAFT_COUNTER_MAX)
		return "its index is out of range";
	return pos.term > term ? "it names an entry of a later term than its own" : NULL;
}

const char *raft_find_leader_lie(const struct raft *r, uint64_t from, uint64_t term)
{
	/* §3.2: at most one leader is elected in a term. */
	if (term == r->hard.term && r->leader != 0 && r->leader != from)
		return "another node leads in its term";
	return NULL;
}

static const char *find_append_lie(const struct raft *r, const struct raft_message *m)
{
	const struct entries *list = &m->append.entries;
	struct raft_pos at = { m->append.prev_term, m->append.prev_index };
	const char *lie;

	for (size_t i = 0;; at = list->data[i++].pos) {
		if ((lie = find_position_lie(at, m->term)) != NULL)
			return lie;
		/* §3.6.3 says nothing about earlier leaders, whose entries may have been overwritten. */
		if (m->term >= r->hard.term && (lie = find_contradiction(r, at)) != NULL)
			return lie;
		if (i == list->count)
			return raft_find_leader_lie(r, m->from, m->term);
		if (list->data[i].pos.index != at.index + 1 || list->data[i].pos.term < at.term)
			return "its entries are out of order";
	}
}

/* A read index is that of an entry of the leader's own term (§6.4). */
static const char *find_read_index_lie(const struct raft *r, const struct raft_message *m)
{
	const char *lie = raft_find_leader_lie(r, m->from, m->term);

	if (lie != NULL || m->term < r->hard.term)
		return lie;
	return find_contradiction(r, (struct raft_pos){ m->term, m->read_answer.index });
}

const char *raft_find_lie(const struct raft *r, const struct raft_message *m)
{
	bool leading = r->role == RAFT_LEADER && m->term == r->hard.term;

	if (m->term > RAFT_COUNTER_MAX)
		return "its term is out of range";
	switch (m->type) {
	case RAFT_PREVOTE:
		return find_position_lie(
		    (struct raft_pos){ m->prevote.last_term, m->prevote.last_index }, m->term);
	case RAFT_VOTE:
		return find_position_lie((struct raft_pos){ m->vote.last_term, m->vote.last_index }, m->term);
	case RAFT_APPEND:
		return find_append_lie(r, m);
	case RAFT_READ_ANSWER:
		return find_read_index_lie(r, m);
	case RAFT_HEARTBEAT:
	case RAFT_TIMEOUT_NOW:
		return raft_find_leader_lie(r, m->from, m->term);
	case RAFT_APPEND_ANSWER:
		if (leading && m->append_answer.accepted && m->append_answer.index > r->log.last.index)
			return RAFT_UNSENT_ENTRIES;
		break;
	case RAFT_HEARTBEAT_ANSWER:
		if (leading && m->heartbeat_answer.round > r->round)
			return "it answers a heartbeat that was never sent";
		break;
	case RAFT_PREVOTE_ANSWER:
	case RAFT_VOTE_ANSWER:
	case RAFT_READ:
		break;
	}
	return NULL;
}

const char *raft_find_image_lie(const struct raft *r, const struct raft_image *image)
{
	const char *lie = find_position_lie(image->pos, image->term);

	if (image->config_index == 0 || image->config_index > image->pos.index)
		return "its configuration is not one of its entries";
	return lie != NULL ? lie : find_contradiction(r, image->pos);
}
