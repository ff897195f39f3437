/* The list of the changes under a prefix, from a window in memory. archive_test.c compares that with one in files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_case.h"
#include "worker/kv/history/versions.h"

#define BOTH (WATCH_PUTS | WATCH_DELETES)

/* Adds the step to `steps`. */
static void add_list_step(const char *prefix, struct kv_watch wants, uint32_t limit)
{
	struct buf keys = { 0 }, encoded = { 0 };

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = T(prefix) });
	wants.keys = buf_bytes(&keys);
	kv_watch_put(&encoded, &wants);
	kv_step_put(&steps,
	    &(struct kv_step){ .kind = STEP_LIST_CHANGES, .value = buf_bytes(&encoded), .limit = limit });
	buf_free(&keys);
	buf_free(&encoded);
}

static enum err error_of_list(struct kv_watch wants)
{
	add_list_step("", wants, 0);
	return (enum err)drive_read(&d, &steps)->error;
}

/* Notes each change as its revision, a sign for a creation or a deletion, and its key. Moves *wants on. False: the end. */
static bool list_page(const char *prefix, struct kv_watch *wants, uint32_t limit, struct buf *list)
{
	struct kv_step_result step;
	struct kv_listed_change c;
	struct kv_events page = { 0 };
	struct kv_reach reach = { 0 };
	struct reader r;

	add_list_step(prefix, *wants, limit);
	assert_true(reach_of_result(drive_read(&d, &steps), &step, &reach));
	assert_true(step.count <= limit && reach.reached == (!step.more && reach.floor > 1));
	r = reader_of(step.records);
	assert_true(kv_reach_get(&r, &reach) && kv_events_get(&r, &page));
	for (r = reader_of(page.events); r.left > 0;) {
		assert_true(kv_listed_change_get(&r, &c));
		assert_int_equal(c.wall_ms, window_wall_ms(kv_window(d.kv), c.revision));
		buf_printf(list, "%u%c%.*s ", (unsigned)c.revision,
		    !c.exists                         ? '-'
		    : (c.flags & LISTED_EXISTED) != 0 ? '='
						      : '+',
		    (int)c.key.size, c.key.data);
	}
	wants->revision = page.revision;
	wants->part = page.part;
	return step.more;
}

/* Wherever the pages end. */
static void expect_changes(const char *prefix, struct kv_watch first, const char *wanted)
{
	for (uint32_t limit = 1; limit < 10; limit++) {
		struct kv_watch wants = first;
		struct buf got = { 0 };

		while (list_page(prefix, &wants, limit, &got))
			;
		assert_string_equal(buf_text(&got), wanted);
		buf_free(&got);
	}
}

static void begin_listing(void)
{
	drive_raise(&d, FEATURE_LEVEL_MOST);
	window_set_limit(kv_window(d.kv), UINT64_MAX);
}

static void write_five_revisions(void)
{
	begin_listing();
	d.wall_ms = 1000;
	drive_put(&d, "a/1", "");
	kv_put_step(&steps, T("a/2"), NONE, NONE);
	kv_put_step(&steps, T("b"), NONE, NONE);
	kv_put_step(&steps, T("a/1"), NONE, NONE);
	write_steps();
	d.wall_ms = 2000;
	drive_put(&d, "a0", "");
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = T("a") });
	write_steps();
	drive_put(&d, "a/2", "");
}

static void changes_come_newest_revision_first(void **state)
{
	(void)state;
	write_five_revisions();
	expect_changes("a/", (struct kv_watch){ .flags = BOTH }, "6+a/2 5-a/1 5-a/2 3+a/2 3=a/1 2+a/1 ");
	expect_changes("", (struct kv_watch){ .flags = WATCH_DELETES }, "5-a/1 5-a/2 5-a0 ");
	expect_changes(
	    "", (struct kv_watch){ .revision = 5, .flags = WATCH_PUTS }, "4+a0 3+a/2 3+b 3=a/1 2+a/1 ");
	expect_changes("a/", (struct kv_watch){ .revision = 3, .part = 1, .flags = BOTH }, "3=a/1 2+a/1 ");
	expect_changes("c", (struct kv_watch){ .flags = BOTH }, "");
	assert_int_equal(error_of_list((struct kv_watch){ .revision = 7, .flags = BOTH }), ERR_FUTURE);
}

static void a_compaction_hides_the_names_that_the_window_still_has(void **state)
{
	(void)state;
	write_five_revisions();
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 5 });
	write_steps();
	expect_changes("", (struct kv_watch){ .flags = BOTH }, "6+a/2 ");
	expect_changes("", (struct kv_watch){ .revision = 5, .flags = BOTH }, "");
	assert_int_equal(error_of_list((struct kv_watch){ .revision = 4, .flags = BOTH }), ERR_COMPACTED);
}

static void put_thousands(unsigned thousands)
{
	char key[16];

	for (unsigned i = 1; i <= 1000 * thousands; i++) {
		snprintf(key, sizeof(key), "k%05u", i);
		kv_put_step(&steps, T(key), NONE, NONE);
		if (i % 1000 == 0)
			assert_int_equal(write_steps()->error, ERR_OK);
	}
}

static void a_page_searches_only_so_many_changes(void **state)
{
	struct kv_watch wants = { .flags = BOTH };
	struct buf got = { 0 };

	(void)state;
	begin_listing();
	drive_put(&d, "old", "");
	for (int i = 0; i < 60; i++)
		put_thousands(1);
	assert_true(list_page("old", &wants, 9, &got) && got.size == 0);
	assert_false(list_page("old", &wants, 9, &got));
	assert_string_equal(buf_text(&got), "2+old ");
	buf_free(&got);
}

static void a_further_page_of_a_large_delete_does_not_search_the_earlier_ones(void **state)
{
	struct kv_watch wants = { .flags = WATCH_DELETES };
	struct buf got = { 0 };

	(void)state;
	begin_listing();
	put_thousands(2);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = T("k") });
	write_steps();
	for (int page = 0; page < 15; page++)
		assert_true(list_page("k", &wants, 100, &got));
	assert_int_equal(wants.part, 1500);
	assert_in_range(d.kv->view.undos, 100, 201);
	buf_free(&got);
}

static void only_a_read_of_keys_may_list_changes(void **state)
{
	(void)state;
	drive_raise(&d, FEATURE_LEVEL_BROWSING);
	assert_int_equal(error_of_list((struct kv_watch){ .flags = BOTH }), ERR_VERSION);
	begin_listing();
	/* A grant for locks must not show keys. */
	add_list_step("", (struct kv_watch){ .flags = BOTH | WATCH_LOCKS }, 0);
	kv_txn_put(&guards, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	assert_int_equal(kv_txn_check(buf_bytes(&guards), false, FEATURE_LEVEL_MOST), ERR_BAD_REQUEST);
	buf_clear(&guards);
	buf_clear(&steps);
	add_list_step("", (struct kv_watch){ .flags = BOTH }, 0);
	assert_int_equal(write_steps()->error, ERR_BAD_REQUEST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(changes_come_newest_revision_first),
		TEST(a_compaction_hides_the_names_that_the_window_still_has),
		TEST(a_page_searches_only_so_many_changes),
		TEST(a_further_page_of_a_large_delete_does_not_search_the_earlier_ones),
		TEST(only_a_read_of_keys_may_list_changes),
	};

	return cmocka_run_group_tests_name("change_list", tests, NULL, NULL);
}
