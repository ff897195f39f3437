#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "worker/replica/base/takeover_rule.h"

/* Simulates takeovers. Nodes crash, go back to etcd, and decide by reports that are old or missing, while etcd commits where it can. */

#define NODES 5
#define UNIVERSES 20000
#define STEPS 150

struct world {
	struct random dice;
	size_t count;
	struct takeover nodes[NODES], saved[NODES];
	bool swapped[NODES];
	struct peer_takeover heard[NODES][NODES]; /* by receiver and sender; member 0: nothing */
	uint64_t term, committed;
	size_t sources;
};

static bool one_in(struct world *w, uint64_t n)
{
	return random_below(&w->dice, n) == 0;
}

/* A leader of a new term brings a majority up to date. Its own last entries may stay uncommitted. */
static void run_etcd(struct world *w)
{
	size_t reached[NODES], count = 0;

	for (size_t i = 0; i < w->count; i++)
		if (!w->swapped[i] && !one_in(w, 4))
			reached[count++] = i;
	if (count <= w->count / 2)
		return;
	assert_int_equal(w->sources, 0);
	w->committed++;
	w->term++;
	while (count-- > 0) {
		w->saved[reached[count]].own.term = w->term;
		w->saved[reached[count]].own.index = w->committed + random_below(&w->dice, 3);
	}
}

static void decide(struct world *w, size_t i, bool is_calm)
{
	struct peer_takeover reports[NODES];
	size_t count = 0;

	for (size_t from = 0; from < w->count; from++) {
		if (from != i && w->swapped[from] && (is_calm || one_in(w, 3)))
			w->heard[i][from] = w->nodes[from].own;
		if (w->heard[i][from].member != 0 && (is_calm || !one_in(w, 3)))
			reports[count++] = w->heard[i][from];
	}
	if (!takeover_decide(&w->nodes[i], reports, count))
		return;
	w->saved[i] = w->nodes[i];
	if (w->nodes[i].is_source) {
		assert_int_equal(++w->sources, 1);
		assert_true(w->nodes[i].own.term == w->term && w->nodes[i].own.index >= w->committed);
	}
}

static void restart(struct world *w, size_t i, bool as_etcd)
{
	w->nodes[i] = w->saved[i];
	w->swapped[i] = !as_etcd || w->saved[i].own.locked;
}

static void put_voters(struct buf *sets, size_t count)
{
	wire_put_u8(sets, (uint8_t)count);
	for (size_t i = 0; i < count; i++)
		wire_put_u64(sets, i + 1);
}

static void run_universe(uint64_t seed)
{
	struct world w = { .dice = { seed }, .count = 1 + seed % NODES };
	struct buf sets = { 0 };

	put_voters(&sets, w.count);
	for (size_t i = 0; i < w.count; i++)
		w.saved[i] = (struct takeover){
			.own.member = i + 1, .voter_sets = buf_bytes(&sets), .is_voter = true
		};
	for (size_t step = 0; step < STEPS; step++) {
		const size_t i = random_below(&w.dice, w.count);

		if (one_in(&w, 5))
			restart(&w, i, one_in(&w, 2));
		else if (w.swapped[i])
			decide(&w, i, false);
		else
			run_etcd(&w);
	}
	for (size_t i = 0; i < w.count; i++)
		restart(&w, i, false);
	for (size_t step = 0; step < STEPS; step++)
		decide(&w, step % w.count, true);
	assert_int_equal(w.sources, 1);
	buf_free(&sets);
}

static void one_source_is_elected_and_has_all_that_etcd_has_committed(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < UNIVERSES; seed++)
		run_universe(seed);
}

static void an_uncommitted_change_needs_both_majorities_and_a_learner_is_no_source(void **state)
{
	const struct peer_takeover votes[] = { { .member = 2, .vote = 1, .locked = 1 },
		{ .member = 4, .vote = 1, .locked = 1 } };
	struct takeover t = { .own.member = 1 };
	struct buf sets = { 0 };

	(void)state;
	put_voters(&sets, 3);
	put_voters(&sets, 4);
	t.voter_sets = buf_bytes(&sets);
	assert_false(takeover_decide(&t, votes, 2));
	t.is_voter = true;
	assert_false(takeover_decide(&t, votes, 1));
	assert_true(takeover_decide(&t, votes, 2) && t.is_source);
	buf_free(&sets);
}

/* The pairs of an outline. */
#define OUTLINE(b, ...)                                                                                      \
	outline_of(b, (const uint64_t[]){ __VA_ARGS__ },                                                     \
	    sizeof((const uint64_t[]){ __VA_ARGS__ }) / sizeof(uint64_t))

static struct bytes outline_of(struct buf *b, const uint64_t *numbers, size_t count)
{
	buf_clear(b);
	for (size_t i = 0; i < count; i++)
		wire_put_u64(b, numbers[i]);
	return buf_bytes(b);
}

static enum takeover_doubt doubt_of(struct takeover t, struct peer_takeover other)
{
	enum takeover_doubt doubt;

	t.own.member = 1;
	t.voter_sets = bytes_text("some");
	doubt = takeover_hear(&t, &other);
	assert_int_equal(t.source.size, doubt == TAKEOVER_NO_DOUBT && other.formed ? other.outline.size : 0);
	buf_free(&t.source);
	return doubt;
}

static void a_committed_entry_must_be_in_the_log_of_the_source(void **state)
{
	static const struct raft_pos has[] = { { 1, 3 }, { 2, 10 }, { 2, 15 }, { 5, 16 }, { 5, 20 } },
				     lacks[] = { { 3, 10 }, { 2, 16 }, { 4, 18 }, { 6, 18 }, { 5, 15 },
					     { 5, 21 } };
	struct buf b = { 0 };
	struct peer_takeover source = { .formed = 1,
		.outline = OUTLINE(&b, 0, 0, 0, 0, 2, 10, 2, 15, 5, 20) };

	(void)state;
	for (size_t i = 0; i < countof(has); i++)
		assert_int_equal(
		    doubt_of((struct takeover){ .committed = has[i] }, source), TAKEOVER_NO_DOUBT);
	for (size_t i = 0; i < countof(lacks); i++) {
		const struct takeover t = { .committed = lacks[i] };

		assert_int_equal(doubt_of(t, source), TAKEOVER_ETCD_WENT_ON);
		/* One that is not elected yet may lag, and an earlier version sends no outline. */
		assert_int_equal(
		    doubt_of(t, (struct peer_takeover){ .outline = source.outline }), TAKEOVER_NO_DOUBT);
		assert_int_equal(doubt_of(t, (struct peer_takeover){ .formed = 1 }), TAKEOVER_NO_DOUBT);
	}
	buf_free(&b);
}

static void digests_count_only_at_the_same_revision(void **state)
{
	struct buf own = { 0 }, b = { 0 };
	const struct takeover t = { .own.outline = OUTLINE(&own, 90, 111, 50, 222) };

	(void)state;
#define DOUBT(...) doubt_of(t, (struct peer_takeover){ .outline = OUTLINE(&b, __VA_ARGS__) })
	assert_int_equal(DOUBT(90, 111, 50, 222), TAKEOVER_NO_DOUBT);
	assert_int_equal(DOUBT(91, 333, 51, 444), TAKEOVER_NO_DOUBT);
	assert_int_equal(DOUBT(90, 0, 50, 0), TAKEOVER_NO_DOUBT);
	assert_int_equal(DOUBT(90, 333, 50, 222), TAKEOVER_KEYS_DIFFER);
	assert_int_equal(DOUBT(91, 333, 50, 444), TAKEOVER_KEYS_DIFFER);
	assert_int_equal(DOUBT(95, 333, 90, 444), TAKEOVER_KEYS_DIFFER);
	buf_free(&own);
	buf_free(&b);
}

static void a_vote_from_a_later_log_reveals_a_directory_that_was_put_back(void **state)
{
	const struct takeover t = { .own = { .term = 2, .index = 10 } };

	(void)state;
	assert_int_equal(
	    doubt_of(t, (struct peer_takeover){ .term = 2, .index = 11, .vote = 1 }), TAKEOVER_PUT_BACK);
	assert_int_equal(
	    doubt_of(t, (struct peer_takeover){ .term = 2, .index = 9, .vote = 1 }), TAKEOVER_NO_DOUBT);
	assert_int_equal(
	    doubt_of(t, (struct peer_takeover){ .term = 2, .index = 11, .vote = 3 }), TAKEOVER_NO_DOUBT);
}

static void a_node_that_has_taken_over_holds_the_others_only_while_it_is_heard(void **state)
{
	const struct peer_takeover survivor = { .member = 3, .formed = 1 },
				   voter = { .member = 2, .vote = 1, .locked = 1 };
	struct takeover t = { .own.member = 1, .is_voter = true };
	struct buf sets = { 0 };

	(void)state;
	put_voters(&sets, 3);
	t.voter_sets = buf_bytes(&sets);
	assert_true(
	    takeover_decide(&t, (const struct peer_takeover[]){ survivor, voter }, 2) && !t.is_source);
	assert_true(takeover_decide(&t, &voter, 1) && t.is_source);
	buf_free(&sets);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_source_is_elected_and_has_all_that_etcd_has_committed),
		cmocka_unit_test(an_uncommitted_change_needs_both_majorities_and_a_learner_is_no_source),
		cmocka_unit_test(a_committed_entry_must_be_in_the_log_of_the_source),
		cmocka_unit_test(a_node_that_has_taken_over_holds_the_others_only_while_it_is_heard),
		cmocka_unit_test(digests_count_only_at_the_same_revision),
		cmocka_unit_test(a_vote_from_a_later_log_reveals_a_directory_that_was_put_back),
	};

	return cmocka_run_group_tests_name("takeover_rule", tests, NULL, NULL);
}
