/* The moves between the states of formation. The tests of members/ say when a node makes each one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/aborts.h"
#include "worker/replica/base/context.h"

struct move {
	enum formation_state from, to;
	const char *why;
};

static void make_move(void *arg)
{
	const struct move *m = arg;
	struct replica r = { .formation_state = m->from };

	formation_move(&r, m->to, m->why != NULL ? xstrdup(m->why) : NULL);
	free(r.formation_why);
}

static bool is_legal(enum formation_state from, enum formation_state to)
{
	return !aborts(make_move, &(struct move){ from, to, NULL }) ||
	       !aborts(make_move, &(struct move){ from, to, "the reason" });
}

static void each_state_has_its_own_explanation(void **)
{
	struct replica r = { .formation_state = FORMATION_OPENING };

	formation_move(&r, FORMATION_JOINING, NULL);
	formation_move(&r, FORMATION_BARRED, xstrdup("its data is lost"));
	assert_true(formation_is_barred(&r));
	formation_move(&r, FORMATION_VISITING, xstrdup("its id is in use"));
	assert_string_equal(r.formation_why, "its id is in use");
	assert_true(formation_passes_on(&r));
	formation_move(&r, FORMATION_MEMBER, NULL);
	assert_null(r.formation_why);
	assert_true(takes_part(&r));
	assert_true(aborts(make_move, &(struct move){ FORMATION_MEMBER, FORMATION_REMOVED, NULL }));
	assert_true(aborts(make_move, &(struct move){ FORMATION_ALONE, FORMATION_MEMBER, "the reason" }));
}

static void only_a_new_or_joining_node_is_allowed_to_found(void **)
{
	for (enum formation_state from = 0; from <= FORMATION_OPENING; from++) {
		const bool may = from == FORMATION_OPENING || from == FORMATION_JOINING;

		assert_int_equal(is_legal(from, FORMATION_ALONE), may);
		assert_int_equal(is_legal(from, FORMATION_LISTED), may);
	}
}

static void a_node_that_has_stopped_taking_part_never_begins_again(void **)
{
	for (enum formation_state to = 0; to <= FORMATION_OPENING; to++) {
		assert_int_equal(is_legal(FORMATION_BARRED_MEMBER, to), to == FORMATION_REMOVED);
		assert_false(is_legal(FORMATION_REMOVED, to));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_state_has_its_own_explanation),
		cmocka_unit_test(only_a_new_or_joining_node_is_allowed_to_found),
		cmocka_unit_test(a_node_that_has_stopped_taking_part_never_begins_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
