#include "worker/api/native/answer.h"

#include <stdio.h>

#include "worker/api/json/json_body.h"
#include "worker/api/native/quota_error.h"

void native_headers(const struct answer *a, struct response *out)
{
	response_header_number(out, "Holdfast-Revision", a->revision);
	if (a->note->stale && a->age_ms != UINT64_MAX)
		response_header_number(out, "Holdfast-Age", a->age_ms);
	if (a->result.replayed != 0)
		response_header(out, "Holdfast-Replayed", "true");
}

void native_finish_json(const struct answer *a, int status, struct response *out)
{
	if (out->own.size > 0 && out->own.data[out->own.size - 1] != '\n')
		buf_append_text(&out->own, "\n");
	out->status = status;
	native_headers(a, out);
	buf_append_text(&out->head, "Content-Type: application/json\r\n");
	response_own_body(out);
}

void native_finish_document(json_t *document, const struct answer *a, int status, struct response *out)
{
	json_put(document, JSON_COMPACT, &out->own);
	native_finish_json(a, status, out);
}

bool native_first_step(const struct answer *a, struct kv_step_result *step)
{
	struct reader r = reader_of(a->result.steps);

	return kv_step_result_get(&r, step);
}

static const char *text_of_error(const struct answer *a, char *room, size_t size)
{
	if (a->text.size == 0)
		return err_text(a->error);
	snprintf(room, size, "%.*s", (int)a->text.size, (const char *)a->text.data);
	return room;
}

/* Returns the number of the step whose condition failed, or -1 if the request was no batch. native_parse_batch() has
 * put the step of each guard into note.list. */
static json_int_t failed_step(const struct answer *a)
{
	struct bytes list = blob_bytes(a->note->list);

	if (a->error != ERR_CONDITION || list.size / 4 <= a->result.failed_guard)
		return -1;
	return wire_load_u32(list.data + 4 * (size_t)a->result.failed_guard);
}

static void add_condition(json_t *document, const struct answer *a, struct response *out)
{
	json_int_t step = failed_step(a);

	json_object_set_new(document, "revision", json_integer((json_int_t)a->result.present));
	if (step >= 0)
		json_object_set_new(document, "step", json_integer(step));
	else if (a->result.present != 0)
		response_etag(out, a->result.present);
}

void native_error(const struct answer *a, struct response *out)
{
	char room[1024];
	json_t *document = json_object(), *text = json_string(text_of_error(a, room, sizeof(room)));

	/* The sentence may come from another node and not be UTF-8, which JSON can't hold. */
	json_object_set_new(document, "error", text != NULL ? text : json_string(err_text(a->error)));
	json_object_set_new(document, "code", json_string(err_name(a->error)));
	if (a->needs.size > 0)
		json_object_set_new(
		    document, "needs", json_stringn((const char *)a->needs.data, a->needs.size));
	if (a->token_expired)
		json_object_set_new(document, "expired", json_true());
	if (a->note->write) {
		const char *applied = a->applied == APPLIED_NO ? "no" : "unknown";

		json_object_set_new(document, "applied", json_string(applied));
		response_header(out, "Holdfast-Applied", applied);
	}
	if (a->error == ERR_CONDITION)
		add_condition(document, a, out);
	if (a->error == ERR_COMPACTED)
		json_object_set_new(document, "oldest", json_integer((json_int_t)a->result.present));
	if (a->error == ERR_FENCE || a->error == ERR_NOT_HOLDER)
		json_object_set_new(document, "token", json_integer((json_int_t)a->result.present));
	if (a->error == ERR_QUOTA)
		json_object_set_new(document, "quota", native_quota_refusal(a));
	if (a->error == ERR_FUTURE)
		json_object_set_new(document, "revision", json_integer((json_int_t)a->result.revision));
	if (err_http(a->error) == 503)
		response_header(out, "Retry-After", "1");
	native_finish_document(document, a, err_http(a->error), out);
}

void native_render_malformed(const struct answer *a, struct response *out)
{
	struct answer wrong = *a;

	wrong.error = ERR_INTERNAL;
	wrong.applied = APPLIED_UNKNOWN;
	response_clear(out);
	native_error(&wrong, out);
}
