#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/fake_disk.h"
#include "tests/common/few_descriptors.h"
#include "worker/replica/state/window_files.h"

#define FIRST "window/0000000000000001"
#define SECOND "window/0000000000000006" /* a file takes five revisions */

static struct fake_disk *disk;
static struct window_files *files;
static struct window *w;
static struct window_owner owner;
static uint64_t replayed; /* the revisions after this one have other bytes than they had at first */

/* Valid until the next call. */
static struct window_revision make_revision(uint64_t number)
{
	static struct buf changes;
	char old[24];

	snprintf(old, sizeof(old), "%llu%s", (unsigned long long)number, number > replayed ? "'" : "");
	buf_clear(&changes);
	window_change_put(
	    &changes, &(struct window_change){
			  .kind = number % 3 == 0, .key = bytes_text("k"), .old_record = bytes_text(old) });
	return (struct window_revision){ number, number * 10, buf_bytes(&changes), 0 };
}

static enum err grow_to(uint64_t newest)
{
	while (window_extent(w).newest < newest) {
		struct window_revision next = make_revision(window_extent(w).newest + 1);

		assert_true(window_append(w, &next));
	}
	return window_files_save(files, owner, w);
}

static void close_window(void)
{
	if (files != NULL)
		window_files_free(files);
	window_free(w);
	files = NULL;
	w = NULL;
}

/* Starts with a state at this revision, checks all that was loaded, and returns the base. */
static uint64_t restart_at(uint64_t revision)
{
	close_window();
	files =
	    window_files_new(&(struct window_files_options){ .disk = fake_disk_of(disk), .file_bytes = 200 });
	w = window_new(revision);
	window_set_limit(w, UINT64_MAX);
	assert_int_equal(window_files_load(files, owner, w), ERR_OK);
	assert_int_equal(window_extent(w).newest, revision);
	for (; revision > window_extent(w).base; revision--) {
		struct window_revision loaded = window_at(w, revision);

		assert_int_equal(loaded.time_ms, revision * 10);
		assert_true(bytes_equal(loaded.changes, make_revision(revision).changes));
	}
	return revision;
}

static int setup(void **state)
{
	(void)state;
	disk = fake_disk_new();
	owner = (struct window_owner){ 7, 8 };
	replayed = UINT64_MAX;
	restart_at(1);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	close_window();
	fake_disk_free(disk);
	return 0;
}

static void count_name(void *arg, const char *name)
{
	(void)name;
	++*(size_t *)arg;
}

static size_t count_files(void)
{
	size_t count = 0;

	assert_int_equal(disk_list(fake_disk_of(disk), "window", count_name, &count), ERR_OK);
	return count;
}

static void a_file_looks_as_ever(void **state)
{
	struct buf text = { 0 };

	(void)state;
	grow_to(2);
	for (size_t i = 0; i < fake_disk_file(disk, FIRST).size; i++)
		buf_printf(&text, "%02x", fake_disk_file(disk, FIRST).data[i]);
	assert_string_equal(buf_text(&text),
	    "0100000007000000000000000800000000000000010000000000000002000000"
	    "0000000014000000000000000b00000000010000006b01000000321e194231");
	buf_free(&text);
}

static void revisions_beyond_the_state_are_made_again(void **state)
{
	(void)state;
	for (uint64_t revision = 30; revision > 0; revision--) {
		assert_int_equal(grow_to(30), ERR_OK);
		assert_int_equal(restart_at(30), 1);
		assert_int_equal(restart_at(revision), 1);
	}
}

/* A replay may put values in other places. So the first stubs must not come back, even if the files lose the later ones. */
static void revisions_beyond_the_state_never_come_back(void **state)
{
	struct random r = { 1 };

	(void)state;
	for (uint64_t i = 2; i < 24; i++) {
		teardown(NULL);
		setup(NULL);
		grow_to(14);
		fake_disk_after_power_cut(disk, &r, 1000);
		replayed = i / 2;
		assert_int_equal(restart_at(replayed), 1);
		assert_int_equal(grow_to(replayed + 1), ERR_OK);
		fake_disk_after_power_cut(disk, &r, (unsigned)(i % 2 * 1000));
		assert_int_equal(restart_at(replayed + 1), i % 2 == 1 ? 1 : replayed + 1);
	}
	/* Nor if the replay has saved nothing at all. */
	for (uint64_t revision = 2; revision < 12; revision++) {
		teardown(NULL);
		setup(NULL);
		grow_to(14);
		replayed = revision;
		assert_int_equal(restart_at(revision), 1);
		assert_int_equal(restart_at(revision + 1), revision + 1);
	}
}

static void files_that_end_before_the_state_are_removed(void **state)
{
	(void)state;
	grow_to(30);
	assert_int_equal(restart_at(31), 31);
	assert_int_equal(count_files(), 0);
}

static void a_purge_rewrites_the_file_that_has_compacted_revisions(void **state)
{
	(void)state;
	grow_to(30);
	window_drop_below(w, 4);
	assert_int_equal(window_files_purge(files, owner, w), ERR_OK);
	assert_int_equal(count_files(), 6);
	assert_int_equal(restart_at(30), 3);
}

static void a_missing_file_drops_all_before_it(void **state)
{
	(void)state;
	grow_to(30);
	assert_int_equal(disk_unlink(fake_disk_of(disk), SECOND), ERR_OK);
	assert_int_equal(restart_at(30), 11);
}

static void any_damaged_byte_drops_all_before_the_next_file(void **state)
{
	(void)state;
	for (size_t at = 0; at < 200; at++) {
		grow_to(30);
		fake_disk_put(disk, SECOND ".copy", fake_disk_file(disk, SECOND));
		fake_disk_flip(disk, SECOND ".copy", at, 1);
		assert_int_equal(disk_rename(fake_disk_of(disk), SECOND ".copy", SECOND), ERR_OK);
		assert_int_equal(restart_at(30), 11);
		teardown(NULL);
		setup(NULL);
	}
}

static void files_of_another_node_or_cluster_are_not_read(void **state)
{
	(void)state;
	grow_to(10);
	owner.cluster++;
	assert_int_equal(restart_at(10), 10);
	grow_to(20);
	owner.incarnation++;
	assert_int_equal(restart_at(20), 20);
}

static void files_leave_with_their_revisions(void **state)
{
	(void)state;
	grow_to(14);
	window_drop_below(w, 6);
	grow_to(14);
	assert_int_equal(count_files(), 3);
	window_drop_below(w, 7);
	grow_to(14);
	assert_int_equal(count_files(), 2);
	window_reset(w, 17);
	grow_to(18);
	assert_int_equal(count_files(), 1);
	assert_int_equal(restart_at(18), 17);
}

static bool refuse_relief(struct disk_relief *r)
{
	(void)r;
	fail_msg("the window asked for reserved space");
	return false;
}

static void a_full_disk_is_not_relieved_for_the_window(void **state)
{
	static struct disk_relief relief = { refuse_relief };

	(void)state;
	fake_disk_of(disk)->relief = &relief;
	fake_disk_set_free(disk, 300);
	assert_int_equal(grow_to(30), ERR_NO_SPACE);
	assert_int_equal(window_files_clear(files, w), ERR_OK);
	fake_disk_set_free(disk, 10000);
	assert_int_equal(grow_to(33), ERR_OK);
	assert_int_equal(restart_at(33), 1);
}

static void what_is_synced_survives_a_power_failure(void **state)
{
	struct random r = { 1 };

	(void)state;
	for (uint64_t newest = 2; newest < 60; newest += 1 + newest % 7) {
		assert_int_equal(grow_to(newest), ERR_OK);
		assert_int_equal(window_files_sync(files), ERR_OK);
		fake_disk_after_power_cut(disk, &r, 0);
		assert_int_equal(restart_at(newest), 1);
	}
}

static void without_a_descriptor_the_last_file_goes_on(void **state)
{
	struct few_descriptors few = { 0 };

	(void)state;
	grow_to(6);
	few_descriptors_begin(&few, fake_disk_of(disk));
	assert_int_equal(grow_to(30), ERR_OK);
	few_descriptors_end(&few);
	assert_int_equal(count_files(), 1);
	assert_int_equal(restart_at(30), 1);
}

static void without_any_file_a_later_save_catches_up(void **state)
{
	struct few_descriptors few = { 0 };
	struct random r = { 1 };

	(void)state;
	grow_to(10);
	assert_int_equal(window_files_sync(files), ERR_OK);
	restart_at(10);
	few_descriptors_begin(&few, fake_disk_of(disk));
	assert_int_equal(grow_to(30), ERR_OK);
	few_descriptors_end(&few);
	assert_int_equal(grow_to(30), ERR_OK);
	fake_disk_after_power_cut(disk, &r, 0);
	assert_int_equal(restart_at(30), 1);
}

static void a_start_without_descriptors_fails_and_removes_nothing(void **state)
{
	struct few_descriptors few = { 0 };

	(void)state;
	grow_to(30);
	window_reset(w, 30);
	few_descriptors_begin(&few, fake_disk_of(disk));
	assert_int_equal(window_files_load(files, owner, w), ERR_NO_RESOURCES);
	few_descriptors_end(&few);
	assert_int_equal(restart_at(30), 1);
}

/* Returns the last revision that was saved, which the state may have committed. */
static uint64_t grow_until_death(uint64_t call, size_t bytes)
{
	uint64_t saved = 1;

	teardown(NULL);
	setup(NULL);
	fake_disk_die_at(disk, call, bytes);
	for (; grow_to(saved + 2) == ERR_OK; saved += 2)
		window_drop_below(w, saved > 12 ? saved - 12 : 0);
	close_window();
	return saved;
}

static void a_crash_at_any_write_leaves_a_true_window(void **state)
{
	struct random r = { 1 };
	unsigned survived = 0;

	(void)state;
	for (uint64_t call = 0; call < 40; call++)
		for (size_t bytes = 0; bytes < 100; bytes += 3) {
			uint64_t saved = grow_until_death(call, bytes);

			fake_disk_after_kill(disk);
			assert_true(restart_at(saved) <= (saved > 16 ? saved - 15 : 1));
			saved = grow_until_death(call, bytes);
			fake_disk_after_power_cut(disk, &r, 800);
			survived += restart_at(saved) < saved;
			assert_int_equal(grow_to(saved + 9), ERR_OK);
			assert_true(restart_at(saved + 9) <= saved);
		}
	assert_true(survived > 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_file_looks_as_ever, setup, teardown),
		cmocka_unit_test_setup_teardown(revisions_beyond_the_state_are_made_again, setup, teardown),
		cmocka_unit_test_setup_teardown(revisions_beyond_the_state_never_come_back, setup, teardown),
		cmocka_unit_test_setup_teardown(files_that_end_before_the_state_are_removed, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_purge_rewrites_the_file_that_has_compacted_revisions, setup, teardown),
		cmocka_unit_test_setup_teardown(a_missing_file_drops_all_before_it, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    any_damaged_byte_drops_all_before_the_next_file, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    files_of_another_node_or_cluster_are_not_read, setup, teardown),
		cmocka_unit_test_setup_teardown(files_leave_with_their_revisions, setup, teardown),
		cmocka_unit_test_setup_teardown(a_full_disk_is_not_relieved_for_the_window, setup, teardown),
		cmocka_unit_test_setup_teardown(what_is_synced_survives_a_power_failure, setup, teardown),
		cmocka_unit_test_setup_teardown(without_a_descriptor_the_last_file_goes_on, setup, teardown),
		cmocka_unit_test_setup_teardown(without_any_file_a_later_save_catches_up, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_start_without_descriptors_fails_and_removes_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(a_crash_at_any_write_leaves_a_true_window, setup, teardown),
	};

	return cmocka_run_group_tests_name("window_files", tests, NULL, NULL);
}
