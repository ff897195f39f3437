#include "worker/api/native/outline.h"

#include <string.h>

#include "worker/api/native/result.h"

/* The bytes of a note may not be aligned. */
static struct outline load_outline(const uint8_t *at)
{
	struct outline o;

	memcpy(&o, at, sizeof(o));
	return o;
}

static bool put_nested_result(struct buf *to, struct bytes outline, struct reader *results)
{
	struct kv_step_result step;
	struct kv_result nested;
	struct reader r;

	if (!kv_step_result_get(results, &step) || step.kind != STEP_TXN)
		return false;
	r = reader_of(step.records);
	return kv_result_get(&r, &nested) && outline_put_result(to, outline, &nested);
}

/* Takes the next step from a branch of the outline, and its result from `results`. */
static bool put_next_result(struct buf *to, struct reader *branch, struct reader *results)
{
	struct outline step = load_outline(branch->at);
	struct bytes whole = wire_get_raw(branch, (1u + step.then_size + step.else_size) * sizeof(step));

	if (step.kind == STEP_TXN)
		return put_nested_result(to, whole, results);
	if (step.shape.as_of != 0)
		buf_printf(to, "\"revision\":%llu,", (unsigned long long)step.shape.as_of);
	return native_put_result(to, step.kind, &step.shape, results);
}

bool outline_put_result(struct buf *to, struct bytes outline, const struct kv_result *result)
{
	struct reader rest = reader_of(outline), results = reader_of(result->steps);
	struct outline txn = load_outline(wire_get_raw(&rest, sizeof(txn)).data);
	struct reader then = reader_of(wire_get_raw(&rest, txn.then_size * sizeof(txn)));
	bool succeeded = result->error == ERR_OK && result->otherwise == 0;
	struct reader *branch = succeeded ? &then : &rest;

	buf_printf(to, "\"succeeded\":%s,\"results\":[", succeeded ? "true" : "false");
	for (size_t i = 0; branch->left > 0; i++) {
		buf_append_text(to, i == 0 ? "{" : ",{");
		if (!put_next_result(to, branch, &results))
			return false;
		buf_append_text(to, "}");
	}
	buf_append_text(to, "]");
	return reader_done(&results);
}
