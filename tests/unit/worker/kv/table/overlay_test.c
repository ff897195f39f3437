#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/random.h"
#include "common/wire.h"
#include "tests/common/mem_table.h"
#include "worker/kv/table/overlay.h"

static const struct bytes all = { NULL, 0 };

struct dump {
	struct table *table;
	struct buf text;
};

/* The get may displace records while the scan lends one. */
static bool dump_one(void *arg, struct bytes key, struct bytes record)
{
	struct dump *d = arg;

	table_get(d->table, TABLE_KEYS, bytes_of(&(uint8_t){ key.data[0] ^ 5 }, 1), &d->text);
	wire_put_bytes(&d->text, key);
	wire_put_bytes(&d->text, record);
	return true;
}

static void assert_same(struct table *one, struct table *other)
{
	struct dump dumps[] = { { .table = one }, { .table = other } };
	uint64_t count;

	for (struct dump *d = dumps; d < dumps + 2; d++)
		for (enum kv_table table = TABLE_KEYS; table <= TABLE_TOKENS; table++) {
			table_scan(d->table, table, all, dump_one, d);
			table_scan_back(d->table, table, all, dump_one, d);
			table_count(d->table, table, all, all, &count);
			wire_put_u64(&d->text, count);
		}
	assert_true(bytes_equal(buf_bytes(&dumps[0].text), buf_bytes(&dumps[1].text)));
	buf_free(&dumps[0].text);
	buf_free(&dumps[1].text);
}

/* As the state machine does, it reads a key before it changes it. */
static void change(struct table *t, struct random dice)
{
	static const size_t sizes[] = { 8, 8, 8, 8, 8, 100, 500, 9000 };
	enum kv_table table = random_below(&dice, 8) == 0 ? TABLE_TOKENS : TABLE_KEYS;
	uint8_t key = (uint8_t)random_below(&dice, 16), record[9000] = { 0 };
	struct buf old = { 0 };

	wire_store_u64(record, dice.state);
	if (table_get(t, table, bytes_of(&key, 1), &old) == ERR_OK && random_below(&dice, 8) == 0)
		table_remove(t, table, bytes_of(&key, 1));
	else
		table_put(t, table, bytes_of(&key, 1), bytes_of(record, sizes[random_below(&dice, 8)]));
	buf_free(&old);
}

static void it_acts_like_the_table_below_with_any_memory(void **state)
{
	(void)state;
	for (size_t memory = 0; memory < 4000; memory += 200) {
		struct table *below = mem_table_new(), *plain = mem_table_new();
		struct overlay *o = overlay_new(below);
		struct random dice = { memory };
		bool more;

		overlay_set_memory(o, memory, memory);
		for (int step = 1; step <= 2000; step++) {
			struct random same = { random_below(&dice, UINT64_MAX) };

			change(overlay_table(o), same);
			change(plain, same);
			if (step % 25 == 0)
				assert_same(overlay_table(o), plain);
			if (step % 70 == 0)
				overlay_drain(o, 1, &more);
			if (step % 100 == 0) {
				table_commit(overlay_table(o));
				mem_table_take_back(below);
				assert_same(below, plain);
			}
		}
		overlay_free(o);
		mem_table_free(below);
		mem_table_free(plain);
	}
}

static enum err overwrite(struct overlay *o, const char *key)
{
	struct buf old = { 0 };

	table_get(overlay_table(o), TABLE_KEYS, bytes_text(key), &old);
	buf_free(&old);
	return table_put(overlay_table(o), TABLE_KEYS, bytes_text(key), bytes_text("record"));
}

static void a_drain_ends_although_writes_go_on(void **state)
{
	struct table *below = mem_table_new();
	struct overlay *o = overlay_new(below);
	bool more;

	(void)state;
	overlay_set_memory(o, 4096, 1);
	for (int i = 0; i < 6; i++)
		overwrite(o, i % 2 == 0 ? "a" : "b");
	overlay_drain(o, 1, &more);
	assert_true(more);
	overwrite(o, "a");
	overlay_drain(o, 1, &more);
	assert_false(more);
	table_commit(overlay_table(o));
	/* After the commit a put waits again, so only the next commit meets the error. */
	mem_table_fail_puts(below);
	assert_int_equal(overwrite(o, "a"), ERR_OK);
	assert_int_equal(table_commit(overlay_table(o)), ERR_IO);
	overlay_free(o);
	mem_table_free(below);
}

static void a_note_lasts_as_long_as_its_row(void **state)
{
	const struct bytes key = bytes_text("k"), one = bytes_text("one"), two = bytes_text("two");
	struct table *below = mem_table_new();
	struct overlay *o = overlay_new(below);
	struct buf row = { 0 };
	struct bytes note;

	(void)state;
	overlay_set_memory(o, 4096, 1);
	table_put(overlay_table(o), TABLE_KEYS, key, one);
	table_get(overlay_table(o), TABLE_KEYS, key, &row);
	overlay_offer_note(o, key, one, bytes_text("first"));
	assert_false(overlay_find_note(o, key, one, &note));
	overlay_offer_note(o, key, one, bytes_text("first"));
	overlay_offer_note(o, key, two, bytes_text("other"));
	assert_true(overlay_find_note(o, key, one, &note) && bytes_equal(note, bytes_text("first")));
	assert_false(overlay_find_note(o, key, two, &note));
	table_put(overlay_table(o), TABLE_KEYS, key, two);
	assert_false(overlay_find_note(o, key, two, &note));

	/* The record is dirty now, and survives a note for which there is no room. */
	table_put(overlay_table(o), TABLE_KEYS, key, one);
	for (int i = 0; i < 2; i++)
		overlay_offer_note(o, key, one, bytes_text("of another size"));
	table_commit(overlay_table(o));
	buf_clear(&row);
	table_get(below, TABLE_KEYS, key, &row);
	assert_true(bytes_equal(buf_bytes(&row), one));
	buf_free(&row);
	overlay_free(o);
	mem_table_free(below);
}

static enum err look_up(struct table *t, unsigned number)
{
	struct buf row = { 0 };
	enum err e = table_get(t, TABLE_KEYS, bytes_of(&(uint8_t){ (uint8_t)number }, 1), &row);

	buf_free(&row);
	return e;
}

static void runs_of_absent_keys_hide_no_key(void **state)
{
	struct table *below = mem_table_new(), *plain = mem_table_new();
	struct overlay *o = overlay_new(below);
	struct random dice = { 1 };

	(void)state;
	for (int round = 0; round < 200; round++) {
		unsigned first = (unsigned)random_below(&dice, 200),
			 last = first + (unsigned)random_below(&dice, 56);
		struct bytes key = bytes_of(&(uint8_t){ (uint8_t)(last + (unsigned)round % 2) }, 1);

		for (unsigned number = first; number <= last; number++)
			assert_int_equal(look_up(overlay_table(o), number), look_up(plain, number));
		if (round % 8 > 1)
			continue;
		table_put(overlay_table(o), TABLE_KEYS, key, key);
		table_put(plain, TABLE_KEYS, key, key);
		assert_int_equal(look_up(overlay_table(o), key.data[0]), ERR_OK);
	}
	overlay_free(o);
	mem_table_free(below);
	mem_table_free(plain);
}

static void a_long_run_of_absent_keys_is_not_searched(void **state)
{
	struct table *below = mem_table_new();
	struct overlay *o = overlay_new(below);

	(void)state;
	for (unsigned number = 0; number < 20; number++)
		assert_int_equal(look_up(overlay_table(o), number), ERR_NOT_FOUND);
	/* A search would find this key, which the overlay was not told of. */
	table_put(below, TABLE_KEYS, bytes_text("z"), bytes_text("1"));
	assert_int_equal(look_up(overlay_table(o), 'z'), ERR_NOT_FOUND);
	overlay_free(o);
	mem_table_free(below);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_acts_like_the_table_below_with_any_memory),
		cmocka_unit_test(runs_of_absent_keys_hide_no_key),
		cmocka_unit_test(a_long_run_of_absent_keys_is_not_searched),
		cmocka_unit_test(a_drain_ends_although_writes_go_on),
		cmocka_unit_test(a_note_lasts_as_long_as_its_row),
	};

	return cmocka_run_group_tests_name("overlay", tests, NULL, NULL);
}
