/* Which values go to files, and which reads and writes touch them there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_apart.h"
#include "tests/common/kv_steps.h"
#include "tests/common/mem_table.h"
#include "worker/kv/history/window.h"
#include "worker/kv/lease/timers.h"
#include "worker/kv/values/value_frame.h"
#include "worker/store/value_dir.h"

#define T(text) bytes_text(text)
#define NONE bytes_text("")
#define LEAST 128

static struct apart a;
static struct buf guards, steps, trace;

static int setup(void **state)
{
	(void)state;
	apart_start(&a, LEAST, 4096);
	window_set_limit(kv_window(a.d.kv), UINT64_MAX);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	buf_free(&guards);
	buf_free(&steps);
	buf_free(&trace);
	return 0;
}

static enum err write_steps(void)
{
	return (enum err)drive_write(&a.d, NONE, &guards, &steps, NULL)->error;
}

static void expect_trace(const char *letters)
{
	assert_string_equal(buf_text(&trace), letters);
	buf_clear(&trace);
}

static void only_values_from_the_threshold_on_lie_apart(void **state)
{
	(void)state;
	apart_put(&a.d, "small", 1, LEAST - 1);
	assert_int_equal(apart_ledger(&a)->count, 0);
	apart_put(&a.d, "k", 2, LEAST);
	assert_int_equal(apart_ledger(&a)->size, value_frame_bytes(1, LEAST));
	apart_put(&a.d, "largest", 3, KV_VALUE_BYTES_MAX);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	apart_expect(&a.d, "small", 0, apart_value(1, LEAST - 1));
	apart_expect(&a.d, "k", 0, apart_value(2, LEAST));
	apart_expect(&a.d, "largest", 0, apart_value(3, KV_VALUE_BYTES_MAX));
	apart_put(&a.d, "k", 4, 1);
	apart_check(&a);
}

static void begin_below_the_level(void)
{
	apart_stop(&a);
	apart_begin(&a, LEAST, 4096);
	drive_raise(&a.d, FEATURE_LEVEL_VALUE_FILES - 1);
	apart_put(&a.d, "old", 1, 1000);
	assert_false(apart_ledger(&a)->apart || kv_lacks_value_files(a.d.kv) || apart_has_file(&a, 1));
}

static void a_small_state_gets_value_files_with_their_level(void **state)
{
	(void)state;
	begin_below_the_level();
	drive_raise(&a.d, FEATURE_LEVEL_VALUE_FILES);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_false(kv_lacks_value_files(a.d.kv));
	apart_expect(&a.d, "old", 0, apart_value(1, 1000));
	apart_put(&a.d, "old", 2, 1000);
	assert_int_equal(apart_stub(&a, "old").place.file, 1);
	apart_check(&a);
}

static void a_state_that_needs_a_rebuild_gets_no_stub(void **state)
{
	(void)state;
	begin_below_the_level();
	mem_table_uncount(a.d.table, 0);
	drive_raise(&a.d, FEATURE_LEVEL_VALUE_FILES);
	apart_put(&a.d, "new", 2, 1000);
	assert_true(kv_lacks_value_files(a.d.kv));
	assert_false(apart_has_file(&a, 1));
}

static void only_the_last_value_of_a_key_in_an_entry_is_stored(void **state)
{
	uint64_t before = apart_put(&a.d, "k", 1, 200);

	(void)state;
	kv_put_step(&steps, T("k"), apart_value(2, 300), NONE);
	kv_delete_step(&steps, T("k"));
	kv_put_step(&steps, T("k"), apart_value(3, 400), NONE);
	kv_put_step(&steps, T("k"), apart_value(4, 500), NONE);
	kv_put_step(&steps, T("gone"), apart_value(5, 600), NONE);
	kv_delete_prefix_step(&steps, T("g"));
	assert_int_equal(write_steps(), ERR_OK);
	assert_int_equal(apart_ledger(&a)->size, value_frame_bytes(1, 200) + value_frame_bytes(1, 500));
	apart_expect(&a.d, "k", 0, apart_value(4, 500));
	apart_expect(&a.d, "k", before, apart_value(1, 200));
	apart_check(&a);
}

static void a_value_is_read_only_for_who_wants_it(void **state)
{
	(void)state;
	fake_disk_trace(a.disk, &trace);
	for (uint64_t seed = 0; seed < 50; seed++)
		apart_put(&a.d, "k", seed, 1000);
	assert_int_equal(
	    apart_read(&a.d, (struct kv_step){ .kind = STEP_RANGE, .flags = KV_KEYS_ONLY }), ERR_OK);
	kv_guard(&guards, GUARD_EXISTS, T("k"), 0);
	kv_delete_prefix_step(&steps, T("k"));
	assert_int_equal(write_steps(), ERR_OK);
	expect_trace("");
	apart_expect(&a.d, "k", 2, apart_value(0, 1000));
	expect_trace("r");
}

static void the_window_keeps_little_memory_for_an_overwrite_of_any_size(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 200; seed++)
		apart_put(&a.d, "k", seed, 5000);
	assert_int_equal(window_extent(kv_window(a.d.kv)).changes, 200);
	assert_in_range(window_extent(kv_window(a.d.kv)).bytes, 1, 200 * 128);
}

static void one_put_drops_little_of_a_full_window(void **state)
{
	struct window *w = kv_window(a.d.kv);

	(void)state;
	window_set_limit(w, (uint64_t)256 * 1024);
	for (int i = 0; i < 10000; i++) {
		uint64_t base = window_extent(w).base;

		drive_put(&a.d, "k", "1234");
		assert_in_range(window_extent(w).base - base, 0, 3);
	}
	assert_true(window_extent(w).base > 1);
}

static void a_key_that_outlives_its_lease_keeps_its_value(void **state)
{
	struct kv_step grant = {
		.kind = STEP_GRANT, .flags = KV_EXTENDED, .lease = 7, .ttl_ms = 5000, .options = KV_DETACH
	};
	struct kv_step put = { .kind = STEP_PUT, .flags = KV_EXTENDED, .key = T("k"), .lease = 7 };
	struct kv_record record;

	(void)state;
	put.value = apart_value(1, 1000);
	assert_int_equal(apart_write(&a.d, grant)->error, ERR_OK);
	assert_int_equal(apart_write(&a.d, put)->error, ERR_OK);
	apart_write(&a.d, (struct kv_step){ .kind = STEP_REVOKE, .flags = KV_EXTENDED, .lease = 7 });
	assert_true(drive_get(&a.d, T("k"), &record));
	assert_true(record.lease == 0 && record.version == 2);
	assert_true(bytes_equal(record.value, apart_value(1, 1000)));
	apart_expect(&a.d, "k", 2, apart_value(1, 1000));
	apart_check(&a);
}

static void compare_value(enum kv_scope scope, struct bytes value)
{
	kv_guard_put(&guards, &(struct kv_guard){ .kind = GUARD_COMPARE,
				  .key = T("k"),
				  .target = TARGET_VALUE,
				  .relation = RELATION_EQUAL,
				  .scope = (uint8_t)scope,
				  .value = value });
}

static void a_compare_sees_the_whole_value(void **state)
{
	(void)state;
	apart_put(&a.d, "k", 1, 1000);
	for (enum kv_scope scope = SCOPE_KEY; scope <= SCOPE_PREFIX; scope++)
		for (size_t size = 0; size <= 1001; size += size == 0 ? 999 : 1) {
			compare_value(scope, apart_value(1, size));
			kv_get_step(&steps, T("other"));
			assert_int_equal(write_steps(), size == 1000 ? ERR_OK : ERR_CONDITION);
		}
}

/* Keeps the operation in a.d.txn, and appends the result to a.d.out. */
static enum err read_cached(void)
{
	buf_clear(&a.d.txn);
	kv_txn_put(&a.d.txn, &(struct kv_txn){ buf_bytes(&guards), buf_bytes(&steps), NONE });
	return drive_read_cached(&a.d, buf_bytes(&a.d.txn));
}

static void a_cached_read_announces_all_that_it_lacks_and_waits_for_nothing(void **state)
{
	struct buf waited = { 0 };

	(void)state;
	for (char key[] = "a"; key[0] <= 'c'; key[0]++)
		apart_put(&a.d, key, (uint64_t)key[0], 1000);
	kv_range_step(&steps, NONE, NONE, 0, false);
	fake_disk_trace(a.disk, &trace);
	fake_disk_set_cold(a.disk, true);
	buf_clear(&a.d.out);
	buf_append_text(&a.d.out, "earlier");
	assert_int_equal(read_cached(), ERR_BUSY);
	expect_trace("aaa");
	assert_string_equal(buf_text(&a.d.out), "earlier");
	assert_int_equal(kv_read(a.d.kv, a.d.caller, buf_bytes(&a.d.txn), &waited), ERR_OK);
	expect_trace("rrr");
	fake_disk_set_cold(a.disk, false);
	buf_clear(&a.d.out);
	assert_int_equal(read_cached(), ERR_OK);
	expect_trace("ccc");
	assert_true(bytes_equal(buf_bytes(&a.d.out), buf_bytes(&waited)));
	buf_free(&waited);
}

/* The list must equal the one that reads each value by itself, from the device. */
static void expect_list_by(const char *reads)
{
	struct buf waited = { 0 };

	fake_disk_set_cold(a.disk, true);
	assert_int_equal(read_cached(), ERR_BUSY);
	assert_int_equal(kv_read(a.d.kv, a.d.caller, buf_bytes(&a.d.txn), &waited), ERR_OK);
	fake_disk_set_cold(a.disk, false);
	fake_disk_trace(a.disk, &trace);
	buf_clear(&a.d.out);
	assert_int_equal(read_cached(), ERR_OK);
	expect_trace(reads);
	fake_disk_trace(a.disk, NULL);
	assert_true(bytes_equal(buf_bytes(&a.d.out), buf_bytes(&waited)));
	buf_free(&waited);
}

static void a_list_reads_values_that_follow_each_other_in_chunks(void **state)
{
	(void)state;
	apart_stop(&a);
	apart_start(&a, 128, 1 << 20);
	for (char key[] = "0"; key[0] <= 'z'; key[0]++)
		apart_put(&a.d, key, (uint64_t)key[0], 1000);
	kv_range_step(&steps, NONE, NONE, 0, false);
	/* Three values alone, and three chunks. */
	expect_list_by("cccccc");
	apart_put(&a.d, "A", 1, 1000);
	apart_put(&a.d, "B", 2, 1000);
	expect_list_by("cccccccc");
}

static void a_cached_read_chooses_no_branch_without_the_compared_value(void **state)
{
	struct kv_result result;
	struct reader r;

	(void)state;
	apart_put(&a.d, "k", 1, 1000);
	compare_value(SCOPE_KEY, apart_value(1, 1000));
	kv_get_step(&steps, T("other"));
	fake_disk_set_cold(a.disk, true);
	buf_clear(&a.d.out);
	assert_int_equal(read_cached(), ERR_BUSY);
	assert_int_equal(a.d.out.size, 0);
	fake_disk_set_cold(a.disk, false);
	assert_int_equal(read_cached(), ERR_OK);
	r = reader_of(buf_bytes(&a.d.out));
	assert_true(kv_result_get(&r, &result));
	assert_int_equal(result.error, ERR_OK);
}

static const char *numbered_key(unsigned number)
{
	static char key[16];

	snprintf(key, sizeof(key), "%u", number);
	return key;
}

static void files_grow_with_the_state(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 1000; i++)
		apart_put(&a.d, numbered_key(i), i, 4096);
	assert_in_range(apart_ledger(&a)->count, 200, 400);
	assert_true(apart_ledger(&a)->files[apart_ledger(&a)->count - 2].now.size > (uint64_t)6 * 4096);
}

/* --- the files alone --- */

static const struct disk_ops *plain_ops;
static unsigned open_files, open_files_max;

static enum err open_if_allowed(struct disk *d, const char *path, enum disk_open how, struct disk_file **out)
{
	enum err e = open_files == open_files_max ? ERR_IO : plain_ops->open(d, path, how, out);

	open_files += e == ERR_OK;
	return e;
}

static void close_counted(struct disk_file *f)
{
	open_files--;
	plain_ops->close(f);
}

static void limit_descriptors(unsigned most)
{
	static struct disk_ops ops;

	plain_ops = fake_disk_of(a.disk)->ops;
	ops = *plain_ops;
	ops.open = open_if_allowed;
	ops.close = close_counted;
	fake_disk_of(a.disk)->ops = &ops;
	open_files_max = most;
}

static void expect_place(struct value_place place, struct bytes want)
{
	uint8_t got[16];

	assert_int_equal(a.files->ops->read(a.files, place, VALUE_WAIT, got), ERR_OK);
	assert_true(bytes_equal(bytes_of(got, place.size), want));
}

static void more_files_than_stay_open_are_read_rightly(void **state)
{
	(void)state;
	limit_descriptors(1000);
	for (uint64_t file = 1; file <= 600; file++)
		assert_int_equal(a.files->ops->append(a.files, file, 0, apart_value(file, 16)), ERR_OK);
	for (uint64_t i = 0; i < 1200; i++) {
		uint64_t file = 1 + i * 257 % 600;

		expect_place((struct value_place){ file, 0, 16 }, apart_value(file, 16));
		assert_in_range(open_files, 1, 257);
	}
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_int_equal(open_files, 0);
}

static void reads_go_on_when_descriptors_are_short(void **state)
{
	(void)state;
	limit_descriptors(4);
	for (uint64_t file = 1; file <= 20; file++)
		assert_int_equal(a.files->ops->append(a.files, file, 0, apart_value(file, 16)), ERR_OK);
	for (uint64_t file = 1; file <= 20; file++)
		expect_place((struct value_place){ file, 0, 16 }, apart_value(file, 16));
}

static void a_removed_file_is_not_kept_open(void **state)
{
	(void)state;
	limit_descriptors(1000);
	apart_put(&a.d, "k", 1, 5000);
	apart_put(&a.d, "k", 2, 5000);
	apart_expect(&a.d, "k", 2, apart_value(1, 5000));
	assert_int_equal(open_files, 2);
	window_set_limit(kv_window(a.d.kv), 0);
	apart_collect(&a, APART_ROOMY);
	assert_int_equal(open_files, 1);
}

static void a_read_joins_what_is_written_with_what_is_not_yet(void **state)
{
	uint8_t got[4];

	(void)state;
	assert_int_equal(a.files->ops->append(a.files, 1, 0, T("0123")), ERR_OK);
	assert_int_equal(a.files->ops->sync(a.files), ERR_OK);
	assert_int_equal(a.files->ops->append(a.files, 1, 4, T("4567")), ERR_OK);
	for (uint32_t offset = 0; offset <= 5; offset++)
		expect_place((struct value_place){ 1, offset, 3 }, bytes_of(&"01234567"[offset], 3));
	assert_int_equal(
	    a.files->ops->read(a.files, (struct value_place){ 1, 6, 3 }, VALUE_WAIT, got), ERR_DAMAGED);
}

static bool free_space(struct disk_relief *r)
{
	(void)r;
	fake_disk_set_free(a.disk, 1000);
	return true;
}

static void only_the_state_in_force_uses_reserved_space(void **state)
{
	static struct disk_relief relief = { free_space };

	(void)state;
	fake_disk_of(a.disk)->relief = &relief;
	fake_disk_set_free(a.disk, 0);
	assert_int_equal(a.files->ops->append(a.files, 1, 0, T("0123")), ERR_OK);
	assert_int_equal(a.files->ops->sync(a.files), ERR_NO_SPACE);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	value_dir_use_reserve(a.files);
	apart_put(&a.d, "k", 1, 500);
	apart_check(&a);
}

static void a_start_removes_only_names_of_value_files(void **state)
{
	const char *others[] = { "state/state.db", "state/values.1", "state/values.000000000000000g",
		"state/values.0000000000000001.copy" };

	(void)state;
	for (size_t i = 0; i < 4; i++)
		fake_disk_put(a.disk, others[i], T("x"));
	fake_disk_put(a.disk, apart_path(1), T("x"));
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_false(apart_has_file(&a, 1));
	for (size_t i = 0; i < 4; i++)
		assert_int_equal(fake_disk_file(a.disk, others[i]).size, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_values_from_the_threshold_on_lie_apart),
		TEST(a_small_state_gets_value_files_with_their_level),
		TEST(a_state_that_needs_a_rebuild_gets_no_stub),
		TEST(only_the_last_value_of_a_key_in_an_entry_is_stored),
		TEST(a_value_is_read_only_for_who_wants_it),
		TEST(the_window_keeps_little_memory_for_an_overwrite_of_any_size),
		TEST(one_put_drops_little_of_a_full_window),
		TEST(a_key_that_outlives_its_lease_keeps_its_value),
		TEST(a_compare_sees_the_whole_value),
		TEST(a_cached_read_announces_all_that_it_lacks_and_waits_for_nothing),
		TEST(a_list_reads_values_that_follow_each_other_in_chunks),
		TEST(a_cached_read_chooses_no_branch_without_the_compared_value),
		TEST(files_grow_with_the_state),
		TEST(more_files_than_stay_open_are_read_rightly),
		TEST(reads_go_on_when_descriptors_are_short),
		TEST(a_removed_file_is_not_kept_open),
		TEST(a_read_joins_what_is_written_with_what_is_not_yet),
		TEST(only_the_state_in_force_uses_reserved_space),
		TEST(a_start_removes_only_names_of_value_files),
	};

	return cmocka_run_group_tests_name("values", tests, NULL, NULL);
}
