/* Laws of the verdict on founding a cluster, for all facts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "worker/replica/members/founding_verdict.h"

#define OF_A_CLUSTER                                                                                         \
	(EVIDENCE_CLAIM | EVIDENCE_ROLL | EVIDENCE_LEFT_OUT | EVIDENCE_OTHER_LIST | EVIDENCE_MEMBER)

static bool founds(struct founding_facts f)
{
	return founding_verdict_of(&f) == FOUNDING_FOUNDS;
}

static bool bars(struct founding_facts f)
{
	return founding_verdict_of(&f) >= FOUNDING_HAS_LOST_DATA;
}

static void for_all_facts(void (*law)(struct founding_facts f))
{
	for (unsigned bits = 0; bits < 8 * (FORMATION_ETCD + 1); bits++)
		for (unsigned evidence = 0; evidence <= EVIDENCE_ALL; evidence++)
			for (enum founders agreed = 0; agreed <= FOUNDERS_ALL; agreed++)
				law((struct founding_facts){ (enum formation_state)(bits / 8), bits & 1,
				    bits & 2, bits & 4, evidence, agreed });
}

static void check_safety(struct founding_facts f)
{
	if (!founds(f))
		return;
	assert_true(f.is_forced || (f.evidence & OF_A_CLUSTER) == 0);
	assert_int_equal(f.evidence & (EVIDENCE_MEMBER | EVIDENCE_UNPROTECTED | EVIDENCE_LISTS_DIFFER), 0);
	assert_int_not_equal(f.way, FORMATION_JOINING);
	assert_true(f.has_listened || !f.is_alone);
	assert_true(f.founders >= (f.way == FORMATION_ETCD ? FOUNDERS_MAJORITY : FOUNDERS_ALL));
	if (f.way == FORMATION_ETCD && (f.evidence & EVIDENCE_ETCD_CALL) && !f.is_forced)
		assert_true(!f.is_alone && f.founders == FOUNDERS_ALL);
}

static void evidence_of_a_cluster_never_permits_founding(void **state)
{
	(void)state;
	for_all_facts(check_safety);
}

static void check_more_evidence(struct founding_facts f)
{
	for (unsigned bit = 1; bit < EVIDENCE_ALL; bit *= 2) {
		struct founding_facts more = f;

		more.evidence |= bit;
		assert_true(founds(f) || !founds(more));
		assert_true(bars(more) || !bars(f));
	}
}

static void more_evidence_never_permits_more(void **state)
{
	(void)state;
	for_all_facts(check_more_evidence);
}

static void check_progress(struct founding_facts f)
{
	const unsigned stays = EVIDENCE_MEMBER | EVIDENCE_UNPROTECTED | EVIDENCE_LISTS_DIFFER;

	if (f.way != FORMATION_JOINING && f.has_listened && f.founders == FOUNDERS_ALL &&
	    (f.evidence & (f.is_forced ? stays : EVIDENCE_ALL)) == 0)
		assert_true(founds(f));
	if (f.is_forced && !(f.evidence & EVIDENCE_UNPROTECTED))
		assert_false(bars(f));
	/* The leader of a new cluster may call a founder that has not heard of it yet. */
	if (!f.is_alone && f.way != FORMATION_ALONE && f.founders == FOUNDERS_TOO_FEW &&
	    (f.evidence & ~(unsigned)(EVIDENCE_ROLL | EVIDENCE_MEMBER)) == 0)
		assert_false(bars(f));
	/* Unless it is barred, a node alone answers reads from its empty state. */
	if (f.way == FORMATION_ALONE && !f.is_forced && (f.evidence & (EVIDENCE_CLAIM | EVIDENCE_ROLL)))
		assert_true(bars(f));
}

static void only_evidence_that_counts_holds_a_node_up(void **state)
{
	(void)state;
	for_all_facts(check_progress);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(evidence_of_a_cluster_never_permits_founding),
		cmocka_unit_test(more_evidence_never_permits_more),
		cmocka_unit_test(only_evidence_that_counts_holds_a_node_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
