#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/kv_drive.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "worker/kv/image/mirror.h"

struct scene {
	struct drive d;
	struct mirror *mirror;
	struct mirror_target target;
	struct buf batch;
};

static void begin(struct scene *s)
{
	*s = (struct scene){ .target.table = mem_table_new() };
	drive_start(&s->d, mem_table_new());
	s->mirror = mirror_begin(s->d.kv);
}

static void end(struct scene *s)
{
	mirror_end(s->mirror);
	drive_stop(&s->d);
	mem_table_free(s->d.table);
	mem_table_free(s->target.table);
	buf_free(&s->batch);
}

static bool copy_slice(struct scene *s, size_t bytes)
{
	bool more;

	assert_int_equal(mirror_read(s->mirror, bytes, &s->batch, &more), ERR_OK);
	assert_int_equal(mirror_write(&s->target, buf_bytes(&s->batch)), ERR_OK);
	return more;
}

static void copy_last(struct scene *s)
{
	assert_int_equal(kv_commit(s->d.kv), ERR_OK);
	assert_int_equal(mirror_read_last(s->mirror, &s->batch), ERR_OK);
	assert_int_equal(mirror_write(&s->target, buf_bytes(&s->batch)), ERR_OK);
}

static void apply_uncommitted(struct scene *s, struct random *r, unsigned count)
{
	while (count-- > 0) {
		struct buf command = { 0 };

		kv_random_command(r, &command);
		s->d.time_ms += 5000;
		drive_command(&s->d, buf_bytes(&command), false);
		buf_free(&command);
	}
}

static void expect_equal_tables(struct scene *s)
{
	struct buf is = { 0 }, want = { 0 };

	mem_table_take_back(s->target.table);
	for (enum kv_table table = TABLE_META; table <= TABLE_LAST; table++) {
		drive_dump(s->target.table, table, &is);
		drive_dump(s->d.table, table, &want);
	}
	assert_true(bytes_equal(buf_bytes(&is), buf_bytes(&want)));
	assert_int_equal(s->target.records, mem_table_count(s->d.table));
	buf_free(&is);
	buf_free(&want);
}

static void target_equals_a_state_that_changes_all_the_time(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 100; seed++) {
		struct random r = { seed };
		struct scene s;

		begin(&s);
		apply_uncommitted(&s, &r, 200);
		while (copy_slice(&s, 1 + random_below(&r, 300)))
			apply_uncommitted(&s, &r, 3);
		apply_uncommitted(&s, &r, 5);
		copy_last(&s);
		assert_true(mirror_matches(s.mirror, &s.target));
		expect_equal_tables(&s);
		end(&s);
	}
}

static void target_has_the_marks_of_the_state_and_no_others(void **state)
{
	struct scene s;
	struct kv *kv;

	(void)state;
	begin(&s);
	drive_put(&s.d, "a", "1");
	assert_false(copy_slice(&s, 1000));
	assert_int_equal(kv_quarantine(s.d.kv, bytes_text("late")), ERR_OK);
	copy_last(&s);
	assert_int_equal(kv_open(&kv, s.target.table), ERR_OK);
	assert_string_equal(kv_quarantined(kv), "late");
	assert_false(kv_is_copy(kv));
	kv_close(kv);
	end(&s);
}

static void backlog_has_a_limit(void **state)
{
	const size_t size = 512 * 1024;
	char *value = memset(xcalloc(1, size + 1), 'x', size);
	struct scene s;

	(void)state;
	begin(&s);
	assert_false(copy_slice(&s, 1000));
	for (size_t i = 0; i < MIRROR_BACKLOG_BYTES_MAX / size + 4; i++) {
		drive_put(&s.d, "a", value);
		table_flush(s.d.table);
	}
	assert_int_equal(mirror_read_last(s.mirror, &s.batch), ERR_TOO_LARGE);
	assert_true(s.batch.size < MIRROR_BACKLOG_BYTES_MAX + 2 * size);
	free(value);
	end(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(target_equals_a_state_that_changes_all_the_time),
		cmocka_unit_test(target_has_the_marks_of_the_state_and_no_others),
		cmocka_unit_test(backlog_has_a_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
