#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/format/grpc_wire.h"
#include "tests/common/fake_call.h"
#include "worker/api/body_cost.h"
#include "worker/api/etcd/rpc/grpc_stream.h"

/* What a stream or a body may cost: how its caller is judged, and how much of it is handled in one turn. */

#define WATCH "/etcdserverpb.Watch/Watch"
#define KEEP_ALIVE "/etcdserverpb.Lease/LeaseKeepAlive"

static const struct ipc_answer invalid_token = { .error = ERR_UNAUTHENTICATED };
static struct fake_call *f;

static void open_stream(const char *path)
{
	f = fake_call_new(path);
	fake_call_begin(f, NULL, bytes_text(""));
}

static int close_stream(void **state)
{
	(void)state;
	fake_call_free(f);
	return 0;
}

static void tick_after(int64_t ms)
{
	f->now = instant_add(f->now, span_ms(ms));
	fake_call_ops(f)->tick(&f->call);
}

static void permit(size_t flight)
{
	struct buf result = { 0 };

	kv_result_put(&result, &(struct kv_result){ .revision = 4 });
	fake_call_answer(f, flight, &(struct ipc_answer){ .result = buf_bytes(&result) });
	buf_free(&result);
}

/* Zeros are empty messages: renewals of no lease, and requests that a watch stream ignores. */
static void send_empty_messages(size_t count)
{
	struct buf all = { 0 };

	memset(buf_extend(&all, count * GRPC_PREFIX_BYTES), 0, count * GRPC_PREFIX_BYTES);
	fake_call_ops(f)->input(&f->call, buf_bytes(&all), false);
	buf_free(&all);
}

static void a_silent_stream_of_a_stranger_ends(void **state)
{
	(void)state;
	open_stream(WATCH);
	tick_after(900);
	assert_int_equal(f->count, 0);
	tick_after(100);
	tick_after(5000);
	assert_true(f->count == 1 && f->flights[0].kind == REQUEST_READ && f->env.judging == 1);
	fake_call_answer(f, 0, &invalid_token);
	assert_true(f->call.state == CALL_FINISHED && f->env.judging == 0);
	assert_string_equal(buf_text(grpc_why(&f->call)), "etcdserver: invalid auth token");
}

static void a_known_caller_is_judged_once_and_a_timeout_decides_nothing(void **state)
{
	(void)state;
	open_stream(WATCH);
	tick_after(1000);
	fake_call_answer(f, 0, &(struct ipc_answer){ .error = ERR_TIMEOUT });
	tick_after(1000);
	permit(1);
	tick_after(60000);
	assert_true(f->count == 2 && f->call.state == CALL_OPEN && f->call.out.size == 0);
}

static void streams_wait_their_turn_to_be_judged(void **state)
{
	(void)state;
	open_stream(WATCH);
	f->env.judging = 1000;
	tick_after(1000);
	assert_int_equal(f->count, 0);
	f->env.judging = 0;
	tick_after(100);
	assert_int_equal(f->count, 1);
}

static void a_stranger_gets_no_answer_to_renewals_of_no_lease(void **state)
{
	(void)state;
	open_stream(KEEP_ALIVE);
	send_empty_messages(1000);
	assert_true(
	    f->count == 4 && f->call.out.size == 0 && f->call.stays == (size_t)996 * GRPC_PREFIX_BYTES);
	fake_call_answer(f, 0, &invalid_token);
	assert_true(f->call.state == CALL_FINISHED && f->call.out.size == 0);
}

static void send_renewal(void)
{
	static const uint8_t of_lease_7[] = { 0, 0, 0, 0, 2, 8, 7 };

	fake_call_ops(f)->input(&f->call, bytes_of(of_lease_7, sizeof(of_lease_7)), false);
}

/* The first renewal may be that of a public lease, so the judgement waits for it, but for no other. */
static void a_lease_that_does_not_exist_makes_no_caller_known(void **state)
{
	struct buf result = { 0 };

	(void)state;
	open_stream(KEEP_ALIVE);
	f->env.node.etcd_process = true;
	f->env.node.level = FEATURE_LEVEL_RENEWALS;
	send_renewal();
	tick_after(2000);
	assert_int_equal(f->count, 1);
	kv_result_put(&result, &(struct kv_result){ .error = ERR_NO_LEASE, .revision = 4 });
	fake_call_answer(f, 0, &(struct ipc_answer){ .result = buf_bytes(&result) });
	buf_free(&result);
	assert_true(f->call.state == CALL_OPEN && f->call.out.size > 0 && f->call.is_on_trial);
	send_renewal();
	tick_after(100);
	assert_int_equal(f->count, 3);
	fake_call_answer(f, 2, &invalid_token);
	assert_int_equal(f->call.state, CALL_FINISHED);
}

static void a_backlogged_worker_takes_no_messages_from_a_stream_with_unread_output(void **state)
{
	(void)state;
	open_stream(KEEP_ALIVE);
	send_empty_messages(1);
	permit(0);
	assert_true(f->call.out.size > 0);
	buf_clear(&f->call.out);
	f->call.unsent = 4096;
	f->env.backlogged = true;
	send_empty_messages(1);
	assert_true(f->call.input_waits && f->call.out.size == 0);
	f->env.backlogged = false;
	fake_call_ops(f)->flows(&f->call);
	assert_true(!f->call.input_waits && f->call.out.size > 0 && f->count == 1);
}

static void many_watches_of_health_probe_less_often(void **state)
{
	(void)state;
	open_stream("/grpc.health.v1.Health/Watch");
	f->env.health_watches += 4999;
	send_empty_messages(1);
	fake_call_answer(f, 0, &(struct ipc_answer){ .error = ERR_TIMEOUT });
	tick_after(4900);
	assert_int_equal(f->count, 1);
	tick_after(100);
	assert_true(f->count == 2 && f->flights[1].kind == REQUEST_PROBE);
}

static void many_messages_take_several_turns(void **state)
{
	size_t turns = 1;

	(void)state;
	open_stream(WATCH);
	send_empty_messages(10000);
	for (; f->call.has_more; turns++) {
		assert_true(f->call.input_waits);
		f->call.has_more = false;
		fake_call_ops(f)->flows(&f->call);
	}
	assert_true(turns == 16 && f->call.stays == 0 && !f->call.input_waits);
}

static void a_costly_message_of_the_gateway_waits_for_its_turn(void **state)
{
	struct buf text = { 0 };

	(void)state;
	open_stream("/v3/lease/keepalive");
	((struct grpc_stream *)f->call.data)->judged = true;
	for (size_t i = 0; i < 1200; i++)
		buf_append_text(&text, i == 0 ? "{" : i == 600 ? "\"ID\":1}{" : "\"a\":0,");
	buf_append_text(&text, "\"ID\":2}");
	fake_call_ops(f)->input(&f->call, buf_bytes(&text), true);
	buf_free(&text);
	for (size_t tick = 0; tick <= 20; tick++) {
		assert_true(f->count == (tick > 0) && f->call.input_waits);
		tick_after(100);
		f->call.has_more = false;
		fake_call_ops(f)->flows(&f->call);
	}
	assert_true(f->count == 2 && f->call.state == CALL_OPEN);
}

/* The body is `begin`, and then `part` many times. A message of gRPC gets its prefix. */
static bool is_costly(const char *path, struct bytes begin, struct bytes part, size_t times)
{
	struct fake_call *call = fake_call_new(path);
	struct buf body = { 0 };
	bool costly;

	if (path[1] != 'v')
		memset(buf_extend(&body, GRPC_PREFIX_BYTES), 0, GRPC_PREFIX_BYTES);
	buf_append(&body, begin);
	while (times-- > 0)
		buf_append(&body, part);
	costly = body_is_costly(&call->call.match, buf_bytes(&body));
	buf_free(&body);
	fake_call_begin(call, NULL, bytes_text(""));
	fake_call_free(call);
	return costly;
}

static void a_body_is_costly_by_its_parts_and_not_by_one_large_value(void **state)
{
	const struct bytes x = bytes_text("x");

	(void)state;
	/* A value of 1 MiB; its bytes could be read as fields. Then unknown fields. */
	assert_false(is_costly("/etcdserverpb.KV/Put", bytes_text("\x12\x80\x80\x40"), x, 1 << 20));
	assert_true(is_costly("/etcdserverpb.KV/Put", bytes_text(""), x, 2000));
	/* One operation: a put of 2000 unknown bytes, and a put with a value of that size. */
	assert_true(is_costly("/etcdserverpb.KV/Txn", bytes_text("\x12\xd3\x0f\x12\xd0\x0f"), x, 2000));
	assert_false(
	    is_costly("/etcdserverpb.KV/Txn", bytes_text("\x12\xd6\x0f\x12\xd3\x0f\x12\xd0\x0f"), x, 2000));
	assert_false(is_costly("/v3/kv/put", bytes_text("{\"value\":\""), x, 20000));
	assert_true(is_costly("/v3/kv/put", bytes_text("{\"value\":\""), x, 40000));
	assert_true(is_costly("/v3/kv/put", bytes_text("{\"a\":["), bytes_text("0,"), 600));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_silent_stream_of_a_stranger_ends, close_stream),
		cmocka_unit_test_teardown(
		    a_known_caller_is_judged_once_and_a_timeout_decides_nothing, close_stream),
		cmocka_unit_test_teardown(streams_wait_their_turn_to_be_judged, close_stream),
		cmocka_unit_test_teardown(a_stranger_gets_no_answer_to_renewals_of_no_lease, close_stream),
		cmocka_unit_test_teardown(a_lease_that_does_not_exist_makes_no_caller_known, close_stream),
		cmocka_unit_test_teardown(
		    a_backlogged_worker_takes_no_messages_from_a_stream_with_unread_output, close_stream),
		cmocka_unit_test_teardown(many_watches_of_health_probe_less_often, close_stream),
		cmocka_unit_test_teardown(many_messages_take_several_turns, close_stream),
		cmocka_unit_test_teardown(a_costly_message_of_the_gateway_waits_for_its_turn, close_stream),
		cmocka_unit_test(a_body_is_costly_by_its_parts_and_not_by_one_large_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
