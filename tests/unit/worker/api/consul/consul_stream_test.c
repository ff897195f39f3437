#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/consul_call.h"
#include "worker/kv/access/identify.h"

/* Large responses of Consul's API, and the pages that its queries share, on a state machine in memory. */

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_store, close_store)
#define MIB ((size_t)1024 * 1024)
/* Eight such values fill a page. */
#define VALUE_BYTES 250000
#define PAGE_VALUES 8
#define CROWD 5

static struct etcd_drive store;

static int open_store(void **state)
{
	(void)state;
	consul_call_client = (struct kv_caller){ 0 };
	etcd_drive_start(&store);
	return 0;
}

static int close_store(void **state)
{
	(void)state;
	etcd_drive_stop(&store);
	return 0;
}

static uint64_t revision(void)
{
	return kv_meta(store.kv)->revision;
}

/* Applies it as the node, which may do all. */
static void apply_txn(struct operation *op)
{
	uint64_t index = kv_meta(store.kv)->applied_index + 1;
	struct buf command = { 0 }, result = { 0 };

	kv_command_put(
	    &command, &(struct kv_command){ .principal = PRINCIPAL_NODE, .txn = buf_bytes(&op->txn) });
	assert_int_equal(
	    kv_apply_command(store.kv, index, 0, buf_bytes(&command), store.changes, &result), ERR_OK);
	assert_int_equal(kv_write_changes(store.kv, 1, index, 0, store.changes), ERR_OK);
	operation_free(op);
	buf_free(&command);
	buf_free(&result);
}

static void apply_step(struct kv_step step)
{
	struct operation op = { 0 };

	operation_of_step(&op, REQUEST_WRITE, &step);
	apply_txn(&op);
}

static void put(const char *key, size_t size)
{
	static const uint8_t zeros[VALUE_BYTES];

	apply_step(
	    (struct kv_step){ .kind = STEP_PUT, .key = bytes_text(key), .value = bytes_of(zeros, size) });
}

static void put_pages(unsigned pages)
{
	for (unsigned i = 0; i < pages * PAGE_VALUES; i++) {
		char key[16];

		snprintf(key, sizeof(key), "a/%02u", i);
		put(key, VALUE_BYTES);
	}
}

static void compact(void)
{
	apply_step((struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = revision() });
}

/* Makes a principal that may read the prefix, or changes its grant; with NULL it is an admin. It is the client from now on. */
static void become(const char *name, const char *prefix)
{
	const uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, (uint8_t)name[0] };
	struct buf grants = { 0 }, principal = { 0 };

	if (prefix != NULL)
		kv_grant_put(
		    &grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ, .prefix = bytes_text(prefix) });
	kv_principal_put(&principal, &(struct kv_principal){ .admin = prefix == NULL,
					 .digest = bytes_of(credential + 1, KV_DIGEST_BYTES),
					 .grants = buf_bytes(&grants) });
	apply_step((struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
	    .flags = KV_EXTENDED,
	    .key = bytes_text(name),
	    .value = buf_bytes(&principal) });
	apply_step((struct kv_step){ .kind = STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
	assert_true(principals_identify(
	    kv_principals(store.kv), bytes_of(credential, sizeof(credential)), &consul_call_client));
	buf_free(&grants);
	buf_free(&principal);
}

static struct consul_call *begin_get(const char *path, uint64_t index)
{
	char *target = xasprintf("/v1/kv/%s&index=%llu", path, (unsigned long long)index);
	struct consul_call *c = consul_call_new(&store, METHOD_GET, bytes_text(target), bytes_text(""));

	free(target);
	return c;
}

static struct consul_call *begin_waiting(const char *path)
{
	struct consul_call *c = begin_get(path, revision());

	assert_int_equal(consul_call_run(c), 0);
	return c;
}

static void run_until_begun(struct consul_call *c)
{
	while (c->body.size == 0)
		assert_true(consul_call_step(c));
}

static void run_together(struct consul_call *const *all, size_t count)
{
	for (bool goes_on = true; goes_on;) {
		goes_on = false;
		for (size_t i = 0; i < count; i++)
			goes_on |= consul_call_step(all[i]);
	}
}

/* Frees the call. */
static void expect_list(struct consul_call *c, size_t count, uint64_t index)
{
	char *header = xasprintf("X-Consul-Index: %llu\r\n", (unsigned long long)index);
	json_t *list;

	assert_int_equal(consul_call_run(c), 200);
	assert_non_null(strstr(buf_text(&c->head), header));
	list = json_loads(buf_text(&c->body), 0, NULL);
	assert_int_equal(json_array_size(list), count);
	json_decref(list);
	free(header);
	consul_call_free(c);
}

static void a_large_list_is_streamed_with_its_index_and_revision(void **state)
{
	(void)state;
	put_pages(3);
	for (int is_full = 0; is_full <= 1; is_full++) {
		uint64_t index;
		struct consul_call *c;

		put("a/zz", 1);
		index = revision();
		put("b", 1);
		c = begin_get(is_full ? "a/?recurse&pretty" : "a/?recurse", 0);
		c->fake->is_full = is_full;
		run_until_begun(c);
		put("a/zzz", 1);
		assert_int_equal(consul_call_run(c), 200);
		assert_in_range(c->held_most, 1, 3 * MIB);
		assert_int_equal(c->value_reads, 3 + is_full);
		expect_list(c, 3 * PAGE_VALUES + 1, index);
		apply_step((struct kv_step){ .kind = STEP_DELETE, .key = bytes_text("a/zzz") });
	}
}

static void a_stream_outlasts_a_compaction_unless_its_rest_has_changed(void **state)
{
	static const struct kv_step changes[] = { { .kind = STEP_PUT, .key = { (const uint8_t *)"a/00", 4 } },
		{ .kind = STEP_PUT, .key = { (const uint8_t *)"a/15", 4 } },
		{ .kind = STEP_DELETE, .key = { (const uint8_t *)"a/15", 4 } } };

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		struct consul_call *c;
		uint64_t index;

		put_pages(2);
		index = revision();
		run_until_begun(c = begin_get("a/?recurse", 0));
		apply_step(changes[i]);
		compact();
		if (i == 0) {
			expect_list(c, 2 * PAGE_VALUES, index);
			continue;
		}
		assert_int_equal(consul_call_run(c), CONSUL_CALL_BROKEN);
		consul_call_free(c);
	}
}

/* Returns how many pages they have read with values. */
static size_t wake_crowd(const char *path, size_t keys)
{
	struct consul_call *crowd[CROWD];
	size_t reads = 0;

	for (size_t i = 0; i < CROWD; i++)
		crowd[i] = begin_waiting(path);
	put("a/00", VALUE_BYTES);
	/* The event does not bring each query a copy of the value. */
	assert_true(consul_call_step(crowd[0]));
	assert_in_range(crowd[0]->result.size, 1, VALUE_BYTES / 100);
	run_together(crowd, CROWD);
	for (size_t i = CROWD; i-- > 0;) {
		reads += crowd[i]->value_reads;
		assert_true(bytes_equal(buf_bytes(&crowd[i]->body), buf_bytes(&crowd[0]->body)));
		expect_list(crowd[i], keys, revision());
	}
	return reads;
}

static void queries_share_their_reads(void **state)
{
	(void)state;
	put_pages(2);
	assert_int_equal(wake_crowd("a/?recurse", 2 * PAGE_VALUES), 2);
	assert_int_equal(wake_crowd("a/00?x", 1), 1);
}

static void only_equal_queries_share(void **state)
{
	static const char *const paths[] = { "a?recurse", "a?recurse&pretty", "a?keys", "a?keys&separator=/",
		"a/?keys", "a?raw", "a?pretty", "a?x" };
	struct consul_call *all[countof(paths)];
	const size_t count = countof(all);
	struct operation op = { 0 };

	(void)state;
	for (size_t i = 0; i < count; i++)
		all[i] = begin_waiting(paths[i]);
	operation_begin_steps(&op);
	kv_put_step(&op.txn, bytes_text("a"), bytes_text("1"), bytes_text(""));
	kv_put_step(&op.txn, bytes_text("a/b"), bytes_text("2"), bytes_text(""));
	operation_end(&op);
	apply_txn(&op);
	run_together(all, count);
	for (size_t i = 0; i < count; i++) {
		struct consul_call *alone = begin_get(paths[i], 0);

		assert_int_equal(consul_call_run(alone), all[i]->status);
		assert_string_equal(buf_text(&all[i]->body), buf_text(&alone->body));
		assert_int_equal(all[i]->head.size, alone->head.size);
		consul_call_free(alone);
		consul_call_free(all[i]);
	}
}

static void queries_share_only_what_each_may_read(void **state)
{
	static const struct {
		const char *name, *grant;
		size_t keys, reads;
	} clients[] = { { "admin", NULL, 3, 1 }, { "whole", "a", 3, 0 }, { "part", "a/", 2, 1 },
		{ "part", "a/", 2, 0 }, { "other", "a/1", 1, 1 } };
	struct consul_call *all[CROWD];

	(void)state;
	put("a/2", 1);
	put("ab", 1);
	for (size_t i = 0; i < CROWD; i++) {
		become(clients[i].name, clients[i].grant);
		all[i] = begin_waiting("a?recurse");
	}
	put("a/1", 1);
	run_together(all, CROWD);
	for (size_t i = 0; i < CROWD; i++) {
		assert_int_equal(all[i]->value_reads, clients[i].reads);
		assert_int_equal(
		    strstr(buf_text(&all[i]->head), "Filtered-By-ACLs") != NULL, clients[i].keys < 3);
		expect_list(all[i], clients[i].keys, revision());
	}
}

static void no_page_outlives_the_grant_that_it_was_read_with(void **state)
{
	struct consul_call *slow, *narrowed, *admin;

	(void)state;
	become("admin", NULL);
	put_pages(1);
	become("part", "a/");
	run_until_begun(slow = begin_get("a?recurse", 1));
	become("part", "a/07");
	expect_list(begin_get("a?recurse", 1), 1, revision());
	consul_call_free(slow);

	/* Nor does a reader that has just lost its grant give the others a shortened page. */
	become("whole", "a");
	narrowed = begin_waiting("a?recurse");
	become("admin", NULL);
	admin = begin_waiting("a?recurse");
	put("a/07", 1);
	assert_true(consul_call_step(narrowed) && consul_call_step(admin));
	become("whole", "a/07");
	expect_list(narrowed, 1, revision());
	expect_list(admin, PAGE_VALUES, revision());
}

static void a_later_query_gets_no_earlier_page(void **state)
{
	struct consul_call *slow, *late;

	(void)state;
	put_pages(1);
	slow = begin_waiting("a/?recurse");
	put("a/x", 1);
	run_until_begun(slow);
	put("a/y", 1);
	late = begin_get("a/?recurse", 1);
	expect_list(late, PAGE_VALUES + 2, revision());
	expect_list(slow, PAGE_VALUES + 1, revision() - 1);
}

static void no_query_depends_on_the_one_that_reads(void **state)
{
	struct consul_call *leaves, *fails, *hangs, *stays;
	struct consul_call **all[] = { &leaves, &fails, &hangs, &stays };

	(void)state;
	for (size_t i = 0; i < 4; i++)
		*all[i] = begin_waiting("a?keys");
	put("a", 1);
	for (size_t i = 0; i < 4; i++)
		assert_true(consul_call_step(*all[i]));
	assert_false(consul_call_step(fails));
	consul_call_free(leaves);
	assert_true(consul_call_step(fails));
	consul_call_fail(fails, ERR_LIMITED, "");
	assert_int_equal(fails->status, 429);
	consul_call_free(fails);
	assert_true(consul_call_step(hangs));
	assert_false(consul_call_step(stays));
	consul_call_wait(stays, 1000);
	expect_list(stays, 1, revision());
	expect_list(hangs, 1, revision());
}

static void a_query_without_room_for_its_watch_polls(void **state)
{
	struct consul_call *c;

	(void)state;
	put("a/x", 1);
	c = begin_get("a/?keys", revision());
	assert_true(consul_call_step(c));
	assert_int_equal(consul_call_flight(c)->kind, REQUEST_WATCH);
	c->fake->refuses = true;
	consul_call_fail(c, ERR_BUSY, "");
	c->fake->refuses = false;
	assert_int_equal(consul_call_run(c), 0);
	put("a/y", 1);
	consul_call_wait(c, 1000);
	expect_list(c, 2, revision());
}

static void a_hurried_query_returns_unchanged_after_a_second(void **state)
{
	struct consul_call *hurried, *displaced;

	(void)state;
	put("a/x", 1);
	hurried = begin_waiting("a/?keys");
	displaced = begin_waiting("a/?keys");
	hurried->fake->call.hurried = displaced->fake->call.hurried = displaced->fake->call.displaced = true;
	consul_call_wait(displaced, 0);
	expect_list(displaced, 1, revision());
	consul_call_wait(hurried, 0);
	consul_call_wait(hurried, 999);
	assert_int_equal(consul_call_run(hurried), 0);
	consul_call_wait(hurried, 1);
	expect_list(hurried, 1, revision());
}

static void one_reader_is_charged_for_a_page(void **state)
{
	struct consul_call *first, *second;

	(void)state;
	put_pages(1);
	first = begin_waiting("a/?recurse");
	second = begin_waiting("a/?recurse");
	put("a/x", 1);
	run_until_begun(first);
	run_until_begun(second);
	assert_true(first->fake->call.held > 2 * MIB && second->fake->call.held == 0);
	consul_call_free(first);
	assert_int_equal(second->fake->wakes, 1);
	consul_call_wait(second, 0);
	assert_true(second->fake->call.held > 2 * MIB);
	consul_call_free(second);
}

static void a_query_whose_revision_is_lost_reads_the_present(void **state)
{
	struct consul_call *list = begin_waiting("a?recurse"), *key = begin_waiting("a?x");

	(void)state;
	put("a", 1);
	assert_true(consul_call_step(list) && consul_call_step(key));
	put("a", 2);
	compact();
	expect_list(list, 1, revision());
	expect_list(key, 1, revision());
}

static void a_large_tree_is_streamed(void **state)
{
	static const char txn[] =
	    "[{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"a/\"}},{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"b\"}},"
	    "{\"KV\":{\"Verb\":\"get\",\"Key\":\"a/00\"}}]";

	(void)state;
	put("b", 1);
	for (unsigned pages = 1; pages <= 3; pages += 2) {
		struct consul_call *c;
		json_t *body;

		put_pages(pages);
		c = consul_call_new(&store, METHOD_PUT, bytes_text("/v1/txn?pretty"), bytes_text(txn));
		run_until_begun(c);
		assert_int_equal(c->status, 0);
		put("a/late", 1);
		assert_int_equal(consul_call_run(c), 200);
		assert_in_range(c->held_most, 1, 4 * MIB);
		body = json_loads(buf_text(&c->body), 0, NULL);
		assert_int_equal(json_array_size(json_object_get(body, "Results")), pages * PAGE_VALUES + 2);
		json_decref(body);
		consul_call_free(c);
		apply_step((struct kv_step){ .kind = STEP_DELETE, .key = bytes_text("a/late") });
	}
}

static void a_list_of_sessions_is_streamed(void **state)
{
	struct consul_call *c;

	(void)state;
	for (int i = 0; i <= KV_PAGE_KEYS_MAX; i++) {
		c = consul_call_new(&store, METHOD_PUT, bytes_text("/v1/session/create"), bytes_text(""));
		assert_int_equal(consul_call_run(c), 200);
		consul_call_free(c);
	}
	c = consul_call_new(&store, METHOD_GET, bytes_text("/v1/session/list?pretty"), bytes_text(""));
	c->fake->is_full = true;
	run_until_begun(c);
	assert_true(c->status == 0 && c->fake->call.held == 0);
	expect_list(c, KV_PAGE_KEYS_MAX + 1, kv_meta(store.kv)->sessions_index);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_large_list_is_streamed_with_its_index_and_revision),
		TEST(a_stream_outlasts_a_compaction_unless_its_rest_has_changed),
		TEST(queries_share_their_reads),
		TEST(only_equal_queries_share),
		TEST(queries_share_only_what_each_may_read),
		TEST(no_page_outlives_the_grant_that_it_was_read_with),
		TEST(a_later_query_gets_no_earlier_page),
		TEST(no_query_depends_on_the_one_that_reads),
		TEST(a_query_without_room_for_its_watch_polls),
		TEST(a_hurried_query_returns_unchanged_after_a_second),
		TEST(one_reader_is_charged_for_a_page),
		TEST(a_query_whose_revision_is_lost_reads_the_present),
		TEST(a_large_tree_is_streamed),
		TEST(a_list_of_sessions_is_streamed),
	};

	return cmocka_run_group_tests_name("consul_stream", tests, NULL, NULL);
}
