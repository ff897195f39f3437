/* Laws of the verdict on a repair, for all facts with up to seven voters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "worker/replica/base/repair_verdict.h"

#define VOTERS_MOST 7

static enum repair_verdict verdict_of(struct repair_facts f)
{
	struct buf why = { 0 };
	const enum repair_verdict v = repair_verdict_of(&f, &why);

	/* Between nodes, only the text tells an objection from a grant. */
	assert_int_equal(
	    why.size > 0, v != REPAIR_GRANTED && v != REPAIR_NO_MEMBER && v != REPAIR_NO_VERDICT);
	buf_free(&why);
	return v;
}

static bool grants(struct repair_facts f)
{
	return verdict_of(f) == REPAIR_GRANTED;
}

static void for_all_facts(void (*law)(struct repair_facts f))
{
	for (unsigned bits = 0; bits < 64 * (JUDGE_LEADS + 1); bits++)
		for (size_t voters = 1; voters <= VOTERS_MOST; voters++)
			for (size_t sound = 0; sound <= voters; sound++)
				law((struct repair_facts){ bits & 1, bits & 2, bits & 4,
				    (enum judge_role)(bits / 64), bits & 8, bits & 16, bits & 32, voters,
				    sound });
}

/* Do the sound voters share a member with every majority, and can they elect a leader? */
static bool do_others_suffice(struct repair_facts f)
{
	const unsigned sound = (1U << f.sound_voters) - 1, all = (1U << f.voters) - 1;

	return f.role == JUDGE_LEADS && !f.voters_change &&
	       __builtin_popcount(sound) > __builtin_popcount(all & ~sound);
}

static void check_safety(struct repair_facts f)
{
	if (!grants(f))
		return;
	assert_true(f.is_member && !f.runs_twice && f.role != JUDGE_FOLLOWS);
	if (do_others_suffice(f))
		return;
	assert_true(f.keeps_log);
	assert_true(f.is_trusted_voter);
	assert_true(f.role == JUDGE_LEADS || f.reaches_log);
}

static void nothing_is_given_up_that_no_other_voter_has(void **state)
{
	(void)state;
	for_all_facts(check_safety);
}

static void check_better_facts(struct repair_facts f)
{
	struct repair_facts better[] = { f, f, f, f, f, f };

	better[0].keeps_log = true;
	better[1].role = JUDGE_LEADS;
	better[2].is_trusted_voter = true;
	better[3].reaches_log = true;
	better[4].voters_change = false;
	better[5].sound_voters = f.voters;
	for (size_t i = 0; grants(f) && i < countof(better); i++)
		assert_true(grants(better[i]));
}

static void a_healthier_cluster_never_refuses_more(void **state)
{
	(void)state;
	for_all_facts(check_better_facts);
}

static void check_progress(struct repair_facts f)
{
	if (f.role == JUDGE_LEADS)
		assert_int_not_equal(verdict_of(f), REPAIR_NO_VERDICT);
	assert_int_equal(verdict_of(f) == REPAIR_NO_MEMBER, f.role == JUDGE_LEADS && !f.is_member);
	if (f.is_member && !f.runs_twice && do_others_suffice(f))
		assert_true(grants(f));
}

static void a_leader_always_answers_and_only_it_dismisses(void **state)
{
	struct repair_facts lone = { .keeps_log = true,
		.is_member = true,
		.role = JUDGE_HAS_NO_LEADER,
		.is_trusted_voter = true,
		.reaches_log = true,
		.voters = 3 };

	(void)state;
	for_all_facts(check_progress);
	assert_true(grants(lone));
	lone.reaches_log = false;
	assert_int_equal(verdict_of(lone), REPAIR_HAS_NEWEST_STATE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_given_up_that_no_other_voter_has),
		cmocka_unit_test(a_healthier_cluster_never_refuses_more),
		cmocka_unit_test(a_leader_always_answers_and_only_it_dismisses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
