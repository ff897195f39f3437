#include "ctl/client/query.h"

#include <inttypes.h>
#include <string.h>

#include "common/random.h"
#include "ctl/io/output.h"

/* The cluster remembers an idempotency key for ten minutes. */
#define KEYED_MS_MOST (5 * 60 * 1000)
#define KEY_HEADER "Idempotency-Key"

struct query query_new(const char *method, const char *path)
{
	struct query q = { .method = method, .timeout = option_span(OPT_TIMEOUT) };

	q.repeat = strcmp(method, "GET") == 0 ? REPEAT_FREELY : REPEAT_NEVER;
	buf_append_text(&q.target, path);
	return q;
}

void query_set_key(struct query *q, uint64_t high, uint64_t low)
{
	char key[33];

	snprintf(key, sizeof(key), "%016" PRIx64 "%016" PRIx64, high, low);
	query_header(q, KEY_HEADER, key);
	q->repeat = REPEAT_WITH_KEY;
	if (span_to_ms(q->timeout) > KEYED_MS_MOST)
		q->timeout = span_ms(KEYED_MS_MOST);
}

struct query query_new_keyed(const char *method, const char *path)
{
	struct query q = query_new(method, path);

	if (!option_given(OPT_ONCE))
		query_set_key(&q, random_secret(), random_secret());
	return q;
}

struct query query_new_idempotent(const char *method, const char *path)
{
	struct query q = query_new(method, path);

	if (!option_given(OPT_ONCE))
		q.repeat = REPEAT_IDEMPOTENT;
	return q;
}

void query_drop_key(struct query *q)
{
	struct buf others = { 0 };

	for (size_t at = 0, size; at < q->headers.size; at += size) {
		const char *header = (const char *)q->headers.data + at;

		size = strlen(header) + 1;
		if (strncmp(header, KEY_HEADER ":", strlen(KEY_HEADER ":")) != 0)
			buf_append(&others, bytes_of(header, size));
	}
	buf_free(&q->headers);
	q->headers = others;
	q->repeat = REPEAT_NEVER;
}

void query_free(struct query *q)
{
	buf_free(&q->target);
	buf_free(&q->body);
	buf_free(&q->headers);
}

void query_parameter(struct query *q, const char *name, struct bytes value)
{
	buf_printf(&q->target, "%c%s=", strchr(buf_text(&q->target), '?') != NULL ? '&' : '?', name);
	percent_encode(&q->target, value);
}

void query_number(struct query *q, const char *name, long long value)
{
	query_parameter(q, name, bytes_text(""));
	buf_printf(&q->target, "%lld", value);
}

void query_option(struct query *q, enum option_id id)
{
	if (option_given(id))
		query_parameter(q, option_rows[id].name, bytes_text(option_text(id)));
}

void query_header(struct query *q, const char *name, const char *value)
{
	if (strpbrk(value, "\r\n") != NULL)
		quit(EXIT_USAGE, "the %s must not contain a line break", name);
	buf_printf(&q->headers, "%s: %s", name, value);
	buf_extend(&q->headers, 1);
}

void query_fence(struct query *q)
{
	if (!option_given(OPT_FENCE))
		return;
	if (*option_text(OPT_FENCE) == '\0')
		quit(EXIT_USAGE, "--fence is empty; it must be LOCK=TOKEN");
	query_header(q, "Holdfast-Fence", option_text(OPT_FENCE));
}

void query_json(struct query *q, json_t *body)
{
	if (body == NULL)
		quit(EXIT_USAGE, "an argument is not valid UTF-8");
	doc_put(body, &q->body);
	json_decref(body);
}
