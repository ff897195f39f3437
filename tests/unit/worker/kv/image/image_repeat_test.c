/* A held scan gives the records of its image a second time, whatever was written since. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "tests/common/kv_apart.h"
#include "tests/common/mem_table.h"
#include "worker/kv/history/window.h"
#include "worker/kv/image/image.h"
#include "worker/kv/image/image_frame.h"
#include "worker/kv/values/prefetch.h"

enum { KEYS = 60, SEEDS = 30 };

struct repeat_case {
	struct apart a;
	struct table *aside;
	struct image_scan *scan;
	struct prefetch prefetch;
	struct random dice;
	unsigned orders;
};

static const char *name_key(uint64_t number)
{
	static char key[16];

	snprintf(key, sizeof(key), "k%02u", (unsigned)number);
	return key;
}

/* Values of both kinds are replaced, deleted and moved, and the window keeps none of them. */
static void change_keys(struct repeat_case *c)
{
	const char *key = name_key(random_below(&c->dice, KEYS + 5));

	if (random_below(&c->dice, 4) == 0)
		apart_write(&c->a.d, (struct kv_step){ .kind = STEP_DELETE, .key = bytes_text(key) });
	else
		apart_put(&c->a.d, key, random_next(&c->dice), random_below(&c->dice, 300));
	window_drop_below(kv_window(c->a.d.kv), kv_meta(c->a.d.kv)->revision);
	apart_collect(&c->a, APART_ROOMY);
}

static void begin_case(struct repeat_case *c, uint64_t seed)
{
	*c = (struct repeat_case){ .dice = { seed }, .aside = mem_table_new() };
	apart_start(&c->a, 64, 1024);
	for (unsigned i = 0; i < KEYS; i++)
		apart_put(&c->a.d, name_key(i), i, random_below(&c->dice, 300));
	assert_int_equal(image_scan_begin(&c->scan, c->a.d.kv, c->aside, 1), ERR_OK);
	image_scan_hold(c->scan);
}

static void end_case(struct repeat_case *c)
{
	prefetch_clear(&c->prefetch);
	image_scan_end(c->scan);
	mem_table_free(c->aside);
	apart_stop(&c->a);
}

/* Reads on a cold disk, between writes. */
static void read_to_end(struct repeat_case *c, struct buf *frames)
{
	for (bool more = true; more; change_keys(c)) {
		fake_disk_set_cold(c->a.disk, true);
		prefetch_begin_step(&c->prefetch, kv_values(c->a.d.kv));
		assert_int_equal(
		    image_scan_read(c->scan, 1 + random_below(&c->dice, 600), frames, &more), ERR_OK);
		prefetch_end_step(&c->prefetch, kv_values(c->a.d.kv));
		fake_disk_set_cold(c->a.disk, false);
		c->orders += prefetch_has_order(&c->prefetch);
		if (prefetch_has_order(&c->prefetch))
			prefetch_wait(&c->prefetch);
	}
}

static void list_records(struct bytes frames, struct image_frame_record out[KEYS])
{
	struct image_frame_record m;
	unsigned count = 0;

	for (struct reader all = reader_of(frames); all.left > 0;) {
		const uint32_t size = wire_get_u32(&all);
		struct reader r = reader_of(wire_get_raw(&all, sizeof(uint32_t) + size));

		wire_get_u32(&r);
		for (const bool has_records = wire_get_u8(&r) == IMAGE_RECORD; has_records && r.left > 0;)
			if (image_frame_record_get(&r, &m) && m.table == TABLE_KEYS) {
				assert_true(count < KEYS);
				out[count++] = m;
			}
	}
	assert_int_equal(count, KEYS);
}

static void repeated_records_are_those_of_the_image(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct image_frame_record first[KEYS], second[KEYS];
		struct buf image = { 0 }, keys = { 0 }, again = { 0 };
		struct repeat_case c;

		begin_case(&c, seed);
		read_to_end(&c, &image);
		list_records(buf_bytes(&image), first);
		for (unsigned i = KEYS; i-- > 0;)
			wire_put_bytes(&keys, first[i].key);
		image_scan_repeat(c.scan, keys);
		c.orders = 0;
		read_to_end(&c, &again);
		list_records(buf_bytes(&again), second);
		for (unsigned i = 0; i < KEYS; i++) {
			assert_true(bytes_equal(second[KEYS - 1 - i].key, first[i].key));
			assert_true(bytes_equal(second[KEYS - 1 - i].record, first[i].record));
		}
		assert_true(c.orders > 0 && !image_scan_differs(c.scan));
		buf_free(&image);
		buf_free(&again);
		end_case(&c);
	}
}

static void a_key_that_the_image_lacks_ends_only_the_scan(void **state)
{
	(void)state;
	for (int is_put = 0; is_put < 2; is_put++) {
		struct buf frames = { 0 }, keys = { 0 };
		struct repeat_case c;
		bool more;

		begin_case(&c, 1);
		read_to_end(&c, &frames);
		if (is_put)
			apart_put(&c.a.d, "later", 1, 10);
		wire_put_bytes(&keys, bytes_text("later"));
		image_scan_repeat(c.scan, keys);
		assert_int_equal(image_scan_read(c.scan, 100, &frames, &more), ERR_NOT_FOUND);
		assert_true(image_scan_is_spoilt(c.scan));
		buf_free(&frames);
		end_case(&c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(repeated_records_are_those_of_the_image),
		cmocka_unit_test(a_key_that_the_image_lacks_ends_only_the_scan),
	};

	return cmocka_run_group_tests_name("image_repeat", tests, NULL, NULL);
}
