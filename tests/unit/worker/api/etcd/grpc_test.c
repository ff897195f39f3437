#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <zlib.h>

#include "tests/common/fake_call.h"
#include "worker/api/etcd/rpc/grpc_stream.h"
#include "worker/api/etcd/rpc/grpc.h"

/* gRPC's framing, metadata and status, and the methods that keep a client alive and known. */

#define HEALTH "/grpc.health.v1.Health/Check"
#define HEALTH_WATCH "/grpc.health.v1.Health/Watch"
#define SNAPSHOT "/etcdserverpb.Maintenance/Snapshot"
#define ACCEPTS "grpc-accept-encoding: gzip\r\n"
#define KEEP_ALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define BYTES(text) bytes_of(text, sizeof(text) - 1)
#define EMPTY BYTES("\0\0\0\0\0")
#define METADATA(...) ((const char *const[]){ __VA_ARGS__, NULL })

static struct fake_call *begin(const char *path, const char *const *metadata, struct bytes body)
{
	struct fake_call *f = fake_call_new(path);

	fake_call_begin(f, metadata, body);
	return f;
}

/* The call has ended without a message, so its status is in its head. Frees the call. */
static void expect_failure(struct fake_call *f, int code, const char *text)
{
	struct buf wanted = { 0 };

	assert_int_equal(f->call.state, CALL_FINISHED);
	fake_call_ops(f)->head(&f->call, &f->response);
	buf_printf(&wanted,
	    "content-type: application/grpc\r\n" ACCEPTS "grpc-status: %d\r\ngrpc-message: %s\r\n", code,
	    text);
	assert_string_equal(buf_text(&f->response.head), buf_text(&wanted));
	assert_true(f->response.status == 200 && f->response.trailers.size == 0 && f->call.out.size == 0);
	buf_free(&wanted);
	fake_call_free(f);
}

static void give_status(struct fake_call *f, struct status_node status, const char *principal)
{
	struct buf encoded = { 0 };

	status_node_put(&encoded, &status);
	fake_call_answer(f, f->count - 1,
	    &(struct ipc_answer){
		.revision = 4, .principal = bytes_text(principal), .result = buf_bytes(&encoded) });
	buf_free(&encoded);
}

static void bad_input_gets_the_answers_of_etcd(void **state)
{
	(void)state;
	expect_failure(begin("/etcdserverpb.KV/Nope", NULL, EMPTY), 12,
	    "unknown method Nope for service etcdserverpb.KV");
	expect_failure(begin("/x.Y/Z", NULL, EMPTY), 12, "unknown service x.Y");
	expect_failure(begin("/\r\n%\xff ", NULL, EMPTY), 12, "unknown service %0D%0A%25%FF%20");
	expect_failure(begin(HEALTH, NULL, BYTES("")), 2, "EOF");
	expect_failure(begin(HEALTH, NULL, BYTES("\0\0\0\0\2x")), 2, "unexpected EOF");
	expect_failure(begin(HEALTH, NULL, BYTES("\0\0\0\0\2\x0a\x05")), 13,
	    "grpc: error unmarshalling request: it is no valid HealthRequest");
	expect_failure(begin(HEALTH, NULL, BYTES("\1\0\0\0\0")), 13,
	    "grpc: compressed flag set with identity or empty encoding");
	expect_failure(begin(HEALTH, NULL, BYTES("\0\0\x30\0\0")), 8,
	    "grpc: received message larger than max (3145728 vs. 2097152)");
	expect_failure(begin(HEALTH, METADATA("grpc-encoding", "snappy"), EMPTY), 12,
	    "grpc: Decompressor is not installed for grpc-encoding \"snappy\"");
	expect_failure(
	    begin(HEALTH, METADATA("grpc-timeout", "5s"), EMPTY), 13, "grpc: malformed grpc-timeout");
	expect_failure(begin(HEALTH, METADATA("grpc-timeout", "1n"), EMPTY), 4, "context deadline exceeded");
}

static void an_answer_has_its_status_in_the_trailers(void **state)
{
	struct fake_call *f =
	    begin(HEALTH, METADATA("content-type", "application/grpc+proto", "grpc-timeout", "99999999H"),
		BYTES("\0\0\0\0\0\0\0\0\0\0"));

	(void)state;
	assert_true(f->count == 1 && f->flights[0].time_ms == 0);
	give_status(f, (struct status_node){ .served = 1 }, "");
	assert_true(bytes_equal(buf_bytes(&f->call.out), BYTES("\0\0\0\0\2\x08\x01")));
	fake_call_ops(f)->head(&f->call, &f->response);
	assert_string_equal(buf_text(&f->response.head), "content-type: application/grpc+proto\r\n" ACCEPTS);
	assert_string_equal(buf_text(&f->response.trailers), "grpc-status: 0\r\n");
	fake_call_free(f);
}

static void the_timeout_is_passed_on_and_kept(void **state)
{
	struct fake_call *f = begin(HEALTH, METADATA("grpc-timeout", "2S"), EMPTY);

	(void)state;
	assert_in_range(f->flights[0].time_ms, 2000, 2002);
	f->now = instant_add(f->now, span_ms(1999));
	fake_call_ops(f)->tick(&f->call);
	assert_int_equal(f->call.state, CALL_OPEN);
	f->now = instant_add(f->now, span_ms(1));
	fake_call_answer(f, 0, &(struct ipc_answer){ .error = ERR_TIMEOUT });
	assert_int_equal(f->call.status, 504);
	expect_failure(f, 4, "context deadline exceeded");
}

static void hasleader_refuses_at_once_but_lets_a_stream_outlast_an_election(void **state)
{
	struct fake_call *f = fake_call_new(HEALTH),
			 *stream = begin(KEEP_ALIVE, METADATA("hasleader", "true"), BYTES(""));

	(void)state;
	f->env.node.leaderless = stream->env.node.leaderless = true;
	fake_call_begin(f, METADATA("hasleader", "true"), EMPTY);
	expect_failure(f, 14, "etcdserver: no leader");
	fake_call_ops(stream)->tick(&stream->call);
	assert_int_equal(stream->call.state, CALL_OPEN);
	stream->env.node.cut_off = true;
	fake_call_ops(stream)->tick(&stream->call);
	expect_failure(stream, 14, "etcdserver: no leader");
}

#define TOKEN "hf_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static struct fake_call *authenticate_as_u(void)
{
	return begin("/etcdserverpb.Auth/Authenticate", NULL, BYTES("\0\0\0\0\x48\x0a\1u\x12\x43" TOKEN));
}

static void a_password_must_be_the_token_of_the_named_user(void **state)
{
	static const char failed[] = "etcdserver: authentication failed, invalid user ID or password";
	struct fake_call *f = authenticate_as_u();

	(void)state;
	assert_true(f->operation.signs_in && bytes_equal(f->operation.password, BYTES(TOKEN)));
	give_status(f, (struct status_node){ .access = 0 }, "");
	expect_failure(f, 9, "etcdserver: authentication is not enabled");
	give_status(f = authenticate_as_u(), (struct status_node){ .access = 1 }, "v");
	expect_failure(f, 3, failed);
	fake_call_answer(f = authenticate_as_u(), 0, &(struct ipc_answer){ .error = ERR_UNAUTHENTICATED });
	expect_failure(f, 3, failed);

	/* A node that lagged does not know the name at first. */
	give_status(f = authenticate_as_u(), (struct status_node){ .access = 1 }, "");
	give_status(f, (struct status_node){ .access = 1 }, "u");
	assert_memory_equal(f->call.out.data + f->call.out.size - 69, "\x12\x43" TOKEN, 69);
	fake_call_free(f);
}

static void give_renewal(struct fake_call *f, size_t flight, enum err e)
{
	struct buf lease = { 0 }, step = { 0 }, result = { 0 };

	kv_lease_put(&lease, &(struct kv_lease){ .ttl_ms = 2500 });
	kv_step_result_put(
	    &step, &(struct kv_step_result){ .kind = STEP_RENEW, .records = buf_bytes(&lease) });
	kv_result_put(
	    &result, &(struct kv_result){ .error = (uint16_t)e, .revision = 4, .steps = buf_bytes(&step) });
	fake_call_answer(f, flight, &(struct ipc_answer){ .result = buf_bytes(&result) });
	buf_free(&lease);
	buf_free(&step);
	buf_free(&result);
}

/* A stream whose caller is known. */
static struct fake_call *begin_judged_renewals(void)
{
	struct fake_call *f = begin(KEEP_ALIVE, NULL, BYTES(""));

	((struct grpc_stream *)f->call.data)->judged = true;
	return f;
}

static void renewals_are_answered_in_order(void **state)
{
	static const int64_t wanted[][2] = { { 7, 3 }, { 0, 0 }, { 8, 0 } };
	const struct bytes requests = BYTES("\0\0\0\0\2\x08\7\0\0\0\0\0\0\0\0\0\2\x08\x08");
	struct fake_call *f = begin_judged_renewals();
	struct proto_memory memory = { 0 };
	struct bytes out, message;

	(void)state;
	for (size_t i = 0; i < requests.size; i++)
		fake_call_ops(f)->input(&f->call, bytes_of(requests.data + i, 1), i + 1 == requests.size);
	give_renewal(f, 1, ERR_NO_LEASE);
	assert_true(f->count == 2 && f->call.out.size == 0 && f->call.state == CALL_OPEN);
	give_renewal(f, 0, ERR_OK);
	assert_true(f->call.state == CALL_FINISHED && f->call.status == 200);
	out = buf_bytes(&f->call.out);
	for (size_t i = 0; i < 3; i++) {
		const Etcd__LeaseResponse *r;

		assert_true(grpc_read_message(&f->call, &out, SIZE_MAX, &message));
		r = proto_unpack(&memory, &etcd__lease_response__descriptor, message);
		assert_true(r->id == wanted[i][0] && r->ttl == wanted[i][1]);
	}
	proto_memory_free(&memory);
	fake_call_free(f);
}

static void a_stream_has_limits_and_a_proper_end(void **state)
{
	struct fake_call *f = begin_judged_renewals();

	(void)state;
	for (int i = 0; i < 300; i++)
		fake_call_ops(f)->input(&f->call, BYTES("\0\0\0\0\2\x08\7"), false);
	assert_true(f->count == 256 && f->call.input_waits);
	fake_call_answer(f, 3, &(struct ipc_answer){ .error = ERR_FORBIDDEN });
	expect_failure(f, 7, "etcdserver: permission denied");

	f = begin(KEEP_ALIVE, NULL, BYTES(""));
	fake_call_ops(f)->input(&f->call, BYTES("\0\0\1\0\0"), false);
	expect_failure(f, 8, "grpc: received message larger than max (65536 vs. 32768)");
	f = begin(KEEP_ALIVE, NULL, BYTES(""));
	fake_call_ops(f)->input(&f->call, BYTES("\0\0\0"), true);
	expect_failure(f, 2, "unexpected EOF");
}

static void a_snapshot_that_breaks_off_ends_with_an_error(void **state)
{
	struct fake_call *f = begin(SNAPSHOT, NULL, EMPTY);

	(void)state;
	assert_true(f->flights[0].kind == REQUEST_BACKUP && f->flights[0].level == LEVEL_STALE);
	fake_call_answer(f, 0, &(struct ipc_answer){ .more = 1 });
	fake_call_answer(f, 0, &(struct ipc_answer){ .more = 1, .result = bytes_text("frames") });
	assert_true(f->call.state == CALL_OPEN && f->call.out.size > 0);
	buf_clear(&f->call.out);
	fake_call_answer(f, 0, &(struct ipc_answer){ .error = ERR_BUSY, .text = bytes_text("aborted") });
	expect_failure(f, 8, "holdfast: aborted");
}

static void let_time_pass(struct fake_call *f, int64_t ms)
{
	f->now = instant_add(f->now, span_ms(ms));
	fake_call_ops(f)->tick(&f->call);
}

static void a_snapshot_waits_for_its_turn_but_not_for_ever(void **state)
{
	const struct ipc_answer busy = { .error = ERR_BUSY, .text = bytes_text("another backup") };
	struct fake_call *f = begin(SNAPSHOT, NULL, EMPTY);

	(void)state;
	fake_call_answer(f, 0, &busy);
	let_time_pass(f, 100);
	assert_true(f->call.state == CALL_OPEN && f->count == 1);
	let_time_pass(f, 599000);
	let_time_pass(f, 1000);
	assert_true(f->count == 2 && f->flights[1].kind == REQUEST_BACKUP);
	fake_call_answer(f, 1, &busy);
	expect_failure(f, 8, "holdfast: another backup");

	f = begin(SNAPSHOT, METADATA("grpc-timeout", "2S"), EMPTY);
	fake_call_answer(f, 0, &busy);
	let_time_pass(f, 2000);
	expect_failure(f, 4, "context deadline exceeded");
}

static void a_health_watch_reports_only_changes(void **state)
{
	struct fake_call *f = begin(HEALTH_WATCH, NULL, BYTES(""));

	(void)state;
	fake_call_ops(f)->input(&f->call, EMPTY, true);
	for (int i = 0; i < 2; i++) {
		give_status(f, (struct status_node){ .served = 1 }, "");
		let_time_pass(f, 1000);
	}
	give_status(f, (struct status_node){ .served = 0 }, "");
	let_time_pass(f, 1000);
	fake_call_answer(f, f->count - 1, &(struct ipc_answer){ .error = ERR_TIMEOUT });
	let_time_pass(f, 1000);
	let_time_pass(f, 1000);
	give_status(f, (struct status_node){ .served = 1 }, "");
	assert_true(f->count == 5 && f->call.state == CALL_OPEN);
	assert_true(
	    bytes_equal(buf_bytes(&f->call.out), BYTES("\0\0\0\0\2\x08\1\0\0\0\0\2\x08\2\0\0\0\0\2\x08\1")));
	buf_clear(&f->call.out);
	let_time_pass(f, 1000);
	fake_call_answer(f, 5, &(struct ipc_answer){ .error = ERR_FORBIDDEN });
	expect_failure(f, 7, "etcdserver: permission denied");

	f = begin(HEALTH_WATCH, NULL, BYTES(""));
	fake_call_ops(f)->input(&f->call, BYTES("\0\0\0\0\3\x0a\1x\0\0\0\0\0"), true);
	let_time_pass(f, 60000);
	assert_true(f->count == 0 && f->call.state == CALL_OPEN &&
		    bytes_equal(buf_bytes(&f->call.out), BYTES("\0\0\0\0\2\x08\3")));
	fake_call_free(f);

	f = begin(HEALTH_WATCH, NULL, BYTES(""));
	fake_call_ops(f)->input(&f->call, BYTES(""), true);
	expect_failure(f, 2, "EOF");
}

/* --- compression --- */

/* Appends a member of gzip to the only message of a body. */
static void add_gzip_member(struct buf *body, struct bytes plain)
{
	z_stream z = { .next_in = (uint8_t *)plain.data, .avail_in = (uInt)plain.size, .avail_out = 65536 };

	if (body->size == 0)
		buf_append(body, BYTES("\1\0\0\0\0"));
	z.next_out = buf_reserve(body, z.avail_out);
	assert_int_equal(deflateInit2(&z, 6, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
	assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
	deflateEnd(&z);
	body->size += z.total_out;
	body->data[3] = (uint8_t)((body->size - 5) >> 8);
	body->data[4] = (uint8_t)(body->size - 5);
}

static struct fake_call *begin_compressed(const char *path, const struct buf *body)
{
	return begin(path, METADATA("grpc-encoding", "gzip"), buf_bytes(body));
}

static void a_compressed_message_is_inflated_up_to_the_limit(void **state)
{
	static uint8_t filler[(2 << 20) - 4];
	struct buf body = { 0 };
	struct fake_call *f;

	(void)state;
	/* An unknown field that fills the largest message. */
	add_gzip_member(&body, BYTES("\x7a\xfc\xff\x7f"));
	add_gzip_member(&body, bytes_of(filler, sizeof(filler)));
	f = begin_compressed(HEALTH, &body);
	assert_true(f->count == 1 && f->call.state == CALL_OPEN);
	fake_call_free(f);

	f = begin(KEEP_ALIVE, METADATA("grpc-encoding", "gzip"), BYTES(""));
	fake_call_ops(f)->input(&f->call, buf_bytes(&body), false);
	expect_failure(f, 8, "grpc: received message after decompression larger than max (32768)");
	add_gzip_member(&body, BYTES("x"));
	expect_failure(begin_compressed(HEALTH, &body), 8,
	    "grpc: received message after decompression larger than max (2097152)");
	buf_free(&body);
}

static void a_damaged_compressed_message_is_refused(void **state)
{
	static const char damaged[] = "grpc: failed to decompress the received message: it is no valid gzip";
	struct buf body = { 0 };

	(void)state;
	add_gzip_member(&body, BYTES("\x08\7"));
	body.data[body.size - 5] ^= 1; /* in the checksum */
	expect_failure(begin_compressed(HEALTH, &body), 13, damaged);
	body.data[body.size - 5] ^= 1;
	while (body.data[4]-- > 0)
		expect_failure(begin_compressed(HEALTH, &body), 13, damaged);
	body.data[0] = 2;
	expect_failure(begin_compressed(HEALTH, &body), 13, "grpc: received unexpected payload format 2");
	buf_free(&body);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bad_input_gets_the_answers_of_etcd),
		cmocka_unit_test(an_answer_has_its_status_in_the_trailers),
		cmocka_unit_test(the_timeout_is_passed_on_and_kept),
		cmocka_unit_test(hasleader_refuses_at_once_but_lets_a_stream_outlast_an_election),
		cmocka_unit_test(a_password_must_be_the_token_of_the_named_user),
		cmocka_unit_test(renewals_are_answered_in_order),
		cmocka_unit_test(a_stream_has_limits_and_a_proper_end),
		cmocka_unit_test(a_snapshot_that_breaks_off_ends_with_an_error),
		cmocka_unit_test(a_snapshot_waits_for_its_turn_but_not_for_ever),
		cmocka_unit_test(a_health_watch_reports_only_changes),
		cmocka_unit_test(a_compressed_message_is_inflated_up_to_the_limit),
		cmocka_unit_test(a_damaged_compressed_message_is_refused),
	};

	return cmocka_run_group_tests_name("grpc", tests, NULL, NULL);
}
