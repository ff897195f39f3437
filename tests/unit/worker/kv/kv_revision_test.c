/* The revision, the limits that came with it, and the edges of the window. kv_model_test.c covers what lies between. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_case.h"
#include "tests/common/kv_steps.h"
#include "tests/common/mem_table.h"
#include "worker/kv/record.h"
#include "worker/kv/history/window.h"

static void begin_counting(void)
{
	drive_raise(&d, FEATURE_LEVEL_REVISIONS);
	window_set_limit(kv_window(d.kv), UINT64_MAX);
}

static void add_at(enum kv_step_kind kind, const char *key, uint64_t revision)
{
	kv_step_put(&steps,
	    &(struct kv_step){ .kind = kind, .key = T(key), .flags = KV_REVISION, .revision = revision });
}

static const struct kv_result *list_at(uint64_t revision)
{
	add_at(STEP_RANGE, "", revision);
	return drive_read(&d, &steps);
}

static const struct kv_result *compact(uint64_t revision)
{
	add_at(STEP_COMPACT, "", revision);
	return write_steps();
}

static const struct kv_result *put_many(unsigned from, unsigned to, size_t value_bytes)
{
	struct buf value = { 0 };
	char key[16];

	buf_extend(&value, value_bytes);
	for (unsigned i = from; i < to; i++) {
		snprintf(key, sizeof(key), "n%06u", i);
		kv_put_step(&steps, T(key), buf_bytes(&value), NONE);
	}
	buf_free(&value);
	return write_steps();
}

static void compare_all(enum kv_target target, unsigned times)
{
	while (times-- > 0)
		kv_guard_put(&guards, &(struct kv_guard){ .kind = GUARD_COMPARE,
					  .target = target,
					  .relation = RELATION_GREATER,
					  .scope = SCOPE_PREFIX });
}

static void expect_bound(const struct kv_result *r, enum kv_bound bound)
{
	assert_int_equal(r->error, ERR_TOO_LARGE);
	assert_int_equal(r->failed_guard, bound);
}

static void only_a_change_of_a_key_moves_the_revision(void **state)
{
	(void)state;
	assert_int_equal(list_at(1)->error, ERR_OK);
	begin_counting();
	assert_int_equal(kv_meta(d.kv)->revision, 1);
	assert_int_equal(drive_put(&d, "k", "v")->revision, 2);
	kv_delete_step(&steps, T("absent"));
	assert_int_equal(drive_write(&d, T("token"), NULL, &steps, NULL)->revision, 2);
	assert_int_equal(drive_command(&d, T("malformed"), true)->revision, 2);
	assert_int_equal(compact(2)->revision, 2);
	drive_raise(&d, FEATURE_LEVEL_REVISIONS);
	drive_reopen(&d);
	assert_int_equal(drive_put(&d, "k", "v")->revision, 3);
}

static void the_entry_that_raises_the_level_sets_the_revision_to_its_index(void **state)
{
	(void)state;
	drive_raise(&d, 1);
	drive_put(&d, "old", "v");
	assert_int_equal(write_steps()->revision, 3);
	assert_int_equal(list_at(3)->error, ERR_VERSION);
	begin_counting();
	assert_int_equal(write_steps()->revision, 4);
	kv_delete_step(&steps, T("old"));
	assert_int_equal(write_steps()->revision, 5);
	assert_string_equal(drive_keys(drive_step(list_at(4), 0)), "old");
	assert_int_equal(list_at(3)->error, ERR_COMPACTED);
}

static void the_revision_is_in_the_hash_from_its_level_on(void **state)
{
	struct kv_meta a = { .hash = { 1, 2 }, .level = 1, .revision = 5 }, b = a;

	(void)state;
	assert_int_equal(kv_state_hash(&a).low, 2);
	a.level = b.level = FEATURE_LEVEL_REVISIONS;
	b.revision++;
	assert_int_not_equal(kv_state_hash(&a).low, kv_state_hash(&b).low);
}

static void an_image_has_revision_and_compaction_but_no_past(void **state)
{
	struct table *t = mem_table_new();
	struct image_copy image;
	struct kv *copy;

	(void)state;
	begin_counting();
	drive_put(&d, "k", "v");
	compact(2);
	drive_put(&d, "k", "w");
	image_copy_begin(&image, d.kv, mem_table_new(), 7);
	while (image_copy_more(&image, 1000))
		;
	assert_int_equal(image_copy_load(&image, t, NULL), ERR_OK);
	assert_int_equal(kv_open(&copy, t), ERR_OK);
	assert_int_equal(kv_meta(copy)->revision, 3);
	assert_int_equal(kv_meta(copy)->compacted, 2);
	assert_int_equal(kv_floor(copy), 3);
	kv_close(copy);
	mem_table_free(image_copy_end(&image));
	mem_table_free(t);
}

static void a_move_takes_revision_and_floor_as_far_as_the_index(void **state)
{
	(void)state;
	begin_counting();
	drive_put(&d, "k", "v");
	write_steps();
	assert_int_equal(kv_move(d.kv, 1, 1003, T("members"), FEATURE_LEVEL_REVISIONS), ERR_OK);
	assert_int_equal(drive_put(&d, "l", "v")->revision, 1004);
	assert_string_equal(drive_keys(drive_step(list_at(1003), 0)), "k");
	assert_int_equal(list_at(2)->present, 1003);
}

static void a_compaction_only_rises_and_keeps_its_own_revision(void **state)
{
	(void)state;
	begin_counting();
	for (unsigned i = 0; i < 4; i++)
		put_many(i, i + 1, 1);
	assert_int_equal(compact(6)->error, ERR_FUTURE);
	assert_int_equal(list_at(6)->error, ERR_FUTURE);
	assert_int_equal(drive_step(compact(4), 0).count, 4);
	assert_int_equal(drive_step(compact(2), 0).count, 4);
	assert_int_equal(list_at(3)->error, ERR_COMPACTED);
	assert_int_equal(d.result.present, 4);
	assert_int_equal(drive_step(list_at(4), 0).count, 3);
	assert_int_equal(window_extent(kv_window(d.kv)).changes, 2);
	drive_check_hash(&d);
}

static void a_write_cannot_read_the_past(void **state)
{
	(void)state;
	begin_counting();
	add_at(STEP_GET, "k", 1);
	assert_int_equal(write_steps()->error, ERR_BAD_REQUEST);
	assert_int_equal(list_at(0)->error, ERR_BAD_REQUEST);
	add_at(STEP_COMPACT, "", 1);
	assert_int_equal(drive_read(&d, &steps)->error, ERR_BAD_REQUEST);
}

static void the_window_keeps_its_memory_and_its_age(void **state)
{
	struct window *w = kv_window(d.kv);

	(void)state;
	begin_counting();
	window_set_limit(w, 50000);
	for (unsigned i = 0; i < 1000; i++, d.time_ms++) {
		put_many(i % 7, i % 7 + 1, i * 37 % 1000);
		assert_in_range(window_extent(w).bytes, i < 200 ? 1 : 45000, 50000);
	}
	assert_in_range(window_extent(w).changes, 60, 100);
	window_drop_older(w, d.time_ms - 10);
	assert_int_equal(kv_floor(d.kv), 1001 - 10);
	assert_int_equal(window_extent(w).base, 1001 - 11);
	/* A value enters the window when it is replaced. */
	put_many(0, 1, 60000);
	assert_int_equal(window_extent(w).changes, 12);
	put_many(0, 1, 1);
	assert_int_equal(kv_floor(d.kv), 1003);
	assert_int_equal(window_extent(w).bytes, 0);
}

static void a_quarantined_state_keeps_no_past(void **state)
{
	(void)state;
	begin_counting();
	drive_put(&d, "k", "v");
	assert_int_equal(kv_quarantine(d.kv, T("why")), ERR_OK);
	assert_int_equal(kv_floor(d.kv), 2);
	drive_put(&d, "k", "w");
	assert_int_equal(kv_floor(d.kv), 3);
}

static void a_corrupt_record_leads_nowhere(void **state)
{
	struct buf record = { 0 };

	(void)state;
	begin_counting();
	drive_put(&d, "a", "v");
	drive_put(&d, "b", "v");
	for (uint64_t modify = 3; modify <= 4; modify++) {
		record_put(&record, &(struct record){ .create = 2, .modify = modify, .version = 2 });
		assert_int_equal(table_put(d.table, TABLE_KEYS, T("a"), buf_bytes(&record)), ERR_OK);
		assert_int_equal(list_at(2)->error, ERR_COMPACTED);
		buf_free(&record);
	}
	drive_stop(&d);
	mem_table_free(d.table);
	drive_start(&d, mem_table_new());
}

static void a_prefix_may_end_in_the_highest_byte(void **state)
{
	bool more;

	(void)state;
	begin_counting();
	put("a\xff", "");
	put("a\xff\xff", "");
	put("b", "");
	put("\xff\xffz", "");
	write_steps();
	assert_string_equal(drive_range(&d, "a\xff", "", 0, &more), "a\xff a\xff\xff");
	assert_string_equal(drive_range(&d, "\xff\xff", "", 0, &more), "\xff\xffz");
}

static void a_page_of_the_past_ends_among_many_later_keys(void **state)
{
	struct kv_step_result page;

	(void)state;
	begin_counting();
	drive_put(&d, "z", "v");
	put_many(0, KV_PAGE_SKIPS_MAX, 0);
	page = drive_step(list_at(2), 0);
	assert_true(page.count == 0 && page.more == 1);
	assert_string_equal(drive_keys(page), "n009999");
	kv_step_put(
	    &steps, &(struct kv_step){
			.kind = STEP_RANGE, .after = T("n009999"), .flags = KV_REVISION, .revision = 2 });
	assert_string_equal(drive_keys(drive_step(drive_read(&d, &steps), 0)), "z");
}

static void compares_and_counts_cannot_search_without_end(void **state)
{
	(void)state;
	begin_counting();
	put_many(0, 10000, 0);
	compare_all(TARGET_MODIFY, KV_TXN_VISITS_MAX / 10000);
	assert_int_equal(write_steps()->error, ERR_OK);
	compare_all(TARGET_MODIFY, KV_TXN_VISITS_MAX / 10000 + 1);
	expect_bound(write_steps(), BOUND_VISITS);
	compare_all(TARGET_VERSION, 1000);
	assert_int_equal(write_steps()->error, ERR_OK);
	put_many(0, 10000, 0);
	for (int i = 0; i < KV_TXN_UNDOS_MAX / 10000 + 5; i++)
		add_at(STEP_COUNT, "a", 2);
	expect_bound(drive_read(&d, &steps), BOUND_UNDOS);
}

static void large_values_come_with_the_level_and_count_when_scanned(void **state)
{
	struct kv_step_result page;

	(void)state;
	drive_raise(&d, 1);
	assert_int_equal(put_many(0, 1, 1024 * 1024 + 1)->error, ERR_TOO_LARGE);
	assert_int_equal(kv_txn_level(buf_bytes(&d.txn), true, 0, FEATURE_LEVEL_MOST), 2);
	begin_counting();
	assert_int_equal(put_many(0, 1, KV_VALUE_BYTES_MAX + 1)->error, ERR_TOO_LARGE);
	for (unsigned i = 0; i < 44; i++)
		assert_int_equal(put_many(i, i + 1, KV_VALUE_BYTES_MAX)->error, ERR_OK);
	kv_range_step(&steps, NONE, NONE, 0, true);
	page = drive_step(drive_read(&d, &steps), 0);
	assert_true(page.count == KV_PAGE_VISIT_BYTES_MAX / KV_VALUE_BYTES_MAX && page.more == 1);
	for (int i = 0; i <= KV_TXN_VISIT_BYTES_MAX / KV_VALUE_BYTES_MAX; i++)
		kv_guard(&guards, GUARD_EXISTS, T("n000000"), 0);
	expect_bound(write_steps(), BOUND_VISIT_BYTES);
	compare_all(TARGET_MODIFY, 4);
	expect_bound(write_steps(), BOUND_VISIT_BYTES);
}

static const struct kv_result *delete_again_and_again(void)
{
	put_many(0, 1000, 0);
	for (int i = 0; i < KV_TXN_VISITS_MAX / 1000 + 1; i++)
		kv_delete_prefix_step(&steps, T("n"));
	return write_steps();
}

static void keys_that_a_txn_has_deleted_count_as_visits(void **state)
{
	(void)state;
	assert_int_equal(delete_again_and_again()->error, ERR_OK);
	begin_counting();
	expect_bound(delete_again_and_again(), BOUND_VISITS);
}

static void replaced_records_count_as_read(void **state)
{
	const unsigned keys = KV_TXN_VISIT_BYTES_MAX / KV_VALUE_BYTES_MAX + 1;

	(void)state;
	begin_counting();
	for (unsigned i = 0; i < keys; i++)
		put_many(i, i + 1, KV_VALUE_BYTES_MAX);
	expect_bound(put_many(0, keys, 0), BOUND_VISIT_BYTES);
}

static const struct kv_result *delete_with_token(void)
{
	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_DELETE, .key = T("n000000"), .flags = KV_PREVIOUS });
	return drive_write(&d, T("token"), NULL, &steps, NULL);
}

static void an_answer_too_large_for_its_token_changes_nothing(void **state)
{
	(void)state;
	begin_counting();
	put_many(0, 1, 65536);
	expect_bound(delete_with_token(), BOUND_TOKEN_RESULT);
	assert_int_equal(d.result.revision, 2);
	assert_int_equal(kv_changes_count(d.changes), 0);
	put_many(0, 1, 65536 - 100);
	assert_int_equal(delete_with_token()->revision, 4);
	assert_true(delete_with_token()->replayed);
}

static const struct kv_result *put_most_with_token(void)
{
	char key[16];

	for (unsigned i = 0; i < KV_TXN_STEPS_MAX; i++) {
		snprintf(key, sizeof(key), "m%u", i);
		kv_put_step(&steps, T(key), NONE, NONE);
	}
	return drive_write(&d, T("most"), NULL, &steps, NULL);
}

static void the_largest_batch_takes_a_token_from_its_level_on(void **state)
{
	(void)state;
	drive_raise(&d, FEATURE_LEVEL_SETS - 1);
	expect_bound(put_most_with_token(), BOUND_TOKEN_RESULT);
	drive_raise(&d, FEATURE_LEVEL_SETS);
	assert_int_equal(put_most_with_token()->error, ERR_OK);
	assert_true(put_most_with_token()->replayed);
	put_many(0, 1, KV_TOKEN_RESULT_BYTES_MAX);
	expect_bound(delete_with_token(), BOUND_TOKEN_RESULT);
}

/* The set has the revision and 99, less `cut` bytes. */
static enum err compare_with_set(const char *key, enum kv_relation relation, uint64_t revision, size_t cut)
{
	uint8_t set[16];

	wire_store_u64(set, 99);
	wire_store_u64(set + 8, revision);
	kv_guard_put(&guards, &(struct kv_guard){ .kind = GUARD_COMPARE,
				  .key = T(key),
				  .target = TARGET_MODIFY,
				  .relation = relation,
				  .value = bytes_of(set, sizeof(set) - cut) });
	return (enum err)write_steps()->error;
}

static void a_revision_is_compared_with_a_set_from_its_level_on(void **state)
{
	uint64_t revision;

	(void)state;
	drive_raise(&d, FEATURE_LEVEL_SETS - 1);
	revision = put_many(0, 1, 1)->revision;
	assert_int_equal(compare_with_set("n000000", RELATION_IN, revision, 0), ERR_BAD_REQUEST);
	drive_raise(&d, FEATURE_LEVEL_SETS);
	assert_int_equal(compare_with_set("n000000", RELATION_IN, revision, 0), ERR_OK);
	assert_int_equal(compare_with_set("n000000", RELATION_IN, revision + 1, 0), ERR_CONDITION);
	assert_int_equal(d.result.present, revision);
	assert_int_equal(compare_with_set("n000000", RELATION_NOT_IN, revision, 0), ERR_CONDITION);
	assert_int_equal(compare_with_set("n000000", RELATION_NOT_IN, revision + 1, 0), ERR_OK);
	assert_int_equal(compare_with_set("absent", RELATION_IN, revision, 0), ERR_CONDITION);
	assert_int_equal(compare_with_set("absent", RELATION_NOT_IN, revision, 0), ERR_OK);
	assert_int_equal(compare_with_set("n000000", RELATION_IN, revision, 1), ERR_BAD_REQUEST);
	assert_int_equal(compare_with_set("n000000", RELATION_IN, revision, 16), ERR_BAD_REQUEST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_change_of_a_key_moves_the_revision),
		TEST(the_entry_that_raises_the_level_sets_the_revision_to_its_index),
		TEST(the_revision_is_in_the_hash_from_its_level_on),
		TEST(an_image_has_revision_and_compaction_but_no_past),
		TEST(a_move_takes_revision_and_floor_as_far_as_the_index),
		TEST(a_compaction_only_rises_and_keeps_its_own_revision),
		TEST(a_write_cannot_read_the_past),
		TEST(the_window_keeps_its_memory_and_its_age),
		TEST(a_quarantined_state_keeps_no_past),
		TEST(a_corrupt_record_leads_nowhere),
		TEST(a_prefix_may_end_in_the_highest_byte),
		TEST(a_page_of_the_past_ends_among_many_later_keys),
		TEST(compares_and_counts_cannot_search_without_end),
		TEST(large_values_come_with_the_level_and_count_when_scanned),
		TEST(keys_that_a_txn_has_deleted_count_as_visits),
		TEST(replaced_records_count_as_read),
		TEST(an_answer_too_large_for_its_token_changes_nothing),
		TEST(the_largest_batch_takes_a_token_from_its_level_on),
		TEST(a_revision_is_compared_with_a_set_from_its_level_on),
	};

	return cmocka_run_group_tests_name("kv_revision", tests, NULL, NULL);
}
