/* The bytes of stubs, frames and the ledger. States on disk have them, so they must stay as they are. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/hex.h"
#include "tests/common/kv_apart.h"
#include "tests/common/mem_table.h"
#include "worker/kv/values/value_frame.h"

#define T(text) bytes_text(text)

static struct apart a;
static struct buf b;

static int setup(void **state)
{
	(void)state;
	apart_start(&a, 4, 1000);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	buf_free(&b);
	return 0;
}

static void expect_row(enum kv_table table, struct bytes key, const char *want)
{
	buf_clear(&b);
	assert_int_equal(table_get(a.d.table, table, key, &b), ERR_OK);
	expect_hex(buf_bytes(&b), want);
}

static void a_stub_looks_as_ever(void **state)
{
	struct stub got;

	(void)state;
	stub_put(&b, &(struct stub){ { 300, 0x11, 0x22 }, { .high = 4, .low = 3 }, T("head") });
	expect_hex(buf_bytes(&b), "02"
				  "11000000"
				  "22000000"
				  "0300000000000000"
				  "0400000000000000"
				  "ac02"
				  "68656164");
	assert_int_equal(stub_get(buf_bytes(&b), &got), ERR_OK);
	assert_true(got.place.file == 300 && got.place.offset == 0x11 && got.place.size == 0x22);
	assert_true(got.share.high == 4 && got.share.low == 3 && bytes_equal(got.head, T("head")));
	assert_int_equal(row_record_bytes(buf_bytes(&b)), 4 + 0x22);
	for (size_t size = 0; size <= b.size - 4; size++)
		assert_int_equal(stub_get(bytes_of(b.data, size), &got), ERR_DAMAGED);
	wire_store_u32(b.data + 5, KV_LARGE_VALUE_BYTES_MAX + 1);
	assert_int_equal(stub_get(buf_bytes(&b), &got), ERR_DAMAGED);
}

static void a_state_with_a_value_file_looks_as_ever(void **state)
{
	(void)state;
	drive_put(&a.d, "k", "old!");
	drive_put(&a.d, "k", "value");
	expect_hex(fake_disk_file(a.disk, "state/values.0000000000000001"), "7b0342fc"
									    "01000000"
									    "04000000"
									    "6b6f6c6421"
									    "60878fb1"
									    "01000000"
									    "05000000"
									    "6b76616c7565");
	expect_row(TABLE_KEYS, T("k"),
	    "021e00000005000000"
	    "6027efef1ced639af3c5d620868c5839"
	    "01"
	    "01020302000000");
	expect_row(TABLE_META, T("values"), "010100");
	expect_row(TABLE_META, bytes_of("values\0\0\0\0\0\0\0\1", 14), "01231203");
}

static void records_of_the_ledger_look_as_ever(void **state)
{
	(void)state;
	value_head_record_put(&b, &(struct value_head_record){ .last = 300, .floor = 2 });
	value_file_record_put(&b, &(struct value_file_record){ .size = 128, .live = 5, .replaced = 6 });
	expect_hex(buf_bytes(&b), "01ac0202"
				  "0180010506");
}

static void a_stub_is_never_told_as_a_record_without_a_value(void **state)
{
	struct buf told = { 0 };

	(void)state;
	drive_put(&a.d, "k", "value");
	assert_int_equal(table_get(a.d.table, TABLE_KEYS, T("k"), &b), ERR_OK);
	assert_int_equal(
	    record_tell(T("k"), buf_bytes(&b), false, &(struct audience){ 0 }, &told), ERR_DAMAGED);
	assert_int_equal(told.size, 0);
	assert_int_equal(record_tell(T("k"), buf_bytes(&b), true, &(struct audience){ 0 }, &told), ERR_OK);
	buf_free(&told);
}

static void an_impossible_ledger_does_not_open(void **state)
{
	const struct {
		uint8_t number;
		struct value_file_record record;
	} cases[] = {
		{ 0, { 18, 18, 0 } },
		{ 2, { 18, 18, 0 } },
		{ 1, { 0, 0, 0 } },
		{ 1, { 18, 19, 0 } },
		{ 1, { (uint64_t)UINT32_MAX + 19, 18, 0 } },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		uint8_t key[14] = "values";
		struct ledger l = { 0 };

		key[13] = cases[i].number;
		drive_put(&a.d, "k", "value");
		buf_clear(&b);
		value_file_record_put(&b, &cases[i].record);
		assert_int_equal(table_put(a.d.table, TABLE_META, bytes_of(key, 14), buf_bytes(&b)), ERR_OK);
		assert_int_equal(ledger_load(&l, a.d.table), ERR_DAMAGED);
		ledger_fini(&l);
		mem_table_take_back(a.d.table);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_stub_looks_as_ever),
		TEST(a_state_with_a_value_file_looks_as_ever),
		TEST(records_of_the_ledger_look_as_ever),
		TEST(a_stub_is_never_told_as_a_record_without_a_value),
		TEST(an_impossible_ledger_does_not_open),
	};

	return cmocka_run_group_tests_name("value_format", tests, NULL, NULL);
}
