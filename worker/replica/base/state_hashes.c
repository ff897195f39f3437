#include <string.h>

#include "worker/replica/base/state_hashes.h"

bool state_hash_is(const struct state_hash *p, struct kv_hash hash)
{
	return p->hash.high == hash.high && p->hash.low == hash.low;
}

void state_hashes_add(struct state_hashes *s, struct state_hash p)
{
	size_t at = s->count;

	while (at > 0 && s->list[at - 1].index >= p.index)
		at--;
	if (at < s->count && s->list[at].index == p.index) {
		s->list[at] = p;
		return;
	}
	/* Older than all that are kept: it would be dropped at once. */
	if (s->count == STATE_HASHES_KEPT && at == 0)
		return;
	if (s->count == STATE_HASHES_KEPT)
		memmove(s->list, s->list + 1, --at * sizeof(*s->list));
	else
		memmove(s->list + at + 1, s->list + at, (s->count++ - at) * sizeof(*s->list));
	s->list[at] = p;
}

const struct state_hash *state_hashes_find(const struct state_hashes *s, uint64_t index)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->list[i].index == index)
			return &s->list[i];
	return NULL;
}

struct state_hash state_hashes_last(const struct state_hashes *s)
{
	return s->count > 0 ? s->list[s->count - 1] : (struct state_hash){ 0 };
}

/* ---- what members have said ---- */

static const struct state_hash *said_of(const struct hash_votes *t, uint64_t member, uint64_t index)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->members[i].id == member)
			return state_hashes_find(&t->members[i].said, index);
	return NULL;
}

bool hash_votes_say(struct hash_votes *t, uint64_t member, struct state_hash p)
{
	size_t i = 0;

	while (i < t->count && t->members[i].id != member)
		i++;
	if (i == RAFT_MEMBERS_MAX)
		return false;
	if (i == t->count) {
		t->count++;
		t->members[i].id = member;
		t->members[i].said.count = 0;
	}
	state_hashes_add(&t->members[i].said, p);
	return true;
}

void hash_votes_keep(struct hash_votes *t, const uint64_t *members, size_t count)
{
	size_t kept = 0;

	for (size_t i = 0; i < t->count; i++)
		for (size_t m = 0; m < count; m++)
			if (members[m] == t->members[i].id) {
				t->members[kept++] = t->members[i];
				break;
			}
	t->count = kept;
}

/* Asks the voters whether they hold this value at this index. */
struct question {
	const struct hash_votes *t;
	uint64_t index;
	const struct state_hash *value; /* NULL: a value that nobody has reported */
};

static enum quorum_vote hash_vote_of(void *arg, uint64_t id)
{
	const struct question *q = arg;
	const struct state_hash *said = said_of(q->t, id, q->index);

	/* A copy is no second witness: it has every error of the state that it was made from. */
	if (said == NULL || said->copy)
		return VOTE_NONE;
	return q->value != NULL && state_hash_is(said, q->value->hash) ? VOTE_YES : VOTE_NO;
}

static bool all_hold(
    const struct hash_votes *t, const struct voter_set *voters, const struct state_hash *value)
{
	for (size_t i = 0; i < voters->count; i++) {
		const struct state_hash *said = said_of(t, voters->ids[i], value->index);

		if (said == NULL || !state_hash_is(said, value->hash))
			return false;
	}
	return true;
}

/* In a cluster that has grown from one node most states are copies. They could never confirm each other, so a value
 * that every voter holds counts as agreed. */
static enum quorum_verdict decide_value(const struct quorum *q, struct question *question)
{
	if (all_hold(question->t, &q->incoming, question->value) &&
	    all_hold(question->t, &q->outgoing, question->value))
		return QUORUM_WON;
	return quorum_decide(q, hash_vote_of, question);
}

enum hash_votes_verdict hash_votes_judge(
    const struct hash_votes *t, const struct quorum *q, uint64_t index, struct state_hash *right)
{
	struct question question = { t, index, NULL };
	/* With a value that nobody has reported: could the voters that are still silent form a majority of their own? */
	bool open = quorum_decide(q, hash_vote_of, &question) == QUORUM_PENDING;

	for (size_t i = 0; i < t->count; i++) {
		question.value = state_hashes_find(&t->members[i].said, index);
		if (question.value == NULL)
			continue;
		switch (decide_value(q, &question)) {
		case QUORUM_WON:
			*right = *question.value;
			return HASH_VOTES_AGREED;
		case QUORUM_PENDING:
			open = true;
			break;
		case QUORUM_LOST:
			break;
		}
	}
	return open ? HASH_VOTES_OPEN : HASH_VOTES_SPLIT;
}

static bool voters_differ(const struct hash_votes *t, const struct quorum *q, const struct state_hash *from)
{
	for (size_t i = 0; i < t->count; i++) {
		const struct state_hash *p = state_hashes_find(&t->members[i].said, from->index);

		if (p != NULL && quorum_has(q, t->members[i].id) && !state_hash_is(p, from->hash))
			return true;
	}
	return false;
}

static void look_at(const struct hash_votes *t, const struct quorum *q, const struct state_hash *p,
    struct hash_votes_outcome *o)
{
	struct state_hash right;

	switch (hash_votes_judge(t, q, p->index, &right)) {
	case HASH_VOTES_AGREED:
		if (right.index > o->agreed.index)
			o->agreed = right;
		break;
	case HASH_VOTES_SPLIT:
		if (p->index > o->split)
			o->split = p->index;
		break;
	case HASH_VOTES_OPEN:
		if (p->index > o->unclear && voters_differ(t, q, p))
			o->unclear = p->index;
		break;
	}
}

struct hash_votes_outcome hash_votes_outcome(const struct hash_votes *t, const struct quorum *q)
{
	struct hash_votes_outcome o = { 0 };

	for (size_t i = 0; i < t->count; i++)
		for (size_t n = 0; quorum_has(q, t->members[i].id) && n < t->members[i].said.count; n++)
			look_at(t, q, &t->members[i].said.list[n], &o);
	if (o.split < o.agreed.index)
		o.split = 0;
	if (o.unclear < o.agreed.index)
		o.unclear = 0;
	return o;
}
