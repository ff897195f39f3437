#include "worker/api/consul/reply.h"

#include <stdio.h>

#include "common/text/text.h"
#include "worker/api/consul/json.h"
#include "worker/api/denial.h"

/* Enough for any error text, also one that quotes a part of the request. */
#define SENTENCE_BYTES_MAX 2048

enum err consul_refuse(struct operation *op, int status, const char *format, ...)
{
	char text[SENTENCE_BYTES_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	buf_clear(&op->why);
	buf_append_text(&op->why, text);
	op->note.refusal_status = (uint16_t)status;
	return status == 413 ? ERR_TOO_LARGE : ERR_BAD_REQUEST;
}

enum err consul_check_size(struct operation *op, size_t size, const char *option)
{
	if (size <= op->write_bytes)
		return ERR_OK;
	return consul_refuse(op, 413,
	    "Request body(%zu bytes) too large, max size: %zu bytes. See "
	    "https://www.consul.io/docs/agent/options.html#%s.",
	    size, op->write_bytes, option);
}

static void finish_plain_reply(struct response *out, int status)
{
	out->status = status;
	if (out->own.size > 0)
		response_header(out, "Content-Type", "text/plain; charset=utf-8");
	response_own_body(out);
}

void consul_fail(struct response *out, int status, const char *format, ...)
{
	char text[SENTENCE_BYTES_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	response_clear(out);
	buf_append_text(&out->own, text);
	finish_plain_reply(out, status);
}

static bool break_begun_call(struct call *c)
{
	if (c->begun) {
		c->status = 500;
		c->state = CALL_BROKEN;
	}
	return c->begun;
}

void consul_fail_call(struct call *c, int status, const char *text)
{
	if (break_begun_call(c))
		return;
	consul_fail(c->env->response, status, "%s", text);
	c->state = CALL_ANSWERED;
}

void consul_render_call(struct call *c, const struct call_answer *given)
{
	if (!break_begun_call(c))
		call_render(c, given);
}

static void add_allowed_methods(unsigned methods, struct response *out)
{
	buf_append_text(&out->head, "Allow: OPTIONS");
	for (unsigned m = METHOD_GET; m < METHOD_OTHER; m++)
		if ((methods & 1U << m) != 0)
			buf_printf(&out->head, ",%s", method_name((enum method)m));
	buf_append_text(&out->head, "\r\n");
}

static void render_refusal(const struct answer *a, struct response *out)
{
	const struct note *n = a->note;

	if (n->refusal_status == 301)
		response_header_bytes(out, "Location", blob_bytes(n->target));
	if (n->allowed_methods != 0)
		add_allowed_methods(n->allowed_methods, out);
	buf_append(&out->own, a->text);
	finish_plain_reply(out, n->refusal_status);
}

/* Consul has one status for all troubles of the cluster, and its clients try again only after that one. */
static int status_of_error(enum err e)
{
	int status = err_http(e);

	return status < 500 && status != 404 && status != 409 && status != 410 && status != 412 ? status
												: 500;
}

void consul_error(const struct answer *a, struct response *out)
{
	if (a->note->refusal_status != 0) {
		render_refusal(a, out);
		return;
	}
	if (a->token_too_long) {
		consul_fail(out, 403, "ACL not found: %s", DENIAL_LONG_JWT);
		return;
	}
	if (denial_is(a->error)) {
		consul_fail(out, 403, "%s",
		    a->error == ERR_UNAUTHENTICATED && a->needs.size == 0 ? "ACL not found"
									  : "Permission denied");
		return;
	}
	if (a->error == ERR_NO_LEADER) {
		consul_fail(out, 500, "No cluster leader");
		return;
	}
	/* Terraform splits its state when it finds these words. */
	if (a->error == ERR_TOO_LARGE)
		buf_append_text(&out->own, "Request too large: ");
	buf_append(&out->own, a->text.size > 0 ? a->text : bytes_text(err_text(a->error)));
	finish_plain_reply(out, a->error == ERR_UNVOUCHED ? 503 : status_of_error(a->error));
}

void consul_reply(const struct note *note, int status, struct response *out)
{
	if (note->pretty) {
		struct buf compact = out->own;
		unsigned depth = 0;

		out->own = (struct buf){ 0 };
		consul_put_indented(&out->own, buf_bytes(&compact), &depth);
		buf_append_text(&out->own, "\n");
		buf_free(&compact);
	}
	out->status = status;
	response_header(out, "Content-Type", "application/json");
	response_own_body(out);
}

void consul_reply_bool(const struct note *note, bool value, struct response *out)
{
	buf_append_text(&out->own, value ? "true" : "false");
	consul_reply(note, 200, out);
}

const char *consul_type_of_raw(struct bytes value)
{
	return text_is_plain(value) ? "text/plain; charset=utf-8" : "application/octet-stream";
}

void consul_read_headers(const struct answer *a, uint64_t index, struct response *out)
{
	bool stale = a->note->stale, heard = a->age_ms != UINT64_MAX;

	if (index != 0)
		response_header_number(out, "X-Consul-Index", index);
	response_header(
	    out, "X-Consul-Knownleader", stale && (!heard || a->note->leaderless) ? "false" : "true");
	response_header_number(out, "X-Consul-Lastcontact", stale && heard ? a->age_ms : 0);
}
