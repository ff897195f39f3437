#include "worker/replica/base/takeover_rule.h"

#include "worker/replica/base/takeover_proof.h"

struct reports {
	const struct peer_takeover *list;
	size_t count;
};

static const struct peer_takeover *find_report(struct reports all, uint64_t member)
{
	for (size_t i = 0; i < all.count; i++)
		if (all.list[i].member == member)
			return &all.list[i];
	return NULL;
}

/* Is there a majority in each set of voters? With `voted`, only those count that have voted for this node. */
static bool has_majorities(const struct takeover *t, struct reports all, bool voted)
{
	for (struct reader r = reader_of(t->voter_sets); r.left > 0 && !r.bad;) {
		const unsigned size = wire_get_u8(&r);
		unsigned count = 0;

		for (unsigned i = 0; i < size; i++) {
			const uint64_t member = wire_get_u64(&r);
			const struct peer_takeover *p = find_report(all, member);

			count +=
			    member == t->own.member || (p != NULL && (!voted || p->vote == t->own.member));
		}
		if (count <= size / 2)
			return false;
	}
	return t->is_voter;
}

static bool outranks(const struct peer_takeover *a, const struct peer_takeover *b)
{
	if (a->term != b->term)
		return a->term > b->term;
	return a->index != b->index ? a->index > b->index : a->member > b->member;
}

static uint64_t choose_candidate(const struct takeover *t, struct reports all)
{
	const struct peer_takeover floor = {
		.term = t->own.term, .index = t->own.index, .member = t->is_voter ? t->own.member : 0
	};
	const struct peer_takeover *best = &floor;

	for (const struct peer_takeover *p = all.list; p < all.list + all.count; p++)
		if (p->locked && p->has_quorum && p->vote == 0 && outranks(p, best))
			best = p;
	return best != &floor ? best->member : 0;
}

static bool is_vote_free(const struct takeover *t, struct reports all)
{
	const struct peer_takeover *chosen = find_report(all, t->own.vote);

	return t->own.vote == 0 || (chosen != NULL && chosen->vote != 0);
}

static enum takeover_doubt judge_report(const struct takeover *t, const struct peer_takeover *p)
{
	const enum takeover_doubt doubt = proof_find_doubt(t, p);

	if (t->voter_sets.size == 0)
		return TAKEOVER_NO_DOUBT;
	if (doubt != TAKEOVER_NO_DOUBT)
		return doubt;
	/* Only a locked node gets votes, and only from earlier logs. */
	return p->vote == t->own.member && outranks(p, &t->own) ? TAKEOVER_PUT_BACK : TAKEOVER_NO_DOUBT;
}

enum takeover_doubt takeover_hear(struct takeover *t, const struct peer_takeover *p)
{
	const enum takeover_doubt doubt = judge_report(t, p);

	if ((doubt == TAKEOVER_NO_DOUBT || t->own.locked) && p->formed && p->outline.size > 0 &&
	    p->outline.size <= TAKEOVER_OUTLINE_BYTES_MAX) {
		buf_clear(&t->source);
		buf_append(&t->source, p->outline);
	}
	return doubt;
}

bool takeover_decide(struct takeover *t, const struct peer_takeover *others, size_t count)
{
	const struct reports all = { others, count };
	const uint64_t candidate = choose_candidate(t, all);
	const struct peer_takeover before = t->own;
	const bool was_over = t->is_over;
	bool is_led = false;

	if (t->is_source)
		return false;
	t->is_over = false;
	for (size_t i = 0; i < count; i++) {
		t->is_over |= others[i].formed != 0;
		is_led |= others[i].formed && !others[i].leaderless;
	}
	t->own.has_quorum = !t->is_over && has_majorities(t, all, false);
	t->own.locked = t->own.locked || t->own.has_quorum || candidate != 0 || t->is_over;
	if (candidate != 0 && is_vote_free(t, all))
		t->own.vote = candidate;
	t->is_source = t->own.has_quorum && t->own.vote == 0 && has_majorities(t, all, true);
	t->lacks_members = !t->own.has_quorum && t->own.vote == 0 && !is_led;
	if (t->is_source) {
		buf_clear(&t->source);
		buf_append(&t->source, t->own.outline);
	}
	return t->is_source || (t->is_over && !was_over) || t->own.locked != before.locked ||
	       t->own.vote != before.vote;
}
