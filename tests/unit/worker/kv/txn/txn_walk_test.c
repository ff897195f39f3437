#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_steps.h"
#include "worker/kv/txn/txn_walk.h"

#define T(text) bytes_text(text)
#define NONE ((struct bytes){ NULL, 0 })

/* The parts that the walk has visited, one line for each. */
static struct buf seen;
static unsigned parts, parts_most;

static int setup(void **state)
{
	(void)state;
	buf_clear(&seen);
	parts = 0;
	parts_most = UINT32_MAX;
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	buf_free(&seen);
	return 0;
}

static enum err note_part(void *arg, const struct txn_part *p)
{
	static const char *const accesses[] = { "-", "read", "write" };

	assert_ptr_equal(arg, &seen);
	assert_false(p->guard != NULL && p->step != NULL);
	if (parts++ == parts_most)
		return ERR_TOO_LARGE;
	buf_printf(&seen, "%u %s %s %s%.*s", p->depth,
	    p->guard != NULL  ? "guard"
	    : p->step != NULL ? "step"
			      : "txn",
	    accesses[p->access], p->scope == SCOPE_PREFIX ? "prefix " : "", (int)p->key.size,
	    (const char *)p->key.data);
	if (p->scope == SCOPE_INTERVAL)
		buf_printf(&seen, " to %.*s", (int)p->to.size, (const char *)p->to.data);
	buf_printf(&seen, "\n");
	return ERR_OK;
}

static struct bytes make_txn(struct buf *out, struct bytes guards, struct bytes steps, struct bytes otherwise)
{
	kv_txn_put(out, &(struct kv_txn){ guards, steps, otherwise });
	return buf_bytes(out);
}

static void every_kind_of_step_is_visited_with_what_it_does(void **state)
{
	struct buf steps = { 0 }, txn = { 0 };

	(void)state;
	kv_put_step(&steps, T("a"), T("value"), T("text/plain"));
	kv_delete_step(&steps, T("b"));
	kv_delete_prefix_step(&steps, T("c/"));
	kv_delete_first_step(&steps, T("d/"), 7);
	kv_get_step(&steps, T("e"));
	kv_range_step(&steps, T("f/"), T("f/3"), 10, true);
	kv_range_step(&steps, NONE, NONE, 0, false);
	kv_step_put(&steps,
	    &(struct kv_step){ .kind = STEP_COUNT, .key = T("g"), .flags = KV_INTERVAL, .to = T("h") });
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 3 });
	assert_int_equal(txn_walk(make_txn(&txn, NONE, buf_bytes(&steps), NONE), note_part, &seen), ERR_OK);
	assert_string_equal(buf_text(&seen), "1 txn - \n"
					     "1 step write a\n"
					     "1 step write b\n"
					     "1 step write prefix c/\n"
					     "1 step write prefix d/\n"
					     "1 step read e\n"
					     "1 step read prefix f/\n"
					     "1 step read prefix \n"
					     "1 step read g to h\n"
					     "1 step write prefix \n");
	buf_free(&steps);
	buf_free(&txn);
}

/* Makes {guards of all kinds; PUT a, TXN {exists x; DELETE y}, GET b; else GET c}. */
static struct bytes make_nested(struct buf *txn)
{
	struct buf guards = { 0 }, steps = { 0 }, otherwise = { 0 }, inner = { 0 };

	kv_guard(&guards, GUARD_EXISTS, T("x"), 0);
	kv_delete_step(&steps, T("y"));
	make_txn(&inner, buf_bytes(&guards), buf_bytes(&steps), NONE);
	buf_clear(&guards);
	buf_clear(&steps);
	kv_guard(&guards, GUARD_MODIFY, T("m"), 5);
	kv_guard(&guards, GUARD_ABSENT, T("n"), 0);
	kv_put_step(&steps, T("a"), T("1"), NONE);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_TXN, .value = buf_bytes(&inner) });
	kv_get_step(&steps, T("b"));
	kv_get_step(&otherwise, T("c"));
	make_txn(txn, buf_bytes(&guards), buf_bytes(&steps), buf_bytes(&otherwise));
	buf_free(&guards);
	buf_free(&steps);
	buf_free(&otherwise);
	buf_free(&inner);
	return buf_bytes(txn);
}

static const char nested_parts[] = "1 txn - \n"
				   "1 guard read m\n"
				   "1 guard read n\n"
				   "1 step write a\n"
				   "1 step - \n"
				   "2 txn - \n"
				   "2 guard read x\n"
				   "2 step write y\n"
				   "1 step read b\n"
				   "1 step read c\n";

static void guards_nested_txns_and_both_branches_are_visited_in_order(void **state)
{
	struct buf txn = { 0 };

	(void)state;
	assert_int_equal(txn_walk(make_nested(&txn), note_part, &seen), ERR_OK);
	assert_string_equal(buf_text(&seen), nested_parts);
	buf_free(&txn);
}

static void an_error_of_the_visitor_ends_the_walk_wherever_it_is(void **state)
{
	struct buf txn = { 0 };
	struct bytes all = make_nested(&txn);

	(void)state;
	for (parts_most = 0; parts_most < 10; parts_most++) {
		parts = 0;
		assert_int_equal(txn_walk(all, note_part, &seen), ERR_TOO_LARGE);
		assert_int_equal(parts, parts_most + 1);
	}
	buf_free(&txn);
}

static void a_step_of_an_unknown_kind_writes_every_key(void **state)
{
	struct buf steps = { 0 }, txn = { 0 };

	(void)state;
	kv_step_put(&steps, &(struct kv_step){ .kind = 99, .key = T("k"), .after = T("l") });
	assert_int_equal(txn_walk(make_txn(&txn, NONE, buf_bytes(&steps), NONE), note_part, &seen), ERR_OK);
	assert_string_equal(buf_text(&seen), "1 txn - \n1 step write prefix \n");
	buf_free(&steps);
	buf_free(&txn);
}

static void a_txn_that_is_cut_short_is_refused_wherever_it_ends(void **state)
{
	struct buf inner = { 0 }, steps = { 0 }, txn = { 0 };
	struct bytes whole = make_nested(&inner);

	(void)state;
	for (size_t size = 0; size < whole.size; size++) {
		assert_int_equal(txn_walk(bytes_of(whole.data, size), note_part, &seen), ERR_BAD_REQUEST);
		/* Put the same bytes into a nested txn, so that the error comes in the middle of a walk. */
		buf_clear(&steps);
		buf_clear(&txn);
		kv_step_put(
		    &steps, &(struct kv_step){ .kind = STEP_TXN, .value = bytes_of(whole.data, size) });
		make_txn(&txn, NONE, buf_bytes(&steps), NONE);
		assert_int_equal(txn_walk(buf_bytes(&txn), note_part, &seen), ERR_BAD_REQUEST);
	}
	/* Lists of guards or steps that end in the middle of an item. */
	for (int field = 0; field < 3; field++) {
		const struct bytes bad = T("\1");

		buf_clear(&txn);
		make_txn(&txn, field == 0 ? bad : NONE, field == 1 ? bad : NONE, field == 2 ? bad : NONE);
		assert_int_equal(txn_walk(buf_bytes(&txn), note_part, &seen), ERR_BAD_REQUEST);
	}
	buf_free(&inner);
	buf_free(&steps);
	buf_free(&txn);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_kind_of_step_is_visited_with_what_it_does),
		TEST(guards_nested_txns_and_both_branches_are_visited_in_order),
		TEST(an_error_of_the_visitor_ends_the_walk_wherever_it_is),
		TEST(a_step_of_an_unknown_kind_writes_every_key),
		TEST(a_txn_that_is_cut_short_is_refused_wherever_it_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
