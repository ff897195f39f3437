#include "worker/http/message/trace.h"

#include <string.h>

static const char trace_form[] = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";

#define FORM_BYTES (sizeof(trace_form) - 1)
#define ID_AT 3
#define SPAN_AT 36

static bool has_trace_form(struct bytes v)
{
	if (v.size < FORM_BYTES || bytes_begins(v, bytes_text("ff")))
		return false;
	for (size_t i = 0; i < FORM_BYTES; i++)
		if (trace_form[i] == '-' ? v.data[i] != '-'
					 : memchr("0123456789abcdef", v.data[i], 16) == NULL)
			return false;
	/* Later versions may append fields. */
	return v.size == FORM_BYTES || (v.data[FORM_BYTES] == '-' && !bytes_begins(v, bytes_text("00")));
}

static bool is_zero_id(const char *id)
{
	return id[strspn(id, "0")] == '\0';
}

void trace_read(const struct request *q, struct trace *out)
{
	const struct bytes *v = request_header(q, "traceparent");

	if (v == NULL || !has_trace_form(*v))
		return;
	memcpy(out->id, v->data + ID_AT, sizeof(out->id) - 1);
	memcpy(out->span, v->data + SPAN_AT, sizeof(out->span) - 1);
	if (is_zero_id(out->id) || is_zero_id(out->span))
		*out = (struct trace){ 0 };
}
