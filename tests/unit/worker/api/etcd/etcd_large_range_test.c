#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/etcd_drive.h"
#include "worker/api/etcd/keys/range_read.h"
#include "worker/api/etcd/rpc/json_mapping.h"

/* Ranges that are measured first and then sent. etcd_drive_call() checks each against the size that it has announced. */

#define KEYS 2400
#define VALUE_BYTES 4000
#define PAGE_BYTES_MOST ((size_t)KV_PAGE_BYTES_MAX + 512 * (size_t)1024)

static struct etcd_drive d;
static struct proto_memory memory;
static struct buf steps;

static void write_steps(void)
{
	struct buf txn = { 0 }, result = { 0 };

	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	etcd_drive_write(&d, buf_bytes(&txn), &result);
	assert_int_equal(result.data[0], ERR_OK);
	buf_clear(&steps);
	buf_free(&txn);
	buf_free(&result);
}

static struct bytes key_of(unsigned number)
{
	static char key[16];

	snprintf(key, sizeof(key), "k%04u", number);
	return bytes_text(key);
}

/* The values differ in size, and fall while the keys rise. */
static struct bytes value_of(unsigned number)
{
	static char value[VALUE_BYTES + 200];

	snprintf(value, sizeof(value), "%04u", 9999 - number);
	return bytes_of(value, VALUE_BYTES + number % 200);
}

/* 10 MB. The keys that end in 0 have the revision 2, those that end in 1 the revision 3, and so on. */
static int setup(void **state)
{
	(void)state;
	etcd_drive_start(&d);
	for (unsigned digit = 0; digit < 10; digit++) {
		for (unsigned i = digit; i < KEYS; i += 10)
			kv_put_step(&steps, key_of(i), value_of(i), bytes_text(""));
		write_steps();
	}
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	etcd_drive_stop(&d);
	proto_memory_free(&memory);
	buf_free(&steps);
	return 0;
}

static Etcd__RangeRequest range_of_all(void)
{
	Etcd__RangeRequest q = ETCD__RANGE_REQUEST__INIT;

	q.key = q.range_end = proto_data(bytes_of("", 1));
	return q;
}

static enum grpc_code call_range(const Etcd__RangeRequest *q)
{
	struct buf encoded = { 0 };
	enum grpc_code code;

	proto_pack(&encoded, &q->base);
	code = etcd_drive_call(&d, &etcd_range, buf_bytes(&encoded));
	buf_free(&encoded);
	return code;
}

static unsigned ascending(unsigned place)
{
	return place;
}

static unsigned descending(unsigned place)
{
	return KEYS - 1 - place;
}

static unsigned newest_first(unsigned place)
{
	return place % (KEYS / 10) * 10 + 9 - place / (KEYS / 10);
}

static unsigned first_half_of_each_ten(unsigned place)
{
	return place / 5 * 10 + place % 5;
}

static void expect_records(
    const Etcd__RangeRequest *q, unsigned count, bool more, unsigned (*order)(unsigned))
{
	const Etcd__RangeResponse *r;

	assert_int_equal(call_range(q), GRPC_OK);
	proto_memory_free(&memory);
	r = proto_unpack(&memory, &etcd__range_response__descriptor, buf_bytes(&d.out));
	assert_int_equal(r->n_kvs, count);
	assert_true(r->count == KEYS && r->more == more && r->header->revision == 11);
	for (unsigned i = 0; i < count; i++) {
		assert_true(bytes_equal(proto_bytes(r->kvs[i]->key), key_of(order(i))));
		assert_true(bytes_equal(
		    proto_bytes(r->kvs[i]->value), q->keys_only ? bytes_text("") : value_of(order(i))));
	}
}

static void expect_streamed(
    const Etcd__RangeRequest *q, unsigned count, bool more, unsigned (*order)(unsigned))
{
	expect_records(q, count, more, order);
	assert_true(d.parts > 0 && d.most_bytes < PAGE_BYTES_MOST);
}

static void a_large_range_holds_one_page(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	expect_streamed(&q, KEYS, false, ascending);
	q.limit = KEYS - 1;
	expect_streamed(&q, KEYS - 1, true, ascending);
	q.sort_order = ETCD__SORT_ORDER__DESCEND;
	expect_streamed(&q, KEYS - 1, true, descending);
	q = range_of_all();
	q.max_mod_revision = 6;
	expect_streamed(&q, KEYS / 2, false, first_half_of_each_ten);
}

static void a_page_of_kubernetes_is_read_once(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.limit = 1000;
	expect_records(&q, 1000, true, ascending);
	assert_true(d.operations == 2 && d.parts == 0);
}

static void a_sorted_range_keeps_no_values_but_those_that_it_sorts_by(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.sort_target = ETCD__SORT_TARGET__BY_MOD;
	q.sort_order = ETCD__SORT_ORDER__DESCEND;
	expect_streamed(&q, KEYS, false, newest_first);
	q.limit = 3;
	expect_records(&q, 3, true, newest_first);
	assert_in_range(d.most_bytes, 1, 16 * 1024);
	q.sort_target = ETCD__SORT_TARGET__BY_VALUE;
	q.sort_order = ETCD__SORT_ORDER__ASCEND;
	d.room = (size_t)32 * 1024;
	expect_records(&q, 3, true, descending);
	q.keys_only = true;
	expect_records(&q, 3, true, descending);
	q.limit = 0;
	assert_int_equal(call_range(&q), GRPC_RESOURCE_EXHAUSTED);
}

static void a_sort_of_the_records_at_hand_is_sent_in_parts(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.sort_target = ETCD__SORT_TARGET__BY_VALUE;
	q.sort_order = ETCD__SORT_ORDER__ASCEND;
	expect_records(&q, KEYS, false, descending);
	assert_in_range(d.most_appended, 1, RANGE_COLLECTED_BYTES + 2 * VALUE_BYTES);
	q.limit = KEYS / 2;
	expect_records(&q, KEYS / 2, true, descending);
	assert_in_range(d.most_appended, 1, RANGE_COLLECTED_BYTES + 2 * VALUE_BYTES);
	q.limit = 0;
	q.keys_only = true;
	q.sort_target = ETCD__SORT_TARGET__BY_MOD;
	q.sort_order = ETCD__SORT_ORDER__DESCEND;
	expect_records(&q, KEYS, false, newest_first);
	assert_in_range(d.most_appended, 1, d.out.size / 2);
}

/* --- a compaction while the client reads --- */

static struct kv_step change;

static void change_and_compact(void)
{
	if (d.parts != 1)
		return;
	kv_step_put(&steps, &change);
	write_steps();
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 12 });
	write_steps();
}

static void plan_change(enum kv_step_kind kind, const char *key)
{
	change = (struct kv_step){ .kind = (uint8_t)kind, .key = bytes_text(key) };
	d.between = change_and_compact;
}

static void a_new_key_and_a_compaction_do_not_disturb_a_range(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	plan_change(STEP_PUT, "k2000+");
	expect_streamed(&q, KEYS, false, ascending);
}

static void nor_a_sorted_one(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.sort_target = ETCD__SORT_TARGET__BY_MOD;
	q.sort_order = ETCD__SORT_ORDER__DESCEND;
	plan_change(STEP_PUT, "k2000+");
	expect_streamed(&q, KEYS, false, newest_first);
}

static void a_sort_by_value_outlives_its_records(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.sort_target = ETCD__SORT_TARGET__BY_VALUE;
	q.sort_order = ETCD__SORT_ORDER__ASCEND;
	plan_change(STEP_DELETE, "k0000");
	expect_records(&q, KEYS, false, descending);
	assert_true(d.parts > 1);
}

static void a_range_whose_record_is_gone_fails(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	plan_change(STEP_DELETE, "k2000");
	assert_int_equal(call_range(&q), GRPC_UNAVAILABLE);
}

/* The key k2200 has the same size, so only the last key shows the difference. */
static void a_key_beyond_the_limit_does_not_fill_the_gap(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.limit = 2200;
	plan_change(STEP_DELETE, "k2000");
	assert_int_equal(call_range(&q), GRPC_UNAVAILABLE);
}

static void a_sorted_range_does_not_take_a_newer_value(void **state)
{
	static const uint8_t zeros[VALUE_BYTES];
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	q.sort_target = ETCD__SORT_TARGET__BY_CREATE;
	q.revision = 11;
	plan_change(STEP_PUT, "k2000");
	change.value = bytes_of(zeros, sizeof(zeros));
	assert_int_equal(call_range(&q), GRPC_OUT_OF_RANGE);
}

/* --- the gateway --- */

static void json_in_parts_is_the_same_as_at_once(void **state)
{
	Etcd__RangeRequest q = range_of_all();
	struct buf whole = { 0 }, parts = { 0 };

	(void)state;
	q.limit = 20;
	assert_int_equal(call_range(&q), GRPC_OK);
	json_mapping_encode(
	    &(struct json_writer){ .to = &whole }, &etcd__range_response__descriptor, buf_bytes(&d.out));
	for (size_t most = 1; most < 2 * d.out.size; most *= 7) {
		struct json_encoder *e =
		    json_encoder_new(&parts, &etcd__range_response__descriptor, d.out.size);

		for (size_t at = 0, size; at < d.out.size; at += size) {
			size = json_encoder_put(e, bytes_of(d.out.data + at, d.out.size - at), most);
			assert_in_range(size, 1, 2 * most + VALUE_BYTES + 200);
		}
		assert_true(bytes_equal(buf_bytes(&parts), buf_bytes(&whole)));
		json_encoder_free(e);
		buf_free(&parts);
	}
	buf_free(&whole);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_large_range_holds_one_page),
		TEST(a_page_of_kubernetes_is_read_once),
		TEST(a_sorted_range_keeps_no_values_but_those_that_it_sorts_by),
		TEST(a_sort_of_the_records_at_hand_is_sent_in_parts),
		TEST(a_new_key_and_a_compaction_do_not_disturb_a_range),
		TEST(nor_a_sorted_one),
		TEST(a_sort_by_value_outlives_its_records),
		TEST(a_range_whose_record_is_gone_fails),
		TEST(a_key_beyond_the_limit_does_not_fill_the_gap),
		TEST(a_sorted_range_does_not_take_a_newer_value),
		TEST(json_in_parts_is_the_same_as_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
