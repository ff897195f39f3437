/* Which history a reader takes if histories lie within each other, or behind delete markers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/chain_reader.h"

#define A "00000000000000a0-1"
#define B "00000000000000b0-2"
#define C "00000000000000c0-1"

static struct backup_history history_named(const char *name)
{
	struct backup_history h = { 0 };

	assert_true(name[0] == '\0' || chain_parse_history(name, &h));
	return h;
}

/* Only a name, whose revision is its second too. */
static void put_base(struct mem_files *files, const char *history, uint64_t second)
{
	const struct chain_file f = { .end = { second, second, CHAIN_READER_TIME_MS + 1000 * second, 0 } };

	mem_files_put(files, chain_file_name(history_named(history), &f).text, bytes_text(""));
}

static enum err choose(struct chain_reader *r, const char *named, struct backup_goal goal)
{
	enum err e;

	r->playback.inventory.history = history_named(named);
	r->playback.goal = goal;
	e = restore_choose_history(&r->playback.inventory);
	return e != ERR_OK ? e : restore_enter_history(&r->playback);
}

static void expect_choice(
    struct chain_reader *r, const char *named, struct backup_goal goal, const char *chosen)
{
	assert_int_equal(choose(r, named, goal), ERR_OK);
	assert_string_equal(chain_history_name(r->playback.inventory.history).text, chosen);
}

static void a_url_may_end_with_histories_within_each_other(void **state)
{
	static const char *const cases[][3] = { { "/t/" A "/" B "/", "/t", A "/" B }, { "/" A, "/", A },
		{ A "/" B, ".", A "/" B }, { "s3://b/" A "/x/" B, "s3://b/" A "/x", B } };
	struct backup_history h;

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		char *root = restore_split_url(cases[i][0], &h);

		assert_string_equal(root, cases[i][1]);
		assert_string_equal(chain_history_name(h).text, cases[i][2]);
		free(root);
	}
	assert_false(chain_parse_history(A "/" A "/" A "/" A "/" A "/" A "/" A, &h));
	assert_false(chain_parse_history(A "/", &h) || chain_parse_history("0" A "/" B, &h));
}

static void the_newest_history_within_the_named_one_is_taken_unless_the_goal_lies_before_it(void **state)
{
	const struct backup_goal newest = { 0 };
	struct chain_reader *r = *state;

	put_base(&r->files, A, 10);
	put_base(&r->files, A "/" B, 20);
	put_base(&r->files, A "/" B "/" C, 30);
	expect_choice(r, "", newest, A "/" B "/" C);
	expect_choice(r, A "/" B, newest, A "/" B "/" C);
	expect_choice(r, A, (struct backup_goal){ .revision = 29 }, A "/" B);
	expect_choice(r, A, (struct backup_goal){ .time_ms = CHAIN_READER_TIME_MS + 19999 }, A);
	put_base(&r->files, A, 40);
	expect_choice(r, A, newest, A);
	/* The outer cluster has lived on beside the inner ones, so they are not its successors, whichever has ended last. */
	put_base(&r->files, A "/" B "/" C, 50);
	expect_choice(r, A, newest, A);
}

static void a_folder_that_only_holds_a_history_is_none_itself(void **state)
{
	struct chain_reader *r = *state;
	struct survey s;

	put_base(&r->files, A "/" B, 20);
	expect_choice(r, A, (struct backup_goal){ 0 }, A "/" B);
	assert_int_equal(survey_take(&r->handle, history_named(A), &s), ERR_OK);
	assert_int_equal(s.count, 1);
	free(s.list);
}

static void a_deleted_history_counts_unless_a_sound_one_is_newer(void **state)
{
	const struct backup_goal newest = { 0 };
	struct chain_reader *r = *state;

	put_base(&r->deleted, A, 10);
	assert_int_equal(choose(r, "", newest), ERR_NOT_FOUND);
	assert_non_null(strstr(buf_text(&r->handle.why), "delete markers"));
	put_base(&r->files, B, 20);
	expect_choice(r, "", newest, B);
	put_base(&r->deleted, C, 30);
	assert_int_equal(choose(r, "", newest), ERR_CONFLICT);
	assert_non_null(strstr(buf_text(&r->handle.why), "all files of " C " were deleted"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, chain_reader_setup, chain_reader_teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_url_may_end_with_histories_within_each_other),
		TEST(the_newest_history_within_the_named_one_is_taken_unless_the_goal_lies_before_it),
		TEST(a_folder_that_only_holds_a_history_is_none_itself),
		TEST(a_deleted_history_counts_unless_a_sound_one_is_newer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
