#include "worker/api/native/answer.h"
#include "worker/api/native/native.h"
#include "worker/api/native/result.h"

/* GET /v1/usage adds up bytes and keys by folder, one page of keys at a time. */

enum err native_parse_usage(const struct request *q, struct bytes rest, struct operation *op)
{
	const struct parameters *given = &op->parameters;
	const bool has_separator = (given->seen & PARAMETER_SEPARATOR) != 0;
	const uint64_t limit = given->extent.limit;

	(void)q;
	(void)rest;
	if (has_separator && op->separator.size == 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "the separator is empty; give one such as /, or leave it out");
	op->kind = REQUEST_READ;
	operation_begin_steps(op);
	kv_step_put(&op->txn, &(struct kv_step){ .kind = STEP_USAGE,
				  .key = buf_bytes(&op->key),
				  .value = has_separator ? buf_bytes(&op->separator) : bytes_text("/"),
				  .after = buf_bytes(&op->after),
				  .limit = limit < KV_USAGE_KEYS_MAX ? (uint32_t)limit : KV_USAGE_KEYS_MAX,
				  .flags = KV_EXTENDED,
				  .number = (given->seen & PARAMETER_DEPTH) != 0 ? given->depth : 1 });
	if (op->note.shape.count)
		kv_step_put(&op->txn, &(struct kv_step){ .kind = STEP_COUNT, .key = buf_bytes(&op->key) });
	operation_end(op);
	return ERR_OK;
}

static void put_usage_sums(struct buf *to, const struct kv_usage *usage)
{
	native_put_number(to, ",\"keys\":", usage->keys);
	native_put_number(to, ",\"bytes\":", usage->bytes);
}

static bool put_largest_of_page(struct buf *to, struct reader *rest)
{
	const char *opening = "{";
	struct kv_usage key;

	buf_append_text(to, ",\"largest\":[");
	for (; rest->left > 0 && kv_usage_get(rest, &key); opening = ",{") {
		buf_append_text(to, opening);
		native_put_bytes(to, "key", key.name);
		native_put_number(to, ",\"bytes\":", key.bytes);
		buf_append_text(to, "}");
	}
	buf_append_text(to, "]");
	return reader_done(rest);
}

static bool put_usage_page(struct buf *to, const struct kv_step_result *page)
{
	struct reader r = reader_of(page->records);
	struct kv_usage usage;

	buf_append_text(to, "\"folders\":[");
	for (uint64_t i = 0; i < page->count; i++) {
		if (!kv_usage_get(&r, &usage))
			return false;
		buf_append_text(to, i == 0 ? "{" : ",{");
		native_put_bytes(to, "folder", usage.name);
		native_put_number(to, ",\"depth\":", usage.depth);
		put_usage_sums(to, &usage);
		buf_append_text(to, "}");
	}
	if (!kv_usage_get(&r, &usage))
		return false;
	native_end_page(to, page->more != 0, usage.name);
	put_usage_sums(to, &usage);
	if (page->partial)
		buf_append_text(to, ",\"partial\":true");
	return put_largest_of_page(to, &r);
}

void native_render_usage(const struct answer *a, struct response *out)
{
	struct reader results = reader_of(a->result.steps);
	struct kv_step_result step;
	bool good;

	native_begin_body(out, a->result.revision);
	good = kv_step_result_get(&results, &step) && step.kind == STEP_USAGE &&
	       put_usage_page(&out->own, &step);
	if (good && a->note->shape.count) {
		good = kv_step_result_get(&results, &step) && step.kind == STEP_COUNT;
		native_put_number(&out->own, ",\"count\":", step.count);
	}
	native_end_body(a, good, out);
}
