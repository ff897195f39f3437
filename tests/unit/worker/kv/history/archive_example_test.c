/* The example in archive.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_case.h"
#include "worker/kv/history/archive.h"
#include "worker/kv/record.h"

static struct archive archive;
static struct buf files[2]; /* of the segments with the bases 10 and 13 */

static bool append_to_file(void *arg, struct bytes more)
{
	buf_append(arg, more);
	return true;
}

static enum err read_file(struct window_reader *self, uint64_t base, uint64_t offset, void *to, size_t size)
{
	(void)self;
	memcpy(to, files[base == 13].data + offset, size);
	return ERR_OK;
}

static void add_segment(uint64_t base, uint64_t last)
{
	struct segment_draft draft = { .base = base, .page_bytes = 4096 };
	struct segment_sink sink = { append_to_file, &files[base == 13] };

	for (uint64_t number = base + 1; number <= last; number++) {
		struct window_revision revision = window_at(kv_window(d.kv), number);

		window_revision_put(&draft.revisions, &revision);
	}
	archive_add(&archive, segment_write(&draft, (struct window_owner){ 1, 1 }, sink));
	segment_draft_clear(&draft);
}

static void write_example(void)
{
	drive_raise(&d, FEATURE_LEVEL_MOST);
	window_set_limit(kv_window(d.kv), UINT64_MAX);
	drive_put(&d, "a", "1");
	drive_put(&d, "b", "1");
	while (kv_meta(d.kv)->revision < 10)
		drive_put(&d, "d", "1");
	drive_put(&d, "a", "2");
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE, .key = T("b") });
	write_steps();
	drive_put(&d, "a", "3");
	drive_put(&d, "c", "1");
	drive_put(&d, "a", "4");
	add_segment(10, 13);
	add_segment(13, 15);
}

/* An empty `was` means that the key was absent. */
static void expect_change_after_11(const char *key, uint64_t revision, const char *was)
{
	struct window_entry entry;
	struct record old = { 0 };

	assert_int_equal(
	    archive_find_next(&archive, (struct segment_position){ T(key), 12, 0 }, &entry), ERR_OK);
	assert_int_equal(entry.revision, revision);
	if (entry.old_record.size > 0)
		assert_int_equal(record_get(entry.old_record, &old), ERR_OK);
	assert_true(bytes_equal(old.value, T(was)));
}

static void the_example_in_the_header_holds(void **state)
{
	static struct window_reader reader = { .read = read_file };
	const struct range all = { 0 };
	struct window_entry entry;
	struct bytes deleted;
	int64_t growth = 0;

	(void)state;
	archive.reader = &reader;
	write_example();
	assert_true(
	    archive.segments[0]->summary.growth == UINT64_MAX && archive.segments[1]->summary.growth == 1);

	expect_change_after_11("a", 13, "2");
	assert_false(segment_may_have(archive.segments[0], segment_filter_key(T("c"))));
	expect_change_after_11("c", 14, "");
	assert_int_equal(
	    archive_find_next(&archive, (struct segment_position){ T("d"), 12, 0 }, &entry), ERR_NOT_FOUND);
	assert_int_equal(archive_find_deleted(&archive, 11, all, false, &deleted), ERR_OK);
	assert_true(bytes_equal(deleted, T("b")));
	expect_change_after_11("b", 12, "1");
	assert_int_equal(archive_growth(&archive, 11, all, &growth), ERR_OK);
	assert_int_equal(growth, 0);

	archive_drop_through(&archive, 12);
	assert_true(archive.base == 12 && archive.count == 2 && archive.dropped.size == 0);
	archive_drop_through(&archive, 13);
	assert_true(archive.count == 1 && wire_load_u64(archive.dropped.data) == 10);

	archive_fini(&archive);
	buf_free(&files[0]);
	buf_free(&files[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = { TEST(the_example_in_the_header_holds) };

	return cmocka_run_group_tests_name("archive_example", tests, NULL, NULL);
}
