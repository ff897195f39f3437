#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/fake_call.h"
#include "worker/api/etcd/rpc/grpc_stream.h"
#include "worker/api/etcd/rpc/json_mapping.h"
#include "worker/api/etcd/rpc/transport.h"

/* The JSON mapping, and what the gateway does to a call. tests/system/worker/api/etcd/etcd_gateway_test.py holds it against etcd's answers. */

#define TYPE(name) (&etcd__##name##__descriptor)

/* `wanted` is the text as it is written again, or that of the failure. */
static void expect_mapping(const ProtobufCMessageDescriptor *type, const char *text, const char *wanted)
{
	struct buf encoded = { 0 }, result = { 0 };
	struct proto_memory memory = { 0 };

	if (json_mapping_decode(bytes_text(text), type, &encoded, &result) == GRPC_OK) {
		const ProtobufCMessage *message = proto_unpack(&memory, type, buf_bytes(&encoded));

		assert_non_null(message);
		buf_clear(&encoded);
		proto_pack(&encoded, message);
		json_mapping_encode(&(struct json_writer){ .to = &result }, type, buf_bytes(&encoded));
	}
	assert_string_equal(buf_text(&result), wanted);
	proto_memory_free(&memory);
	buf_free(&encoded);
	buf_free(&result);
}

static void integers_keep_all_their_bits_or_are_refused(void **state)
{
	static const char beyond[] = "holdfast: ID must be an integer from -2^63 to 2^63 - 1";

	(void)state;
	expect_mapping(TYPE(lease_id), "{\"ID\":9223372036854775807}", "{\"ID\":\"9223372036854775807\"}");
	expect_mapping(
	    TYPE(lease_id), "{\"ID\":\"-9223372036854775808\"}", "{\"ID\":\"-9223372036854775808\"}");
	expect_mapping(TYPE(lease_id), "{\"ID\":9223372036854775808}", beyond);
	expect_mapping(TYPE(lease_id), "{\"ID\":\"-9223372036854775809\"}", beyond);
	expect_mapping(TYPE(lease_id), "{\"ID\":1.5}", beyond);
	expect_mapping(TYPE(lease_id), "{\"ID\":9.007199254740993e15}", beyond);
	expect_mapping(TYPE(lease_id), "{\"ID\":-1e3}", "{\"ID\":\"-1000\"}");
	expect_mapping(TYPE(lease_id), "{\"ID\":\"1e2\"}", "{\"ID\":\"100\"}");
	expect_mapping(TYPE(lease_id), "{\"ID\":\"-2.50E1\"}", "{\"ID\":\"-25\"}");
	expect_mapping(TYPE(lease_id), "{\"ID\":\"1e-2\"}", beyond);
	expect_mapping(TYPE(lease_id), "{\"ID\":\"1e19\"}", beyond);
	expect_mapping(TYPE(lease_id), "{\"ID\":\"\"}", beyond);
	expect_mapping(TYPE(move_leader_request),
	    "{\"x\":\"\\\" 18446744073709551615\",\"targetID\": 18446744073709551615}",
	    "{\"targetID\":\"18446744073709551615\"}");
	expect_mapping(TYPE(move_leader_request), "{\"targetID\":-1}",
	    "holdfast: targetID must be an integer from 0 to 2^64 - 1");
	expect_mapping(
	    TYPE(put_request), "{\"key\":12345678901234567890}", "illegal base64 data at input byte 0");
	expect_mapping(TYPE(compare), "{\"target\":4294967297}",
	    "holdfast: target must be a number or one of VERSION CREATE MOD VALUE LEASE");
}

static void every_spelling_of_a_request_is_taken(void **state)
{
	(void)state;
	expect_mapping(TYPE(txn_request),
	    "{\"success\":[{\"requestTxn\":{\"compare\":[{\"target\":1,\"createRevision\":0}]}},{}],"
	    "\"failure\":null,\"x\":[]}",
	    "{\"success\":[{\"request_txn\":{\"compare\":[{\"target\":\"CREATE\",\"create_revision\":\"0\"}]}"
	    "},{}]}");
	expect_mapping(TYPE(put_request), "{\"key\":\"YQ==\",\"key\":\"Zm\\r\\n9vYh==\\n\"} more",
	    "{\"key\":\"Zm9vYg==\"}");
	expect_mapping(
	    TYPE(authenticate_request), "{\"name\":\"a\\u0000\\\"\"}", "{\"name\":\"a\\u0000\\\"\"}");
	expect_mapping(TYPE(txn_request), "{\"success\":{}}", "holdfast: success must be an array");
	expect_mapping(TYPE(txn_request), "{\"success\":[null]}", "holdfast: success must be an object");
	expect_mapping(
	    TYPE(compare), "{\"version\":1,\"value\":\"\"}", "holdfast: give either version or value");
	expect_mapping(TYPE(put_request), "{\"prev_kv\":1}", "holdfast: prev_kv must be true or false");
}

static void a_later_header_replaces_an_earlier_one(void **state)
{
	Etcd__RangeResponse part = ETCD__RANGE_RESPONSE__INIT;
	Etcd__Header header = ETCD__HEADER__INIT;
	struct buf encoded = { 0 }, text = { 0 };

	(void)state;
	part.header = &header;
	for (header.revision = 9; header.revision >= 8; header.revision--)
		proto_pack(&encoded, &part.base);
	json_mapping_encode(&(struct json_writer){ .to = &text }, TYPE(range_response), buf_bytes(&encoded));
	assert_string_equal(buf_text(&text), "{\"header\":{\"revision\":\"8\"}}");
	buf_free(&encoded);
	buf_free(&text);
}

static void a_waiting_call_keeps_no_copy_of_its_request(void **state)
{
	struct fake_call *f = fake_call_new("/v3/election/campaign");

	(void)state;
	fake_call_begin(f, NULL, bytes_text("{\"name\":\"bg==\",\"lease\":1,\"value\":\"dg==\"}"));
	assert_int_equal(f->call.state, CALL_OPEN);
	assert_null(((struct grpc_call *)f->call.data)->decoded.data);
	fake_call_free(f);
}

static void the_tree_of_a_request_has_limits(void **state)
{
	struct buf text = { 0 };

	(void)state;
	memset(buf_extend(&text, 513), '[', 513);
	expect_mapping(
	    TYPE(empty), buf_text(&text), "holdfast: the body has 513 levels of nesting, the limit is 512");
	text.size = 1;
	for (int i = 0; i < 200000; i++)
		buf_append_text(&text, "0,");
	expect_mapping(
	    TYPE(empty), buf_text(&text), "holdfast: the body has 200001 JSON values, the limit is 200000");
	buf_free(&text);
}

static struct fake_call *begin_renewals(const char *const *metadata, const char *body)
{
	struct fake_call *f = fake_call_new("/v3/lease/keepalive");

	fake_call_begin(f, metadata, bytes_text(body));
	((struct grpc_stream *)f->call.data)->judged = true;
	return f;
}

/* Frees the call. */
static void expect_end(struct fake_call *f, int status, const char *part)
{
	assert_int_equal(f->call.state, CALL_FINISHED);
	fake_call_ops(f)->head(&f->call, &f->response);
	assert_int_equal(f->response.status, status);
	assert_non_null(strstr(buf_text(&f->call.out), part));
	fake_call_free(f);
}

static void a_stream_is_cut_into_objects_wherever_its_pieces_end(void **state)
{
	const struct bytes body = bytes_text(" {\"a\":\"}\\\"}\\\\\",\"b\":[{}],\"ID\":-7}\n{\"ID\":8}\r\n");
	struct fake_call *f = begin_renewals(NULL, "");

	(void)state;
	for (size_t i = 0; i < body.size; i++)
		fake_call_ops(f)->input(&f->call, bytes_of(body.data + i, 1), i + 1 == body.size);
	assert_int_equal(f->count, 2);
	fake_call_answer(f, 0, &(struct ipc_answer){ .error = ERR_NO_LEASE });
	assert_true(f->call.in_lines && f->env.input == 0);
	fake_call_answer(f, 1, &(struct ipc_answer){ .error = ERR_FORBIDDEN });
	expect_end(f, 200,
	    "\"raft_term\":\"3\"},\"ID\":\"-7\"}}\n{\"error\":{\"code\":7,\"grpc_code\":7,\"http_code\":403,"
	    "\"message\":\"etcdserver: permission denied\",\"http_status\":\"Forbidden\"}}\n");
}

static void a_message_of_a_stream_has_a_limit(void **state)
{
	struct fake_call *f = begin_renewals(NULL, "");

	(void)state;
	for (int i = 0; i < 65537 && f->call.state == CALL_OPEN; i++)
		fake_call_ops(f)->input(&f->call, bytes_text("{"), false);
	expect_end(f, 429, "more than 65536 bytes");
}

static void a_whole_renewal_outlasts_a_stop(void **state)
{
	struct fake_call *f = fake_call_new("/v3/lease/keepalive");

	(void)state;
	f->env.node.stopping = true;
	fake_call_begin(f, NULL, bytes_text("{}"));
	((struct grpc_stream *)f->call.data)->judged = true;
	fake_call_ops(f)->input(&f->call, bytes_text("{}"), true);
	expect_end(f, 200, "{\"result\":");
	f = begin_renewals(NULL, "");
	fake_call_ops(f)->stop(&f->call);
	expect_end(f, 503, "etcdserver: server stopped");
}

static void metadata_has_a_prefix(void **state)
{
	struct fake_call *f = fake_call_new("/v3/kv/range");

	(void)state;
	f->env.node.leaderless = true;
	fake_call_begin(f, (const char *const[]){ "Grpc-Metadata-Hasleader", "true", NULL }, bytes_text(""));
	expect_end(f, 503,
	    "{\"error\":\"etcdserver: no leader\",\"code\":14,\"message\":\"etcdserver: no leader\"}");
}

static void only_three_prefixes_are_the_gateways(void **state)
{
	static const char *const paths[][2] = { { "/v3alpha/kv/lease/revoke", "/v3/lease/revoke" },
		{ "/v3beta/watch", "/v3/watch" }, { "/v3", "" }, { "/v3x/watch", "" },
		{ "/key/v3/watch", "" },
		{ "/v3/a-path-that-is-longer-than-that-of-any-method-of-the-whole-api", "/v3/" } };

	(void)state;
	for (size_t i = 0; i < countof(paths); i++)
		assert_true(bytes_equal(gateway_path(bytes_text(paths[i][0])), bytes_text(paths[i][1])));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(integers_keep_all_their_bits_or_are_refused),
		cmocka_unit_test(every_spelling_of_a_request_is_taken),
		cmocka_unit_test(a_later_header_replaces_an_earlier_one),
		cmocka_unit_test(a_waiting_call_keeps_no_copy_of_its_request),
		cmocka_unit_test(the_tree_of_a_request_has_limits),
		cmocka_unit_test(a_stream_is_cut_into_objects_wherever_its_pieces_end),
		cmocka_unit_test(a_message_of_a_stream_has_a_limit),
		cmocka_unit_test(a_whole_renewal_outlasts_a_stop),
		cmocka_unit_test(metadata_has_a_prefix),
		cmocka_unit_test(only_three_prefixes_are_the_gateways),
	};

	return cmocka_run_group_tests_name("gateway", tests, NULL, NULL);
}
