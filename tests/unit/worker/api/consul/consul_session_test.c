#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/consul_call.h"
#include "worker/api/consul/uuid.h"

/* /v1/session and /v1/txn of Consul's API, on a state machine in memory. The statuses and texts are those of Consul 1.7.3. In
 * requests and expected answers ` stands for ", and $ for the id of the last session that was made. */

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_store, close_store)
#define NOBODY "00000000-0000-0000-0000-000000000001"
#define OF_A_READ ",`Index`:0,`LastContact`:0,`KnownLeader`:true,`ConsistencyLevel`:``}"
#define CREATE "PUT session/create "
#define BAD_SESSION "Request decode failed: "
#define BAD_TXN "Failed to parse body: "

static struct etcd_drive store;
static char session[37];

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

static struct buf spell_out(const char *text)
{
	struct buf out = { 0 };

	for (; *text != '\0'; text++)
		buf_append(
		    &out, *text == '$' ? bytes_text(session) : bytes_of(*text == '`' ? "\"" : text, 1));
	return out;
}

/* `line` is "GET PATH" or "PUT PATH", perhaps with a blank and a body. The path follows /v1/. */
static struct consul_call *begin_request(const char *line)
{
	struct buf spelt = spell_out(line);
	const char *path = buf_text(&spelt) + strlen("GET "), *body = strchr(path, ' ');
	char *target = xasprintf("/v1/%.*s", (int)strcspn(path, " "), path);
	struct consul_call *c = consul_call_new(&store, line[0] == 'G' ? METHOD_GET : METHOD_PUT,
	    bytes_text(target), bytes_text(body != NULL ? body + 1 : ""));

	free(target);
	buf_free(&spelt);
	consul_call_run(c);
	return c;
}

static void expect_end(struct consul_call *c, int status, const char *body)
{
	struct buf spelt = spell_out(body);

	assert_string_equal(buf_text(&c->body), buf_text(&spelt));
	assert_int_equal(c->status, status);
	buf_free(&spelt);
	consul_call_free(c);
}

static void expect(const char *line, int status, const char *body)
{
	expect_end(begin_request(line), status, body);
}

/* Returns the step that it has taken, of which only the numbers are valid. */
static struct kv_step make_session(const char *line)
{
	struct consul_call *c = begin_request(line);
	struct reader r = reader_of(buf_bytes(&consul_call_flight(c)->operation));
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	r = reader_of(txn.steps);
	assert_true(kv_step_get(&r, &step));
	snprintf(session, sizeof(session), "%s", buf_text(&c->body) + strlen("{`ID`:`"));
	expect_end(c, 200, "{`ID`:`$`}");
	return step;
}

static void an_id_names_its_lease_and_a_mistyped_one_none(void **state)
{
	struct buf id = { 0 };

	(void)state;
	consul_put_uuid(&id, 0x0123456789abcdef);
	assert_string_equal(buf_text(&id), "01234567-89ab-cdef-730b-406d258be2da");
	assert_int_equal(consul_lease_of_uuid(buf_bytes(&id)), 0x0123456789abcdef);
	for (size_t i = 0; i < id.size; i++) {
		uint8_t right = id.data[i];

		id.data[i] = right == '0' ? '1' : '0';
		assert_int_equal(consul_lease_of_uuid(buf_bytes(&id)), 0);
		id.data[i] = right;
	}
	buf_free(&id);
}

static void a_session_lives_twice_its_ttl_and_has_a_bounded_delay(void **state)
{
	struct kv_step s = make_session(CREATE);

	(void)state;
	assert_true(s.ttl_ms == KV_GRANT_TTL_MS_MAX && s.delay_ms == 15000 && s.options == KV_DETACH);
	s = make_session(CREATE "{`ttl`:`10.5s`,`LockDelay`:`2h`,`BEHAVIOR`:`delete`}");
	assert_true(s.ttl_ms == 21000 && s.delay_ms == 60000 && s.options == 0);
	assert_int_equal(make_session(CREATE "{`LockDelay`:5}").delay_ms, 5000);
	assert_int_equal(make_session(CREATE "{`LockDelay`:2000001}").delay_ms, 3);
	assert_int_equal(make_session(CREATE "{`LockDelay`:-1}").delay_ms, 0);
}

static void a_session_is_shown_until_it_is_destroyed(void **state)
{
	static const char shown[] =
	    "[{`ID`:`$`,`Name`:`\\u003cp`,`Node`:`n1`,`LockDelay`:1000000,`Behavior`:`delete`,`TTL`:`15.0s`,"
	    "`NodeChecks`:[],`ServiceChecks`:null,`CreateIndex`:2,`ModifyIndex`:2}]";

	(void)state;
	make_session(
	    CREATE "{`name`:`<p`,`checks`:[],`lockdelay`:`0.001s`,`behavior`:`delete`,`ttl`:`15.0s`}");
	expect("GET session/info/$", 200, shown);
	expect("PUT session/renew/$", 200, shown);
	expect("GET session/list", 200, shown);
	expect("GET session/node/N1", 200, shown);
	expect("GET session/node/n2", 200, "[]");
	expect("GET session/info/" NOBODY, 200, "[]");
	for (int i = 0; i < 2; i++)
		expect("PUT session/destroy/$", 200, "true");
	expect("PUT session/renew/$", 404, "Session id '$' not found");
	expect("GET session/list", 200, "[]");
}

static void a_list_has_all_pages_and_waits_for_a_change(void **state)
{
	struct consul_call *list, *info;
	size_t count = 0;

	(void)state;
	for (int i = 0; i < KV_PAGE_KEYS_MAX; i++)
		make_session(CREATE);
	list = begin_request("GET session/list?index=1001");
	info = begin_request("GET session/info/$?index=1001&wait=1s");
	consul_call_wait(list, 500);
	assert_true(consul_call_run(list) == 0 && info->status == 0);
	consul_call_wait(info, 2000);
	assert_int_equal(consul_call_run(info), 200);
	consul_call_free(info);
	make_session(CREATE);
	consul_call_wait(list, 500);
	assert_int_equal(consul_call_run(list), 200);
	assert_non_null(strstr(buf_text(&list->head), "X-Consul-Index: 1002\r\n"));
	for (const char *at = buf_text(&list->body); (at = strstr(at + 1, "{\"ID\"")) != NULL;)
		count++;
	assert_int_equal(count, KV_PAGE_KEYS_MAX + 1);
	consul_call_free(list);
}

/* Begins a query at the present index of sessions, and checks that it reads nothing for a minute, while keys change. */
static struct consul_call *begin_quiet_query(const char *path)
{
	char *line = xasprintf(
	    "GET session/%sindex=%llu", path, (unsigned long long)kv_meta(store.kv)->sessions_index);
	struct consul_call *c = begin_request(line);

	free(line);
	for (int second = 0; second < 60; second++) {
		expect("PUT kv/a", 200, "true");
		consul_call_wait(c, 1000);
		assert_int_equal(consul_call_run(c), 0);
	}
	assert_int_equal(c->fake->count, 1);
	return c;
}

static void expect_wake(struct consul_call *c, bool has_session)
{
	consul_call_wait(c, 100);
	assert_int_equal(consul_call_run(c), 200);
	assert_int_equal(strstr(buf_text(&c->body), session) != NULL, has_session);
	assert_int_equal(c->fake->count, 2);
	assert_false(c->fake->call.endless);
	consul_call_free(c);
}

static void a_query_of_sessions_reads_only_after_a_change(void **state)
{
	static const char *const paths[] = { "list?", "node/n1?stale&", "info/$?" };

	(void)state;
	make_session(CREATE);
	for (size_t i = 0; i < 3; i++) {
		struct consul_call *c = begin_quiet_query(paths[i]);

		make_session(CREATE);
		expect_wake(c, i < 2);
		c = begin_quiet_query(paths[i]);
		expect("PUT session/destroy/$", 200, "true");
		expect_wake(c, false);
	}
}

static void the_index_of_sessions_outlasts_a_restart(void **state)
{
	(void)state;
	make_session(CREATE);
	expect("PUT kv/a", 200, "true");
	assert_int_equal(kv_commit(store.kv), ERR_OK);
	kv_close(store.kv);
	assert_int_equal(kv_open(&store.kv, store.table), ERR_OK);
	assert_int_equal(kv_meta(store.kv)->sessions_index, 2);
}

static void a_query_of_sessions_polls_where_the_node_learns_of_no_change(void **state)
{
	struct consul_call *c;

	(void)state;
	make_session(CREATE);
	c = begin_quiet_query("list?");
	c->fake->env.node.sessions_index = UINT64_MAX;
	for (int tick = 0; tick < 10; tick++) {
		consul_call_wait(c, 100);
		assert_int_equal(consul_call_run(c), 0);
	}
	assert_int_equal(c->fake->count, 1 + 5);
	consul_call_free(c);

	c = begin_quiet_query("list?");
	c->fake->env.node.cut_off = true;
	consul_call_wait(c, 100);
	consul_call_fail(c, ERR_NO_LEADER, "");
	expect_end(c, 500, "No cluster leader");
}

static uint64_t limit_of_last_read(struct consul_call *c)
{
	struct reader encoded = reader_of(buf_bytes(&c->fake->env.operation->txn));
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&encoded, &txn);
	encoded = reader_of(txn.steps);
	kv_step_get(&encoded, &step);
	return step.limit;
}

static void a_poll_of_sessions_reads_only_one(void **state)
{
	struct consul_call *c;
	size_t count = 0;

	(void)state;
	make_session(CREATE);
	make_session(CREATE);
	c = begin_quiet_query("list?");
	assert_int_equal(limit_of_last_read(c), 1);
	c->fake->env.node.sessions_index = UINT64_MAX;
	consul_call_wait(c, 200);
	assert_int_equal(limit_of_last_read(c), 1);
	make_session(CREATE);
	assert_int_equal(consul_call_run(c), 200);
	for (const char *at = buf_text(&c->body); (at = strstr(at + 1, "{\"ID\"")) != NULL;)
		count++;
	assert_int_equal(count, 3);
	consul_call_free(c);
}

static void a_stale_query_of_sessions_gets_no_lower_index(void **state)
{
	static const char *const lines[] = { "GET session/list?stale&index=9&wait=1s",
		"GET session/info/$?stale&index=9&wait=1s" };

	(void)state;
	make_session(CREATE);
	for (size_t i = 0; i < 2; i++) {
		struct consul_call *c = begin_request(lines[i]);

		assert_int_equal(c->status, 0);
		consul_call_wait(c, 2000);
		assert_true(consul_call_step(c));
		assert_int_equal(c->status, 0);
		assert_int_equal(consul_call_flight(c)->level, LEVEL_LINEARIZABLE);
		assert_int_equal(consul_call_run(c), 200);
		consul_call_free(c);
	}
}

static void a_txn_tells_what_each_verb_has_found(void **state)
{
	(void)state;
	make_session(CREATE);
	expect(
	    "PUT txn "
	    "[{`KV`:{`Verb`:`set`,`Key`:`d/a`,`Value`:`MQ\\n==`,`Flags`:18446744073709551615},`Node`:null},"
	    "{`kv`:{`verb`:`lock`,`key`:`d/"
	    "b`,`value`:[50],`session`:`$`}},{`KV`:{`Verb`:`check-not-exists`,`Key`:`x`}},"
	    "{`KV`:{`Verb`:`delete-cas`,`Key`:`x`,`Index`:9223372036854775808}},{`KV`:{`Verb`:`get`,`Key`:`d/"
	    "a`}}]",
	    200,
	    "{`Results`:[{`KV`:{`LockIndex`:0,`Key`:`d/"
	    "a`,`Flags`:18446744073709551615,`Value`:null,`CreateIndex`:2,`ModifyIndex`:2}},"
	    "{`KV`:{`LockIndex`:1,`Key`:`d/"
	    "b`,`Flags`:0,`Value`:null,`Session`:`$`,`CreateIndex`:2,`ModifyIndex`:2}},"
	    "{`KV`:{`LockIndex`:0,`Key`:`d/"
	    "a`,`Flags`:18446744073709551615,`Value`:`MQ==`,`CreateIndex`:2,`ModifyIndex`:2}}],`Errors`:"
	    "null}");
	expect("PUT txn [{`KV`:{`Verb`:`delete`,`Key`:`d/a`}}]", 200, "{`Results`:[],`Errors`:null}");
	expect("PUT txn?stale "
	       "[{`KV`:{`Verb`:`get-tree`,`Key`:`d`}},{`KV`:{`Verb`:`check-session`,`Key`:`d/"
	       "b`,`Session`:`$`}}]",
	    200,
	    "{`Results`:[{`KV`:{`LockIndex`:1,`Key`:`d/"
	    "b`,`Flags`:0,`Value`:`Mg==`,`Session`:`$`,`CreateIndex`:2,`ModifyIndex`:2}},"
	    "{`KV`:{`LockIndex`:1,`Key`:`d/"
	    "b`,`Flags`:0,`Value`:null,`Session`:`$`,`CreateIndex`:2,`ModifyIndex`:2}}],`Errors`:"
	    "null" OF_A_READ);
	assert_int_equal(kv_meta(store.kv)->applied_index, 4);
}

static void a_txn_reports_every_failure_and_changes_nothing(void **state)
{
	(void)state;
	make_session(CREATE);
	expect("PUT kv/l?acquire=$", 200, "true");
	expect("PUT txn "
	       "[{`KV`:{`Verb`:`set`,`Key`:`a`}},{`KV`:{`Verb`:`cas`,`Key`:`a`}},{`KV`:{`Verb`:`check-not-"
	       "exists`,`Key`:`a`}},"
	       "{`KV`:{`Verb`:`delete-cas`,`Key`:`a`}},{`KV`:{`Verb`:`check-index`,`Key`:`l`,`Index`:9}},"
	       "{`KV`:{`Verb`:`check-session`,`Key`:`l`}},{`KV`:{`Verb`:`unlock`,`Key`:`l`,`Session`:`x`}},"
	       "{`KV`:{`Verb`:`unlock`,`Key`:`l`}},{`KV`:{`Verb`:`lock`,`Key`:`a`,`Session`:`" NOBODY
	       "`}},{`KV`:{`Verb`:`x`,`Key`:`a`}},"
	       "{`KV`:{`Verb`:`check-session`,`Key`:`a`,`Session`:`x`}},{`KV`:{`Verb`:`delete-tree`}},{`KV`:{"
	       "`Verb`:`get`,`Key`:`l`}}]",
	    409,
	    "{`Results`:null,`Errors`:[{`OpIndex`:1,`What`:`failed to set key \\`a\\`, index is stale`},"
	    "{`OpIndex`:2,`What`:`key \\`a\\` exists`},{`OpIndex`:3,`What`:`failed to delete key \\`a\\`, "
	    "index is stale`},"
	    "{`OpIndex`:4,`What`:`failed index check for key \\`l\\`, current modify index 2 != 9`},"
	    "{`OpIndex`:5,`What`:`failed session check for key \\`l\\`, current session \\`$\\` != \\`\\``},"
	    "{`OpIndex`:6,`What`:`failed to unlock key \\`l\\`, lock isn't held, or is held by another "
	    "session`},"
	    "{`OpIndex`:7,`What`:`missing session`},{`OpIndex`:8,`What`:`invalid session \\`" NOBODY "\\``},"
	    "{`OpIndex`:9,`What`:`unknown KV verb \\`x\\``},"
	    "{`OpIndex`:10,`What`:`failed session check for key \\`a\\`, current session \\`\\` != \\`x\\``},"
	    "{`OpIndex`:12,`What`:`key \\`l\\` doesn't exist`}]}");
	assert_int_equal(kv_meta(store.kv)->revision, 2);
	expect("PUT session/destroy/$", 200, "true");
	expect("PUT kv/l?release=", 500, "missing session");
	make_session(CREATE);
	expect("PUT txn [{`KV`:{`Verb`:`get`,`Key`:`a`}},{`KV`:{`Verb`:`lock`,`Key`:`l`,`Session`:`$`}}]",
	    409,
	    "{`Results`:null,`Errors`:[{`OpIndex`:1,`What`:`failed to lock key \\`l\\` due to lock "
	    "delay`}]}");
}

static size_t allocations;

static void *count_allocation(size_t size)
{
	allocations++;
	return malloc(size);
}

/* Returns how often jansson allocates for a body that has many members between these two parts. */
static size_t allocations_for(const char *before, const char *after, int status)
{
	struct buf line = { 0 };
	struct consul_call *c;

	buf_append_text(&line, before);
	for (int i = 0; i < 10000; i++)
		buf_printf(&line, "`%d`:1,", i);
	buf_append_text(&line, after);
	allocations = 0;
	json_set_alloc_funcs(count_allocation, free);
	c = begin_request(buf_text(&line));
	json_set_alloc_funcs(malloc, free);
	assert_int_equal(c->status, status);
	consul_call_free(c);
	buf_free(&line);
	return allocations;
}

static void a_large_body_is_parsed_once(void **state)
{
	size_t most = allocations_for(CREATE "{", "`x`:1}", 200) + 100;
	struct buf line = { 0 };
	struct consul_call *c;

	(void)state;
	assert_in_range(allocations_for(CREATE "{", "`0`:1}", 200), 1, most);
	assert_in_range(allocations_for(CREATE "{", "}", 400), 1, most);
	assert_in_range(allocations_for("PUT txn [{`KV`:{",
			    "`Verb`:`set`,`Key`:`a`,`Flags`:18446744073709551615}}]", 200),
	    1, most);

	/* Nor is a duration of any length parsed. */
	for (int i = 0; i < 20000; i++)
		buf_append_text(&line, i == 0 ? CREATE "{`LockDelay`:`" : "0h");
	buf_append_text(&line, "`}");
	c = begin_request(buf_text(&line));
	assert_int_equal(c->status, 400);
	consul_call_free(c);
	buf_free(&line);
}

static void bad_input_gets_consuls_status_and_text(void **state)
{
	static const struct {
		const char *line;
		int status;
		const char *text;
	} cases[] = {
		{ CREATE "not json", 400,
		    BAD_SESSION "invalid character 'o' in literal null (expecting 'u')" },
		{ CREATE "{a:1}", 400,
		    BAD_SESSION "invalid character 'a' looking for beginning of object key string" },
		{ CREATE "{`Name`:`a`", 400, BAD_SESSION "unexpected EOF" },
		{ CREATE "{`TTL`:15}", 400,
		    BAD_SESSION "json: cannot unmarshal number into Go struct field .TTL of type string" },
		{ CREATE "{`LockDelay`:`5`}", 400, BAD_SESSION "time: missing unit in duration 5" },
		{ CREATE "{`TTL`:`1x`}", 500,
		    "Session TTL '1x' invalid: time: unknown unit x in duration 1x" },
		{ CREATE "{`TTL`:`5s`}", 500,
		    "Invalid Session TTL '5000000000', must be between [10s=24h0m0s]" },
		{ CREATE "{`TTL`:`86401s`}", 500,
		    "Invalid Session TTL '86401000000000', must be between [10s=24h0m0s]" },
		{ CREATE "{`Behavior`:`DELETE`}", 500, "Invalid Behavior setting 'DELETE'" },
		{ CREATE "{`Node`:``}", 500, "Must provide Node" },
		{ CREATE "{`Checks`:[`serfHealth`,`a`]}", 500, "Missing check 'a' registration" },
		{ "PUT session/renew/", 400, "Missing session" },
		{ "PUT session/destroy/x", 500,
		    "failed session lookup: index error: UUID must be 36 characters" },
		{ "GET session/node/", 400, "Missing node name" },
		{ "PUT txn?stale [{`KV`:{`Verb`:`get-tree`}}]", 409,
		    "{`Results`:null,`Errors`:[{`OpIndex`:0,`What`:`Must provide key`}]" OF_A_READ },
		{ "PUT txn", 400, BAD_TXN "EOF" },
		{ "PUT txn {}", 400,
		    BAD_TXN "json: cannot unmarshal object into Go value of type api.TxnOps" },
		{ "PUT txn [{`KV`:{`Value`:`MQ`}}]", 400, BAD_TXN "illegal base64 data at input byte 0" },
		{ "PUT txn [{`KV`:{`Flags`:-1}}]", 400,
		    BAD_TXN
		    "json: cannot unmarshal number -1 into Go struct field KVTxnOp.KV.Flags of type uint64" },
		{ "PUT txn [{`KV`:{`Verb`:`set`,`Key`:`a`}},{`KV`:{`Verb`:`set`}}]", 409,
		    "{`Results`:null,`Errors`:[{`OpIndex`:1,`What`:`Must provide key`}]}" },
		{ "PUT txn [{`KV`:{`Verb`:`set`,`Key`:`a`}},{`Node`:{}}]", 501,
		    "Holdfast is a store for keys and has no catalog, so a transaction cannot have a Node "
		    "operation" },
	};
	struct buf many = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(cases); i++)
		expect(cases[i].line, cases[i].status, cases[i].text);
	for (int i = 0; i < 129; i++)
		buf_printf(&many, "%s{`KV`:{`Verb`:`set`,`Key`:`a`}}", i == 0 ? "PUT txn [" : ",");
	buf_append_text(&many, "]");
	expect(buf_text(&many), 413, "Transaction contains too many operations (129 > 128)");
	buf_free(&many);
	assert_int_equal(kv_meta(store.kv)->applied_index, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_id_names_its_lease_and_a_mistyped_one_none),
		TEST(a_session_lives_twice_its_ttl_and_has_a_bounded_delay),
		TEST(a_session_is_shown_until_it_is_destroyed),
		TEST(a_list_has_all_pages_and_waits_for_a_change),
		TEST(a_query_of_sessions_reads_only_after_a_change),
		TEST(the_index_of_sessions_outlasts_a_restart),
		TEST(a_query_of_sessions_polls_where_the_node_learns_of_no_change),
		TEST(a_poll_of_sessions_reads_only_one),
		TEST(a_stale_query_of_sessions_gets_no_lower_index),
		TEST(a_txn_tells_what_each_verb_has_found),
		TEST(a_txn_reports_every_failure_and_changes_nothing),
		TEST(a_large_body_is_parsed_once),
		TEST(bad_input_gets_consuls_status_and_text),
	};

	return cmocka_run_group_tests_name("consul_session", tests, NULL, NULL);
}
