/* A purge takes the compacted values out of the value files and out of the log, and no others. */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/mem_table.h"
#include "tests/unit/worker/log/wal_model.h"
#include "worker/kv/values/blanker.h"
#include "worker/kv/state.h"

#define VALUE ((size_t)20)
#define FRAME (VALUE_FRAME_HEAD_BYTES + 1 + VALUE)
#define COMPACTED 6
#define STEPS_MAX 100

static struct apart a;
static struct blanker_limits limits;
static struct blanker_progress progress;

/* Revision N puts the value N. File 1 has 2 to 5, and the head has 6 to 8. The compaction ends 2 and 3, and leaves 4 to the past. */
static int setup(void **state)
{
	const char *keys[] = { "a", "a", "b", "c", "a", "b", "d" };

	(void)state;
	apart_start(&a, VALUE, 4 * FRAME);
	window_set_limit(kv_window(a.d.kv), UINT64_MAX);
	for (uint64_t i = 0; i < countof(keys); i++)
		assert_int_equal(apart_put(&a.d, keys[i], i + 2, VALUE), i + 2);
	apart_write(
	    &a.d, (struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = COMPACTED });
	window_drop_below(kv_window(a.d.kv), COMPACTED + 1);
	limits = (struct blanker_limits){ COMPACTED, 1, UINT64_MAX };
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	return 0;
}

static bool files_have(uint64_t seed)
{
	struct bytes value = apart_value(seed, VALUE);

	for (uint64_t file = 0; file <= apart_ledger(&a)->head.last; file++) {
		struct bytes b = fake_disk_file(a.disk, apart_path(file));

		for (size_t at = 0; at + VALUE <= b.size; at++)
			if (memcmp(b.data + at, value.data, VALUE) == 0)
				return true;
	}
	return false;
}

/* Returns whether the next step can do more. */
static bool take_step(void)
{
	if (blanker_step(a.d.kv, &limits, &progress) != ERR_OK)
		return false;
	if (progress.needs_flush)
		assert_true(kv_commit(a.d.kv) == ERR_OK && table_flush(a.d.table) == ERR_OK);
	return progress.phase != BLANKER_FINISHED && progress.trouble == ERR_OK && !progress.waits;
}

static void take_steps(void)
{
	for (int steps = 0; take_step(); steps++)
		assert_true(steps < STEPS_MAX);
}

static void expect_purged(void)
{
	take_steps();
	assert_int_equal(progress.phase, BLANKER_FINISHED);
	assert_int_equal(blanker_end(a.d.kv), ERR_OK);
	assert_false(files_have(2) || files_have(3));
	assert_int_equal(apart_scrub(&a), ERR_OK);
	apart_check(&a);
}

static void it_blanks_compacted_values_and_keeps_the_present_and_the_later_past(void **state)
{
	uint64_t calls;

	(void)state;
	assert_true(files_have(2) && files_have(3));
	expect_purged();
	apart_expect(&a.d, "b", COMPACTED, apart_value(4, VALUE));
	apart_expect(&a.d, "c", 0, apart_value(5, VALUE));
	assert_int_equal(kv_values_floor(a.d.kv), 0); /* a backfill may go on */
	calls = fake_disk_calls(a.disk);
	expect_purged();
	assert_int_equal(fake_disk_calls(a.disk), calls);
	/* The collector gets past the blanks. */
	assert_int_equal(
	    apart_collect(&a, (struct collector_limits){ 1, UINT64_MAX, UINT64_MAX, .pressed = true }),
	    FRAME);
}

static void it_keeps_a_value_that_is_replaced_at_any_step(void **state)
{
	(void)state;
	for (int before = 1; before < 16; before++) {
		for (int i = 0; i < before; i++)
			take_step();
		apart_put(&a.d, "c", 9, VALUE);
		expect_purged();
		apart_expect(&a.d, "c", 8, apart_value(5, VALUE));
		teardown(NULL);
		setup(NULL);
	}
}

/* The window's files may still have those revisions after a crash. */
static void the_floor_follows_a_window_that_gives_way_while_it_is_read(void **state)
{
	(void)state;
	assert_true(take_step());
	window_drop_below(kv_window(a.d.kv), COMPACTED + 2);
	expect_purged();
	assert_false(files_have(4));
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_int_equal(kv_values_floor(a.d.kv), COMPACTED + 1);
}

static void it_copies_the_head_while_values_come(void **state)
{
	(void)state;
	apart_put(&a.d, "e", 9, VALUE);
	apart_put(&a.d, "e", 10, VALUE);
	window_drop_below(kv_window(a.d.kv), apart_put(&a.d, "e", 11, VALUE) + 1);
	for (uint64_t seed = 12; take_step(); seed++) {
		apart_put(&a.d, "f", seed, VALUE);
		apart_expect(&a.d, "f", 0, apart_value(seed, VALUE));
	}
	expect_purged();
	assert_false(files_have(9) || files_have(10));
	apart_expect(&a.d, "e", 0, apart_value(11, VALUE));
}

static void a_power_cut_at_any_call_leaves_a_state_that_can_be_purged(void **state)
{
	struct random dice = { 1 };
	bool died = true;

	(void)state;
	for (unsigned i = 0; died; i++) {
		fake_disk_die_at(a.disk, fake_disk_calls(a.disk) + i / 4, i % 2);
		take_steps();
		died = fake_disk_dead(a.disk);
		fake_disk_after_power_cut(a.disk, &dice, i / 2 % 2 * 500);
		assert_int_equal(apart_reopen(&a), ERR_OK);
		apart_expect(&a.d, "c", 0, apart_value(5, VALUE));
		assert_true(died || !files_have(2));
		assert_false(apart_has_file(&a, 0));
		expect_purged();
		teardown(NULL);
		setup(NULL);
	}
}

static void it_gives_up_without_room_for_the_copy(void **state)
{
	(void)state;
	limits.room = 4 * FRAME - 1;
	take_steps();
	assert_int_equal(progress.trouble, ERR_NO_SPACE);
	assert_int_equal(blanker_end(a.d.kv), ERR_OK);
	limits.room = UINT64_MAX;
	fake_disk_set_free(a.disk, FRAME);
	take_steps();
	assert_int_equal(progress.trouble, ERR_NO_SPACE);
	assert_int_equal(blanker_end(a.d.kv), ERR_OK);
	apart_check(&a);
}

static void it_waits_for_a_scan(void **state)
{
	struct image_copy image;

	(void)state;
	image_copy_begin(&image, a.d.kv, mem_table_new(), 1);
	take_steps();
	assert_true(progress.waits && progress.phase == BLANKER_WAITS);
	mem_table_free(image_copy_end(&image));
	expect_purged();
}

static void a_damaged_file_goes_as_a_whole(void **state)
{
	(void)state;
	fake_disk_flip(a.disk, apart_path(1), 0, 1);
	for (int round = 0; round < 2; round++) {
		take_steps();
		assert_true(progress.waits);
		apart_collect(&a, APART_ROOMY);
	}
	expect_purged();
	assert_false(apart_has_file(&a, 1));
	apart_expect(&a.d, "c", 0, apart_value(5, VALUE));
}

static void no_file_of_the_log_from_before_a_roll_is_used_again(void **state)
{
	struct model m;
	uint64_t rolled;
	size_t segments;
	bool again;

	(void)state;
	model_init(&m);
	assert_int_equal(model_create(&m), ERR_OK);
	model_must_open(&m);
	assert_true(model_append(&m, 2, 1, 8, m.o.segment_bytes / 3) == ERR_OK && model_sync(&m) == ERR_OK);
	assert_true(model_compact(&m, 5, 0) == ERR_OK && model_sweep(&m, 10) == ERR_OK);
	assert_int_equal(wal_spare(m.wal), WAL_SPARE_READY);
	assert_int_equal(wal_roll(m.wal, &rolled), ERR_OK);
	assert_false(wal_begins_after_roll(m.wal));
	assert_true(model_compact(&m, rolled, 0) == ERR_OK && model_sweep(&m, 10) == ERR_OK);
	assert_true(wal_begins_after_roll(m.wal) && wal_drop_purged_spare(m.wal, &again) == ERR_OK && !again);
	assert_true(fake_disk_file(m.disk, model_path(model_newest(&m, &segments))).size < m.o.segment_bytes);
	assert_true(segments == 1 && wal_disk_bytes(m.wal) < m.o.segment_bytes);
	assert_true(
	    model_append(&m, rolled + 1, 1, 8, m.o.segment_bytes / 3) == ERR_OK && model_sync(&m) == ERR_OK);
	model_close(&m);
	model_must_open(&m);
	model_fini(&m);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_blanks_compacted_values_and_keeps_the_present_and_the_later_past),
		TEST(it_keeps_a_value_that_is_replaced_at_any_step),
		TEST(the_floor_follows_a_window_that_gives_way_while_it_is_read),
		TEST(it_copies_the_head_while_values_come),
		TEST(a_power_cut_at_any_call_leaves_a_state_that_can_be_purged),
		TEST(it_gives_up_without_room_for_the_copy),
		TEST(it_waits_for_a_scan),
		TEST(a_damaged_file_goes_as_a_whole),
		TEST(no_file_of_the_log_from_before_a_roll_is_used_again),
	};

	return cmocka_run_group_tests_name("purge", tests, NULL, NULL);
}
