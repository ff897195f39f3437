#include <assert.h>
#include <jansson.h>

#include "tests/common/mem_table.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/api/dialect.h"
#include "worker/kv/history/window.h"

/* The JSON of POST /v1/txn, run on a small state that has a past. An accepted transaction passes the consensus worker's
 * check, and its answer has a fitting result for each step of the branch that was taken. A refusal has a reason. */
static const struct dialect *const dialects[] = { &native, NULL };
static const struct limits limits = { KV_KEY_BYTES_MAX, KV_VALUE_BYTES_MAX, 4 * 1024 * 1024, 1536 << 10,
	128 };
static const char *const past[] = {
	"{\"then\":[{\"put\":{\"key\":\"a\",\"value\":\"1\"}},{\"put\":{\"key\":\"b\",\"value\":\"\"}}]}",
	"{\"then\":[{\"put\":{\"key\":\"a\",\"value\":\"2\",\"content_type\":\"a/b\"}}]}",
	"{\"then\":[{\"put\":{\"key64\":\"/w==\",\"value64\":\"/g==\"}}]}",
	"{\"then\":[{\"delete\":{\"key\":\"b\"}}]}",
};

static void check_results(json_t *txn, json_t *answer)
{
	static const char *const marks[][2] = { { "put", "created" }, { "delete", "deleted" },
		{ "get", "found" }, { "list", "keys" }, { "txn", "succeeded" } };
	json_t *steps =
	    json_object_get(txn, json_is_true(json_object_get(answer, "succeeded")) ? "then" : "else");
	json_t *results = json_object_get(answer, "results");

	assert(json_is_array(results) && json_array_size(results) == json_array_size(steps));
	for (size_t i = 0; i < json_array_size(steps); i++) {
		json_t *step = json_array_get(steps, i), *result = json_array_get(results, i);
		json_t *inside = json_object_iter_value(json_object_iter(step));

		for (size_t m = 0; m < countof(marks); m++)
			assert(!json_object_get(step, marks[m][0]) == !json_object_get(result, marks[m][1]));
		assert(!json_is_true(json_object_get(inside, "count")) == !json_object_get(result, "count"));
		assert(!json_is_true(json_object_get(inside, "previous")) ==
		       !json_object_get(result, "previous"));
		if (json_object_get(step, "txn") != NULL)
			check_results(inside, result);
	}
}

static json_t *load(struct bytes text)
{
	return json_loadb((const char *)text.data, text.size,
	    JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
}

static void check_response(struct bytes body, const struct response *out)
{
	json_t *txn = load(body), *answer = load(out->body);

	assert(answer != NULL && out->status < 500);
	if (out->status == 200)
		check_results(txn, answer);
	json_decref(txn);
	json_decref(answer);
}

static void run(struct kv *kv, struct kv_changes *changes, const struct operation *op, struct buf *result)
{
	uint64_t index = kv_meta(kv)->applied_index + 1;
	struct bytes txn = buf_bytes(&op->txn);
	struct buf command = { 0 };

	assert(kv_txn_check(txn, op->kind == REQUEST_WRITE, FEATURE_LEVEL_MOST) == ERR_OK);
	if (op->kind == REQUEST_READ) {
		assert(kv_read(kv, CALLER_NODE, txn, result) == ERR_OK);
		return;
	}
	assert(kv_txn_check(txn, false, FEATURE_LEVEL_MOST) != ERR_OK);
	kv_command_put(&command, &(struct kv_command){ .txn = txn });
	assert(kv_apply_command(kv, index, 0, buf_bytes(&command), changes, result) == ERR_OK);
	assert(kv_write_changes(kv, 1, index, 0, changes) == ERR_OK && kv_commit(kv) == ERR_OK);
	buf_free(&command);
}

/* A result may come from another node. A damaged one gives any status, but the body is still JSON. */
static void render_damaged(
    const struct match *m, const struct operation *op, struct buf *result, uint64_t seed)
{
	struct response out = { 0 };
	json_t *answer;

	result->data[seed / 8 % result->size] ^= (uint8_t)(1u << seed % 8);
	dialect_render(
	    m, op->kind, &op->note, &(struct ipc_answer){ .result = buf_bytes(result) }, NULL, &out);
	answer = load(out.body);
	assert(answer != NULL);
	json_decref(answer);
	response_free(&out);
}

static enum err post(struct kv *kv, struct kv_changes *changes, struct bytes body)
{
	struct request q = { .method = METHOD_POST, .path = bytes_text("/v1/txn"), .body = body };
	struct match m = route_find(dialects, DIALECTS_ALL, q.method, q.path);
	struct operation op = { .limits = &limits };
	struct response out = { 0 };
	struct buf result = { 0 };
	enum err e = dialect_parse(&m, &q, &op);

	if (e == ERR_OK) {
		run(kv, changes, &op, &result);
		dialect_render(
		    &m, op.kind, &op.note, &(struct ipc_answer){ .result = buf_bytes(&result) }, NULL, &out);
	} else {
		assert(op.why.size > 0);
		dialect_refuse(&m, &op.note, e, APPLIED_NO, buf_bytes(&op.why), 1, &out);
	}
	check_response(body, &out);
	if (e == ERR_OK)
		render_damaged(&m, &op, &result, fuzz_seed(body));
	buf_free(&result);
	response_free(&out);
	operation_free(&op);
	return e;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct table *table = mem_table_new();
	struct kv_changes *changes = kv_changes_new();
	struct kv *kv;

	assert(kv_open(&kv, table) == ERR_OK);
	window_set_limit(kv_window(kv), 1024 * 1024);
	assert(kv_apply_members(kv, 1, bytes_text("members"), FEATURE_LEVEL_MOST, changes) == ERR_OK);
	assert(kv_write_changes(kv, 1, 1, 0, changes) == ERR_OK);
	for (size_t i = 0; i < countof(past); i++)
		assert(post(kv, changes, bytes_text(past[i])) == ERR_OK);
	post(kv, changes, bytes_of(data, size));
	kv_close(kv);
	kv_changes_free(changes);
	mem_table_free(table);
	return 0;
}
