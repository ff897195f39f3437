#include "worker/api/json/json_body.h"
#include "worker/api/json/json_field.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/result.h"

enum err native_parse_compact(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_step step = { .kind = STEP_COMPACT, .flags = KV_REVISION };
	json_t *document = NULL;
	enum err e;

	(void)rest;
	if (q->body.size > 0 && (e = json_body(q->body, 0, op, &document)) != ERR_OK)
		return e;
	if (json_object_size(document) != 1 || json_object_get(document, "revision") == NULL)
		e = operation_refuse(op, ERR_BAD_REQUEST, "the body must be {\"revision\":N}");
	else
		e = field_positive(op, document, "revision", &step.revision);
	json_decref(document);
	if (e != ERR_OK)
		return e;
	operation_of_step(op, REQUEST_WRITE, &step);
	return ERR_OK;
}

void native_render_compact(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	bool good = native_first_step(a, &step);

	native_begin_body(out, a->result.revision);
	buf_printf(&out->own, "\"oldest\":%llu", (unsigned long long)step.oldest);
	native_end_body(a, good, out);
}
