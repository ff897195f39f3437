#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/consul_call.h"
#include "worker/api/consul/key_list.h"
#include "worker/api/consul/query.h"

/* /v1/kv of Consul's API, on a state machine in memory. The statuses and texts are those of Consul 1.7.3. */

#define MINUTE_MS ((int64_t)60 * 1000)

static struct etcd_drive store;

static int open_store(void **state)
{
	(void)state;
	etcd_drive_start(&store);
	return 0;
}

static int close_store(void **state)
{
	(void)state;
	etcd_drive_stop(&store);
	return 0;
}

/* `line` is "METHOD KEY?QUERY", perhaps with a blank and a body. */
static struct consul_call *begin_request(const char *line)
{
	const char *key = strchr(line, ' ') + 1, *body = strchr(key, ' ');
	char *target = xasprintf("/v1/kv/%.*s", (int)strcspn(key, " "), key);
	enum method method = METHOD_GET;
	struct consul_call *c;

	while (strncmp(line, method_name(method), 3) != 0)
		method++;
	c = consul_call_new(&store, method, bytes_text(target), bytes_text(body != NULL ? body + 1 : ""));
	free(target);
	return c;
}

static struct consul_call *begin_waiting(const char *line)
{
	struct consul_call *c = begin_request(line);

	assert_int_equal(consul_call_run(c), 0);
	return c;
}

static uint64_t index_of(struct consul_call *c)
{
	const char *header = strstr(buf_text(&c->head), "X-Consul-Index: ");

	return header == NULL ? 0 : strtoull(strchr(header, ' '), NULL, 10);
}

/* Frees the call, and returns its index. */
static uint64_t expect_end(struct consul_call *c, int status, const char *body)
{
	uint64_t index;

	consul_call_run(c);
	assert_string_equal(buf_text(&c->body), body);
	assert_int_equal(c->status, status);
	assert_false(c->fake->call.endless);
	index = index_of(c);
	consul_call_free(c);
	return index;
}

static uint64_t expect_answer(const char *line, int status, const char *body)
{
	return expect_end(begin_request(line), status, body);
}

static void write_key(const char *line)
{
	expect_answer(line, 200, "true");
}

static void write_many(const char *prefix, unsigned count)
{
	struct operation op = { 0 };
	struct buf result = { 0 };
	char key[64];

	operation_begin_steps(&op);
	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%s%05u", prefix, i);
		kv_step_put(&op.txn, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text(key) });
	}
	operation_end(&op);
	etcd_drive_write(&store, buf_bytes(&op.txn), &result);
	operation_free(&op);
	buf_free(&result);
}

static void keys_are_written_and_read(void **state)
{
	(void)state;
	assert_int_equal(expect_answer("GET ?keys", 200, "[]"), 1);
	assert_int_equal(expect_answer("GET ?recurse", 404, ""), 1);
	write_key("PUT a?flags=016210313421097356768&cas=0 1");
	write_key("PUT b/%c3%a9%3c%22+%ff");
	write_key("PUT b/c%2Fd");
	assert_int_equal(
	    expect_answer("GET a?dc=dc1&index=&near=x", 200,
		"[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":16210313421097356768,\"Value\":\"MQ==\","
		"\"CreateIndex\":2,\"ModifyIndex\":2}]"),
	    2);
	expect_answer("GET a?x=1%3B&raw=false", 200, "1");
	assert_int_equal(
	    expect_answer("GET b?keys&recurse", 200, "[\"b/c/d\",\"b/\xc3\xa9\\u003c\\\"+\\ufffd\"]"), 4);
	assert_int_equal(
	    expect_answer("GET ?keys&seperator=/&pretty", 200, "[\n    \"a\",\n    \"b/\"\n]\n"), 4);
	expect_answer("GET b/c?recurse&raw&pretty", 200,
	    "[\n    {\n        \"LockIndex\": 0,\n        \"Key\": \"b/c/d\",\n        \"Flags\": 0,\n"
	    "        \"Value\": null,\n        \"CreateIndex\": 4,\n        \"ModifyIndex\": 4\n    }\n]\n");
	expect_answer("PUT a?cas=0 2", 200, "false");
	expect_answer("PUT a?release=x", 200, "false");
	expect_answer("DELETE a?cas=3", 200, "false");
	write_key("DELETE a?cas=2");
	write_key("DELETE b?recurse");
	assert_int_equal(expect_answer("GET b?keys", 404, ""), 6);
	assert_true(expect_answer("GET a", 404, "") >= 5);
}

static void mistakes_change_nothing(void **state)
{
	static const struct {
		const char *line;
		int status;
		const char *text;
	} cases[] = {
		{ "GET ?dc=x", 400, "Missing key name" },
		{ "DELETE ?cas=x", 400, "Missing key name" },
		{ "PUT a?dc=x", 500, "No path to datacenter" },
		{ "GET a?index=-1", 400, "Invalid index" },
		{ "PUT a?wait=1", 400, "Invalid wait time" },
		{ "GET a?max_stale=x", 400, "Invalid max_stale value \"x\"" },
		{ "GET a?stale&consistent", 400,
		    "Cannot specify ?stale with ?consistent, conflicting semantics." },
		{ "PUT a?x=%zz", 500, "" },
		{ "PUT a?cas=", 500, "strconv.ParseUint: parsing \"\": invalid syntax" },
		{ "PUT a?flags=%22%ff%0a", 500,
		    "strconv.ParseUint: parsing \"\\\"\\xff\\n\": invalid syntax" },
		{ "PUT a?flags=18446744073709551616", 500,
		    "strconv.ParseUint: parsing \"18446744073709551616\": value out of range" },
		{ "PUT a?release=1+2&token=t&cas=x", 400, "Conflicting flags: cas=x&release=1+2" },
		{ "DELETE a?recurse&cas=1", 400, "Conflicting flags: cas=1&recurse=" },
		{ "PUT a?acquire=", 500, "missing session" },
		{ "PUT a%0a", 400, "" },
		{ "PUT a%c2%a0", 400, "" },
		{ "POST a", 405, "method POST not allowed" },
		{ "HEAD a", 405, "method HEAD not allowed" },
	};
	struct consul_call *c = begin_request("PUT /a/./b%20//c/../?x=1");

	(void)state;
	assert_string_equal(buf_text(&c->head), "Location: /v1/kv/a/b%20/?x=1\r\n");
	expect_end(c, 301, "");
	for (size_t i = 0; i < countof(cases); i++)
		expect_answer(cases[i].line, cases[i].status, cases[i].text);
	assert_int_equal(kv_meta(store.kv)->revision, 1);
}

static void durations_are_those_of_go(void **state)
{
	static const char *const wrong[] = { "", "1", "-", "s", ".s", "1d", "1 s", "1s1", "2562048h" };
	int64_t ns;

	(void)state;
	assert_true(consul_parse_duration(bytes_text("1.8950152397155762s"), &ns));
	assert_int_equal(ns, 1895015239);
	assert_true(consul_parse_duration(bytes_text("-1h.5m1\xc2\xb5s"), &ns));
	assert_int_equal(ns, -3630000001000);
	assert_true(consul_parse_duration(bytes_text("+0"), &ns));
	for (size_t i = 0; i < countof(wrong); i++)
		assert_false(consul_parse_duration(bytes_text(wrong[i]), &ns));
}

static void only_stale_reads_are_stale(void **state)
{
	static const char *const lines[] = { "GET a", "GET a?max_stale=1s", "GET a?keys", "GET a?stale" };

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		struct consul_call *c = begin_request(lines[i]);

		assert_int_equal(consul_call_flight(c)->level, i == 3 ? LEVEL_STALE : LEVEL_LINEARIZABLE);
		consul_call_fail(c, ERR_NO_LEADER, "");
		expect_end(c, 500, "No cluster leader");
	}
}

static void a_list_is_of_one_revision(void **state)
{
	struct consul_call *c;

	(void)state;
	write_many("a/", KV_PAGE_KEYS_MAX + 1);
	c = begin_request("GET a/?keys");
	assert_true(consul_call_step(c));
	write_key("DELETE a/01000");
	write_key("PUT a/new");
	assert_int_equal(consul_call_run(c), 200);
	assert_int_equal(c->body.size, 1 + (KV_PAGE_KEYS_MAX + 1) * strlen("\"a/00000\","));
	assert_non_null(strstr(buf_text(&c->body), ",\"a/00999\",\"a/01000\"]"));
	assert_int_equal(index_of(c), 2);
	consul_call_free(c);

	write_key("PUT a/newer");
	c = begin_request("GET a/?keys");
	assert_true(consul_call_step(c));
	consul_call_fail(c, ERR_COMPACTED, "");
	assert_int_equal(consul_call_run(c), 200);
	assert_null(strstr(buf_text(&c->body) + 3, "a/00000"));
	assert_int_equal(index_of(c), 5);
	consul_call_free(c);

	c = begin_request("GET a/?keys");
	c->fake->is_full = true;
	assert_int_equal(consul_call_run(c), 200);
	assert_int_equal(
	    c->body.size, 1 + KV_PAGE_KEYS_MAX * strlen("\"a/00000\",") + strlen("\"a/new\",\"a/newer\","));
	assert_int_equal(index_of(c), 5);
	consul_call_free(c);
}

static void a_query_wakes_only_for_its_keys(void **state)
{
	struct consul_call *key, *absent, *prefix;

	(void)state;
	write_key("PUT a/1 x");
	key = begin_waiting("GET a/1?index=2&raw");
	absent = begin_waiting("GET a/2?index=2&raw");
	prefix = begin_waiting("GET a/?index=2&keys");
	assert_true(prefix->fake->call.endless && prefix->fake->call.held == 0);
	write_key("PUT b");
	assert_false(consul_call_step(key) || consul_call_step(absent) || consul_call_step(prefix));
	write_key("PUT a/22");
	assert_false(consul_call_step(absent));
	assert_int_equal(expect_end(prefix, 200, "[\"a/1\",\"a/22\"]"), 4);
	write_key("PUT a/2 y");
	assert_int_equal(expect_end(absent, 200, "y"), 5);
	write_key("DELETE a/1");
	assert_int_equal(expect_end(key, 404, ""), 6);
}

static void no_change_falls_between_read_and_watch(void **state)
{
	struct consul_call *c = begin_request("GET a?index=1&raw");

	(void)state;
	assert_true(consul_call_step(c));
	write_key("PUT a x");
	expect_end(c, 200, "x");
}

static void expect_wait(const char *line, int64_t ms)
{
	struct consul_call *c = begin_waiting(line);

	write_key("DELETE a");
	write_key("PUT a x");
	consul_call_run(c);
	consul_call_wait(c, ms - 1);
	assert_int_equal(consul_call_run(c), 0);
	consul_call_wait(c, 1 + ms / 16);
	assert_int_equal(expect_end(c, 200, "x"), kv_meta(store.kv)->revision);
}

static void an_index_from_the_future_waits(void **state)
{
	(void)state;
	expect_wait("GET a?raw&index=99&wait=1.5s", 1500);
	expect_wait("GET a?raw&index=99&wait=0", 5 * MINUTE_MS);
	expect_wait("GET a?raw&index=99&wait=1h", 10 * MINUTE_MS);
}

static void a_stale_query_gets_no_lower_index(void **state)
{
	struct consul_call *c = begin_waiting("GET a?stale&index=2&wait=1s");

	(void)state;
	consul_call_wait(c, 2000);
	assert_true(consul_call_step(c));
	assert_int_equal(consul_call_flight(c)->level, LEVEL_LINEARIZABLE);
	expect_end(c, 404, "");
}

static void a_query_outlasts_its_watch(void **state)
{
	struct consul_call *c = begin_waiting("GET a?index=1&raw");

	(void)state;
	consul_call_fail(c, ERR_NO_LEADER, "");
	assert_false(consul_call_step(c));
	consul_call_wait(c, 1000);
	assert_int_equal(consul_call_run(c), 0);
	consul_call_fail(c, ERR_COMPACTED, "");
	write_key("PUT a x");
	consul_call_wait(c, 1000);
	expect_end(c, 200, "x");

	c = begin_waiting("GET a?index=2&raw");
	c->fake->env.node.stopping = true;
	consul_call_wait(c, 0);
	assert_int_equal(expect_end(c, 200, "x"), 2);
}

static void a_list_of_large_folders_waits_too(void **state)
{
	struct consul_call *c;

	(void)state;
	write_many("a/x/", KEY_LIST_INDEX_KEYS_MAX);
	write_key("PUT a/y");
	write_key("PUT b");
	c = begin_waiting("GET a/?keys&separator=/&index=3");
	write_key("PUT a/z");
	assert_int_equal(expect_end(c, 200, "[\"a/x/\",\"a/y\",\"a/z\"]"), 5);
	expect_answer("GET a/?keys&separator=/&index=4", 200, "[\"a/x/\",\"a/y\",\"a/z\"]");
}

/* The clients have the index 50 of writes that the backup lacks. */
static void a_restore_wakes_queries_and_lowers_no_index(void **state)
{
	struct consul_call *c;

	(void)state;
	write_key("PUT a/1 x");
	assert_int_equal(kv_move(store.kv, 2, 1000, bytes_text("members"), FEATURE_LEVEL_MOST), ERR_OK);
	write_key("PUT b");
	assert_int_equal(expect_answer("GET a/1?raw&index=50", 200, "x"), 1000);
	assert_int_equal(expect_answer("GET a/2?index=50", 404, ""), 1000);
	assert_int_equal(expect_answer("GET a/?keys&index=50", 200, "[\"a/1\"]"), 1000);
	assert_int_equal(expect_answer("GET a?keys&separator=/&index=50", 200, "[\"a/\"]"), 1000);
	c = begin_waiting("GET a/1?raw&index=1000&wait=1s");
	consul_call_wait(c, 2000);
	assert_int_equal(expect_end(c, 200, "x"), 1000);

	/* Clients also use this index for `cas`. */
	assert_int_equal(expect_answer("GET a/1?raw", 200, "x"), 2);
	c = begin_waiting("GET a/1?raw&index=2");
	write_key("PUT a/1?cas=2 y");
	assert_int_equal(expect_end(c, 200, "y"), 1002);

	c = consul_call_new(&store, METHOD_GET, bytes_text("/v1/session/list?index=50"), bytes_text(""));
	assert_int_equal(expect_end(c, 200, "[]"), 1000);
}

static void denials_are_those_of_consul(void **state)
{
	struct consul_call *c;

	(void)state;
	consul_call_fail(c = begin_request("GET a"), ERR_UNAUTHENTICATED, "read a");
	expect_end(c, 403, "Permission denied");
	consul_call_fail(c = begin_request("GET a?keys"), ERR_UNAUTHENTICATED, "");
	expect_end(c, 403, "ACL not found");
	consul_call_fail(c = begin_request("GET a?keys"), ERR_FORBIDDEN, "read a");
	assert_int_not_equal(expect_end(c, 404, ""), 0);

	/* A query that has lost a grant reads again, and does not go on with that. */
	consul_call_fail(c = begin_waiting("GET a?keys&index=1"), ERR_FORBIDDEN, "read a");
	consul_call_wait(c, 1000);
	assert_int_equal(consul_call_run(c), 0);
	consul_call_wait(c, 1000);
	assert_int_equal(c->fake->count, 4);
	write_key("PUT a");
	expect_end(c, 200, "[\"a\"]");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(keys_are_written_and_read, open_store, close_store),
		cmocka_unit_test_setup_teardown(mistakes_change_nothing, open_store, close_store),
		cmocka_unit_test_setup_teardown(durations_are_those_of_go, open_store, close_store),
		cmocka_unit_test_setup_teardown(only_stale_reads_are_stale, open_store, close_store),
		cmocka_unit_test_setup_teardown(a_list_is_of_one_revision, open_store, close_store),
		cmocka_unit_test_setup_teardown(a_query_wakes_only_for_its_keys, open_store, close_store),
		cmocka_unit_test_setup_teardown(
		    no_change_falls_between_read_and_watch, open_store, close_store),
		cmocka_unit_test_setup_teardown(an_index_from_the_future_waits, open_store, close_store),
		cmocka_unit_test_setup_teardown(a_stale_query_gets_no_lower_index, open_store, close_store),
		cmocka_unit_test_setup_teardown(a_query_outlasts_its_watch, open_store, close_store),
		cmocka_unit_test_setup_teardown(a_list_of_large_folders_waits_too, open_store, close_store),
		cmocka_unit_test_setup_teardown(
		    a_restore_wakes_queries_and_lowers_no_index, open_store, close_store),
		cmocka_unit_test_setup_teardown(denials_are_those_of_consul, open_store, close_store),
	};

	return cmocka_run_group_tests_name("consul_kv", tests, NULL, NULL);
}
