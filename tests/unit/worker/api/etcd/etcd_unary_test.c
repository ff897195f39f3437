#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/etcd_drive.h"
#include "worker/kv/lease/timers.h"

/* Pages, limits and bad input. tests/system/worker/api/etcd/etcd_differential_test.py has the ordinary cases. */

#define DATA(text) proto_data(bytes_text(text))
#define CALL(method, request) call(&etcd_##method, &(request).base)
#define RESPONSE(name) proto_unpack(&memory, &etcd__##name##__descriptor, buf_bytes(&d.out))

static struct etcd_drive d;
static struct proto_memory memory;
static struct buf steps;

static int setup(void **state)
{
	(void)state;
	etcd_drive_start(&d);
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

static enum grpc_code call(const struct unary *method, const ProtobufCMessage *request)
{
	struct buf encoded = { 0 };
	enum grpc_code code;

	proto_pack(&encoded, request);
	code = etcd_drive_call(&d, method, buf_bytes(&encoded));
	buf_free(&encoded);
	return code;
}

static void expect_failure(enum grpc_code got, enum grpc_code code, const char *text)
{
	assert_int_equal(got, code);
	assert_non_null(strstr(buf_text(&d.op.why), text));
}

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

/* At one revision. */
static void put_keys(const char *prefix, unsigned count)
{
	char key[32];

	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%s%04u", prefix, i);
		kv_put_step(&steps, bytes_text(key), bytes_text("value"), bytes_text(""));
	}
	write_steps();
}

static Etcd__RangeRequest range_of_all(void)
{
	Etcd__RangeRequest q = ETCD__RANGE_REQUEST__INIT;

	q.key = q.range_end = proto_data(bytes_of("", 1));
	return q;
}

static void expect_range(Etcd__RangeRequest q, size_t records, int64_t count, bool more, const char *last)
{
	Etcd__RangeResponse *r;

	assert_int_equal(CALL(range, q), GRPC_OK);
	r = RESPONSE(range_response);
	assert_int_equal(r->n_kvs, records);
	assert_int_equal(r->count, count);
	assert_int_equal(r->more, more);
	assert_true(bytes_equal(proto_bytes(r->kvs[records - 1]->key), bytes_text(last)));
}

static void delete_all(void)
{
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE_RANGE });
	write_steps();
}

static void compact_all(void)
{
	delete_all();
	kv_step_put(
	    &steps, &(struct kv_step){
			.kind = STEP_COMPACT, .flags = KV_REVISION, .revision = kv_meta(d.kv)->revision });
	write_steps();
}

static void all_pages_of_a_range_are_of_one_revision(void **state)
{
	(void)state;
	put_keys("k", 2500);
	d.between = delete_all;
	expect_range(range_of_all(), 2500, 2500, false, "k2499");
	assert_int_equal(d.operations, 3);
	assert_int_equal(((Etcd__RangeResponse *)RESPONSE(range_response))->header->revision, 2);
}

static void limits_and_filters_reach_over_pages(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	put_keys("a", 1500);
	put_keys("b", 500);
	q.limit = 1000;
	expect_range(q, 1000, 2000, true, "a0999");
	assert_int_equal(d.operations, 1);
	q.limit = 2000;
	expect_range(q, 2000, 2000, false, "b0499");
	q.sort_order = ETCD__SORT_ORDER__DESCEND;
	q.limit = 1001;
	expect_range(q, 1001, 2000, true, "a0999");
	q.sort_target = ETCD__SORT_TARGET__BY_MOD;
	expect_range(q, 1001, 2000, true, "a0500");
	q = range_of_all();
	q.limit = 1000;
	q.max_mod_revision = 2;
	expect_range(q, 1000, 2000, true, "a0999");
	q.limit = 1500;
	expect_range(q, 1500, 2000, false, "a1499");
}

static void a_page_of_the_past_may_be_empty(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	put_keys("z", 1);
	put_keys("a", KV_PAGE_SKIPS_MAX);
	q.revision = 2;
	q.limit = 1;
	expect_range(q, 1, 1, false, "z0000");
	assert_int_equal(d.operations, 2);
}

static void a_range_that_cannot_be_finished_says_why(void **state)
{
	Etcd__RangeRequest q = range_of_all();

	(void)state;
	put_keys("k", 1001);
	d.room = 10000;
	expect_failure(CALL(range, q), GRPC_RESOURCE_EXHAUSTED, "10000 bytes");
	q.sort_target = ETCD__SORT_TARGET__BY_VERSION;
	expect_failure(CALL(range, q), GRPC_RESOURCE_EXHAUSTED, "10000 bytes");
	d.room = SIZE_MAX;
	d.between = compact_all;
	expect_failure(CALL(range, q), GRPC_UNAVAILABLE, "repeat it");
	q.revision = 2;
	expect_failure(CALL(range, q), GRPC_OUT_OF_RANGE, "has been compacted");
	q.sort_order = 3;
	expect_failure(CALL(range, q), GRPC_INVALID_ARGUMENT, "etcdserver: invalid sort option");
}

/* Puts a txn into so many others. */
static void nest_txn(struct buf *txn, unsigned levels)
{
	for (unsigned i = 0; i < levels; i++) {
		Etcd__RequestOp op = ETCD__REQUEST_OP__INIT, *list = &op;
		Etcd__TxnRequest q = ETCD__TXN_REQUEST__INIT;
		struct buf outer = { 0 };

		op.request_case = ETCD__REQUEST_OP__REQUEST_TXN;
		op.txn = proto_data(buf_bytes(txn));
		q.n_success = 1;
		q.success = &list;
		proto_pack(&outer, &q.base);
		buf_free(txn);
		*txn = outer;
	}
}

static enum grpc_code call_nested(unsigned depth)
{
	struct buf txn = { 0 };
	enum grpc_code code;

	nest_txn(&txn, depth - 1);
	code = etcd_drive_call(&d, &etcd_txn, buf_bytes(&txn));
	buf_free(&txn);
	return code;
}

static void a_txn_has_the_limits_of_etcd(void **state)
{
	Etcd__RequestOp get = ETCD__REQUEST_OP__INIT, write = ETCD__REQUEST_OP__INIT, *list[129];
	Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
	Etcd__TxnRequest q = ETCD__TXN_REQUEST__INIT;
	Etcd__RangeRequest range = range_of_all();

	(void)state;
	assert_int_equal(call_nested(129), GRPC_OK);
	expect_failure(call_nested(130), GRPC_INVALID_ARGUMENT, "too many operations");
	get.request_case = ETCD__REQUEST_OP__REQUEST_RANGE;
	get.range = &range;
	range.revision = 1;
	for (size_t i = 0; i < 129; i++)
		list[i] = &get;
	q.failure = list;
	q.n_failure = 129;
	expect_failure(CALL(txn, q), GRPC_INVALID_ARGUMENT, "too many operations");
	q.n_failure = 128;
	assert_int_equal(CALL(txn, q), GRPC_OK);
	assert_int_equal(kv_meta(d.kv)->applied_index, 1);
	write.request_case = ETCD__REQUEST_OP__REQUEST_PUT;
	write.put = &put;
	put.key = DATA("k");
	list[0] = &write;
	expect_failure(CALL(txn, q), GRPC_UNIMPLEMENTED, "read that with a Range");
	list[1] = &write;
	expect_failure(CALL(txn, q), GRPC_INVALID_ARGUMENT, "duplicate key");
}

/* 6 MiB, at the revisions 2 to 7. */
static void put_large_values(void)
{
	static const uint8_t zeros[1 << 20];

	for (const char *key = "012345"; *key != '\0'; key++) {
		kv_put_step(&steps, bytes_of(key, 1), bytes_of(zeros, sizeof(zeros)), bytes_text(""));
		write_steps();
	}
}

/* If the key 0 does not exist, nothing. Else a nested txn with a range of all keys, and a range of the key 5. */
static enum grpc_code call_large_txn(void)
{
	Etcd__RequestOp all = ETCD__REQUEST_OP__INIT, one = all, nested = all;
	Etcd__RequestOp *inner_ops[] = { &all }, *outer_ops[] = { &nested, &one };
	Etcd__TxnRequest inner = ETCD__TXN_REQUEST__INIT, outer = inner;
	Etcd__RangeRequest every = range_of_all(), last = ETCD__RANGE_REQUEST__INIT;
	Etcd__Compare absent = ETCD__COMPARE__INIT, *compares = &absent;
	struct buf encoded = { 0 };
	enum grpc_code code;

	all.request_case = one.request_case = ETCD__REQUEST_OP__REQUEST_RANGE;
	all.range = &every;
	one.range = &last;
	last.key = DATA("5");
	inner.n_success = 1;
	inner.success = inner_ops;
	proto_pack(&encoded, &inner.base);
	nested.request_case = ETCD__REQUEST_OP__REQUEST_TXN;
	nested.txn = proto_data(buf_bytes(&encoded));
	absent.key = DATA("0");
	outer.n_compare = 1;
	outer.compare = &compares;
	outer.n_failure = 2;
	outer.failure = outer_ops;
	code = CALL(txn, outer);
	buf_free(&encoded);
	return code;
}

static void delete_after_the_outline(void)
{
	if (d.operations == 2)
		delete_all();
}

static void compact_after_the_outline(void)
{
	if (d.operations == 2)
		compact_all();
}

static void expect_inner_range(const Etcd__ResponseOp *op, size_t records)
{
	const Etcd__RangeResponse *r =
	    proto_unpack(&memory, &etcd__range_response__descriptor, proto_bytes(op->range));

	assert_true(r->header->revision == 7 && r->n_kvs == records && r->count == (int64_t)records);
	assert_true(r->kvs[records - 1]->mod_revision == 7 && r->kvs[records - 1]->value.len == 1 << 20);
}

static void a_txn_that_only_reads_may_have_any_size_and_is_of_one_revision(void **state)
{
	const Etcd__TxnResponse *r, *nested;

	(void)state;
	put_large_values();
	d.between = delete_after_the_outline;
	assert_int_equal(call_large_txn(), GRPC_OK);
	r = RESPONSE(txn_response);
	assert_true(r->header->revision == 7 && !r->succeeded && r->n_responses == 2);
	nested = proto_unpack(&memory, &etcd__txn_response__descriptor, proto_bytes(r->responses[0]->txn));
	assert_true(nested->succeeded && nested->n_responses == 1);
	expect_inner_range(nested->responses[0], 6);
	expect_inner_range(r->responses[1], 1);

	put_large_values();
	d.between = NULL;
	d.room = 1 << 20;
	assert_int_equal(call_large_txn(), GRPC_OK);
	assert_true(d.out.size > 7 << 20 && d.most_bytes < 3 << 20);
	d.room = 100;
	expect_failure(call_large_txn(), GRPC_RESOURCE_EXHAUSTED, "100 bytes");
	d.room = SIZE_MAX;
	d.between = compact_after_the_outline;
	expect_failure(call_large_txn(), GRPC_UNAVAILABLE, "repeat it");
}

static void a_large_value_may_lie_at_any_depth(void **state)
{
	static const uint8_t zeros[1400000];
	Etcd__RequestOp op = ETCD__REQUEST_OP__INIT, *list = &op;
	Etcd__Compare equal = ETCD__COMPARE__INIT, *compares = &equal;
	Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
	Etcd__TxnRequest q = ETCD__TXN_REQUEST__INIT;
	Etcd__RangeRequest every = range_of_all();
	struct buf txn = { 0 };

	(void)state;
	put_large_values();
	put.key = DATA("deep");
	put.value = proto_data(bytes_of(zeros, sizeof(zeros)));
	op.request_case = ETCD__REQUEST_OP__REQUEST_PUT;
	op.put = &put;
	q.n_success = 1;
	q.success = &list;
	proto_pack(&txn, &q.base);
	nest_txn(&txn, 127);
	assert_int_equal(etcd_drive_call(&d, &etcd_txn, buf_bytes(&txn)), GRPC_OK);

	/* The same in a txn that is read in pages. */
	equal.key = put.key;
	equal.target = ETCD__TARGET__VALUE;
	equal.operand_case = ETCD__COMPARE__OPERAND_VALUE;
	equal.value = put.value;
	q.n_compare = 1;
	q.compare = &compares;
	op.request_case = ETCD__REQUEST_OP__REQUEST_RANGE;
	op.range = &every;
	buf_clear(&txn);
	proto_pack(&txn, &q.base);
	nest_txn(&txn, 40);
	assert_int_equal(etcd_drive_call(&d, &etcd_txn, buf_bytes(&txn)), GRPC_OK);
	assert_true(d.out.size > (6 << 20) + sizeof(zeros));
	buf_free(&txn);
}

static void a_record_is_encoded_as_protobuf_c_does_it(void **state)
{
	static const uint64_t numbers[] = { 0, 1, 127, 128, 16384, INT64_MAX, UINT64_MAX };
	static const uint8_t text[16384] = { 1, 2, 3 };
	struct buf ours = { 0 }, theirs = { 0 };

	(void)state;
	/* Each digit of i chooses one field. */
	for (size_t i = 0; i < (size_t)7 * 7 * 7 * 7 * 5 * 5; i += 11) {
		const struct kv_record record = { .create = numbers[i % 7],
			.modify = numbers[i / 7 % 7],
			.version = numbers[i / 49 % 7],
			.lease = numbers[i / 343 % 7],
			.key = bytes_of(text, numbers[i / 2401 % 5]),
			.value = bytes_of(text, numbers[i / 12005]) };
		Etcd__RangeResponse response = ETCD__RANGE_RESPONSE__INIT;
		Etcd__KeyValue kv = proto_key_value(&record), *list = &kv;

		response.n_kvs = 1;
		response.kvs = &list;
		buf_clear(&theirs);
		proto_pack(&theirs, &response.base);
		buf_clear(&ours);
		proto_put_key_value(&ours, 2, &record);
		assert_true(bytes_equal(buf_bytes(&ours), buf_bytes(&theirs)));
		assert_int_equal(proto_key_value_bytes(&record), theirs.size);
	}
	buf_free(&ours);
	buf_free(&theirs);
}

static void unknown_groups_are_skipped(void **state)
{
	/* The group 15 has a number, an empty group, and a field that would be the key outside of it. */
#define GROUP "\x7b\x10\x01\x73\x74\x0a\x01x\x7c"
	static const char *const malformed[] = { "\x0a\x01k\x7b", "\x0a\x01k\x7c",
		"\x0a\x01k\x7b\x0a\x09\x7c", "\x0a\x01k\x13\x14" };

	(void)state;
	assert_int_equal(etcd_drive_call(&d, &etcd_put, bytes_text("\x0a\x01k" GROUP)), GRPC_OK);
	assert_int_equal(
	    etcd_drive_call(&d, &etcd_txn, bytes_text("\x12\x0e\x12\x0c\x0a\x01l" GROUP)), GRPC_OK);
	expect_range(range_of_all(), 2, 2, false, "l");
	for (size_t i = 0; i < countof(malformed); i++)
		expect_failure(
		    etcd_drive_call(&d, &etcd_put, bytes_text(malformed[i])), GRPC_INTERNAL, "unmarshalling");
}

static void bad_input_changes_nothing(void **state)
{
	Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
	uint8_t *zeros = buf_extend(&steps, (size_t)2 << 20);

	(void)state;
	expect_failure(
	    etcd_drive_call(&d, &etcd_put, bytes_text("\x0a\x05k")), GRPC_INTERNAL, "unmarshalling");
	expect_failure(etcd_drive_call(&d, &etcd_txn, bytes_text("\x12\x03\x22\x01\xff")), GRPC_INTERNAL,
	    "unmarshalling");
	put.key = proto_data(bytes_of(zeros, KV_KEY_BYTES_MAX + 1));
	expect_failure(CALL(put, put), GRPC_INVALID_ARGUMENT, "a key has 4097 bytes");
	put.key.len = 1;
	put.value = proto_data(bytes_of(zeros, (size_t)KV_VALUE_BYTES_MAX));
	expect_failure(CALL(put, put), GRPC_INVALID_ARGUMENT, "etcdserver: request is too large");
	/* A million empty compares. */
	for (size_t i = 0; i < steps.size; i += 2)
		zeros[i] = 0x0a;
	expect_failure(
	    etcd_drive_call(&d, &etcd_txn, buf_bytes(&steps)), GRPC_INVALID_ARGUMENT, "request is too large");
	assert_int_equal(kv_meta(d.kv)->applied_index, 1);
}

static void the_longest_key_can_be_read_in_every_way(void **state)
{
	static char key[KV_KEY_BYTES_MAX + 1];
	Etcd__RangeRequest q = ETCD__RANGE_REQUEST__INIT;

	(void)state;
	memset(key, 'k', KV_KEY_BYTES_MAX);
	kv_put_step(&steps, bytes_text(key), bytes_text("v"), bytes_text(""));
	write_steps();
	q.key = DATA(key);
	q.keys_only = true;
	expect_range(q, 1, 1, false, key);
}

static void revoke_seventh(void)
{
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_REVOKE, .flags = KV_EXTENDED, .lease = 7 });
	write_steps();
}

static void leases_and_their_keys_come_whole(void **state)
{
	Etcd__LeaseTimeToLiveRequest q = ETCD__LEASE_TIME_TO_LIVE_REQUEST__INIT;
	Etcd__LeaseTimeToLiveResponse *r;

	(void)state;
	for (uint64_t id = 7; id < 1207; id++) {
		kv_step_put(
		    &steps, &(struct kv_step){
				.kind = STEP_GRANT, .flags = KV_EXTENDED, .lease = id, .ttl_ms = 9500 });
		kv_step_put(&steps, &(struct kv_step){ .kind = STEP_PUT,
					.flags = KV_EXTENDED,
					.lease = 7,
					.key = bytes_of(&id, sizeof(id)) });
	}
	write_steps();
	assert_int_equal(etcd_drive_call(&d, &etcd_lease_leases, bytes_text("")), GRPC_OK);
	assert_int_equal(((Etcd__LeaseLeasesResponse *)RESPONSE(lease_leases_response))->n_leases, 1200);
	q.id = 7;
	q.keys = true;
	assert_int_equal(CALL(lease_time_to_live, q), GRPC_OK);
	r = RESPONSE(lease_time_to_live_response);
	assert_true(r->n_keys == 1200 && r->ttl == 9);
	d.between = revoke_seventh;
	assert_int_equal(CALL(lease_time_to_live, q), GRPC_OK);
	r = RESPONSE(lease_time_to_live_response);
	assert_true(r->n_keys == 0 && r->ttl == -1);
}

static void let_time_pass(void)
{
	kv_set_clock(d.kv, 1, 500);
}

static void grant_alone(uint64_t id, uint64_t ttl_ms)
{
	kv_step_put(&steps,
	    &(struct kv_step){ .kind = STEP_GRANT, .flags = KV_EXTENDED, .lease = id, .ttl_ms = ttl_ms });
	write_steps();
}

/* All are granted within one millisecond, and the second page is read later than the first. */
static void leases_that_end_together_are_listed_in_the_order_of_their_grants(void **state)
{
	Etcd__LeaseLeasesResponse *r;

	(void)state;
	grant_alone(5000, 9001);
	for (uint64_t id = 1200; id > 0; id--)
		grant_alone(id, 9000);
	d.between = let_time_pass;
	assert_int_equal(etcd_drive_call(&d, &etcd_lease_leases, bytes_text("")), GRPC_OK);
	r = RESPONSE(lease_leases_response);
	assert_true(d.operations == 2 && r->n_leases == 1201);
	for (size_t i = 0; i < 1200; i++)
		assert_int_equal(r->leases[i]->id, 1200 - i);
	assert_int_equal(r->leases[1200]->id, 5000);
}

static void a_member_has_a_url_that_the_client_can_use(void **state)
{
	static const char *const cases[][3] = {
		/* advertised, authority, result */
		{ "http://10.0.0.1:80", "db:2379", "http://10.0.0.1:80" },
		{ "http://127.0.0.1:80", "localhost:2379", "http://127.0.0.1:80" },
		{ "http://127.0.0.1:80", "db:2379", "http://db:2379" },
		{ "https://10.0.0.1:443", "[::1]:2379", "http://[::1]:2379" },
		{ "http://127.0.0.1:80", "#initially=[db:2379]", "http://127.0.0.1:80" },
	};

	(void)state;
	d.status.member_id = 2;
	for (size_t i = 0; i < countof(cases); i++) {
		Etcd__MemberListResponse *r;

		buf_clear(&steps);
		for (uint64_t member = 1; member <= 2; member++)
			status_listing_put(&steps,
			    &(struct status_listing){ .member_id = member, .http = bytes_text(cases[i][0]) });
		d.status.listings = buf_bytes(&steps);
		d.authority = bytes_text(cases[i][1]);
		assert_int_equal(etcd_drive_call(&d, &etcd_member_list, bytes_text("")), GRPC_OK);
		r = RESPONSE(member_list_response);
		assert_true(bytes_equal(proto_bytes(r->members[0]->client_urls[0]), bytes_text(cases[i][0])));
		assert_true(bytes_equal(proto_bytes(r->members[1]->client_urls[0]), bytes_text(cases[i][2])));
	}
}

static void a_full_disk_is_an_alarm_that_nobody_can_disarm(void **state)
{
	Etcd__AlarmRequest q = ETCD__ALARM_REQUEST__INIT;
	Etcd__AlarmResponse *r;

	(void)state;
	d.status = (struct status_node){ .member_id = 2, .leader = 2, .full = 1 };
	assert_int_equal(CALL(alarm, q), GRPC_OK);
	r = RESPONSE(alarm_response);
	assert_true(r->n_alarms == 1 && r->alarms[0]->member_id == 2 &&
		    r->alarms[0]->alarm == ETCD__ALARM_TYPE__NOSPACE);
	assert_int_equal(etcd_drive_call(&d, &etcd_status, bytes_text("")), GRPC_OK);
	assert_int_equal(((Etcd__StatusResponse *)RESPONSE(status_response))->n_errors, 1);
	q.action = ETCD__ALARM_ACTION__DEACTIVATE;
	expect_failure(CALL(alarm, q), GRPC_UNIMPLEMENTED, "holdfastctl doctor");
}

static void a_removal_takes_only_the_member_that_it_names(void **state)
{
	Etcd__MemberRemoveRequest q = ETCD__MEMBER_REMOVE_REQUEST__INIT;
	struct buf members = { 0 };

	(void)state;
	status_listing_put(&members, &(struct status_listing){ .member_id = 1, .id = bytes_text("n1") });
	status_listing_put(&members, &(struct status_listing){ .member_id = 2, .id = bytes_text("n2") });
	status_listing_put(&members, &(struct status_listing){ .member_id = 3, .id = bytes_text("n2") });
	d.status.listings = buf_bytes(&members);
	expect_failure(CALL(member_remove, q), GRPC_NOT_FOUND, "member not found");
	q.id = 2;
	expect_failure(CALL(member_remove, q), GRPC_FAILED_PRECONDITION, "n2 is being replaced");
	q.id = 1;
	assert_true(CALL(member_remove, q) == GRPC_OK && d.operations == 3);
	buf_free(&members);
}

static void only_the_program_etcd_awaits_the_end_of_a_defragmentation(void **state)
{
	struct call_node node = { .etcd_process = true };
	struct unary_call c = { .op = &d.op, .out = &d.out, .node = &node };

	(void)state;
	assert_int_equal(unary_parse(&etcd_defragment, &c, bytes_text("")), GRPC_OK);
	assert_true(d.op.kind == REQUEST_DEFRAGMENT && d.op.wait_ms > 0);
	operation_clear(&d.op);
	node.etcd_process = false;
	assert_int_equal(unary_parse(&etcd_defragment, &c, bytes_text("")), GRPC_OK);
	assert_true(d.op.kind == REQUEST_PURGE && d.op.wait_ms == 0);
	unary_fini(&c);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(all_pages_of_a_range_are_of_one_revision),
		TEST(limits_and_filters_reach_over_pages),
		TEST(a_page_of_the_past_may_be_empty),
		TEST(a_range_that_cannot_be_finished_says_why),
		TEST(a_txn_has_the_limits_of_etcd),
		TEST(a_txn_that_only_reads_may_have_any_size_and_is_of_one_revision),
		TEST(a_large_value_may_lie_at_any_depth),
		TEST(a_record_is_encoded_as_protobuf_c_does_it),
		TEST(unknown_groups_are_skipped),
		TEST(bad_input_changes_nothing),
		TEST(the_longest_key_can_be_read_in_every_way),
		TEST(leases_and_their_keys_come_whole),
		TEST(leases_that_end_together_are_listed_in_the_order_of_their_grants),
		TEST(a_member_has_a_url_that_the_client_can_use),
		TEST(a_full_disk_is_an_alarm_that_nobody_can_disarm),
		TEST(a_removal_takes_only_the_member_that_it_names),
		TEST(only_the_program_etcd_awaits_the_end_of_a_defragmentation),
	};

	return cmocka_run_group_tests_name("etcd_unary", tests, NULL, NULL);
}
