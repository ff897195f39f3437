#include <string.h>

#include "common/text/text.h"
#include "common/text/url.h"
#include "worker/api/meaning.h"

static const struct {
	const char *name, *advice;
	unsigned harmless;
} headers[] = {
#define HEADER(NAME, name, harmless, advice) { name, advice, harmless },
#include "worker/api/header.def"
#undef HEADER
};

const char *header_name(size_t n)
{
	return n < HEADER_COUNT ? headers[n].name : NULL;
}

/* Such a value asks for what happens anyway. */
static bool says_nothing(size_t n, struct bytes value, enum method method)
{
	if (n == HEADER_NUMBER_CONTENT_ENCODING)
		return value.size == 0 || text_is(value, "identity");
	return headers[n].harmless == TRAIT_ANY_METHOD && text_is(value, method_name(method));
}

static bool is_our_own(struct bytes name)
{
	static const char prefix[] = "holdfast-";

	return name.size >= sizeof(prefix) - 1 && text_is(bytes_of(name.data, sizeof(prefix) - 1), prefix);
}

/* A write may have the headers of an earlier answer, which ask for nothing. Any other could be a misspelt fence, or a
 * condition of a later version. */
static enum err check_own_header(struct operation *op, struct bytes name)
{
	static const char *const known[] = { "holdfast-fence", "holdfast-cluster", "holdfast-revision",
		"holdfast-create-revision", "holdfast-version", "holdfast-age", "holdfast-applied",
		"holdfast-replayed", "holdfast-found", "holdfast-time", "holdfast-by", "holdfast-by-issuer" };

	for (size_t i = 0; i < countof(known); i++)
		if (text_is(name, known[i]))
			return ERR_OK;
	if (text_is(name, "holdfast-flags"))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "only answers have the header Holdfast-Flags; a put takes ?flags=");
	/* Answers have these too. But ignoring one would make an unfenced write or a permanent key. */
	if (text_is(name, "holdfast-token") || text_is(name, "holdfast-ttl") ||
	    text_is(name, "holdfast-lease"))
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "only answers have the header %.*s; a write takes Holdfast-Fence: NAME=TOKEN, ?ttl= or "
		    "?lease=",
		    (int)name.size, (const char *)name.data);
	return operation_refuse(op, ERR_BAD_REQUEST,
	    "the header %.*s is not known to this version, so it cannot be honoured; leave it out",
	    (int)(name.size < NAME_SHOWN_MAX ? name.size : NAME_SHOWN_MAX), (const char *)name.data);
}

/* Returns the field_name_bit() of all rows. The compiler makes a constant of it. */
static uint64_t bits_of_rows(void)
{
	return 0
#define HEADER(NAME, name, harmless, advice) | field_name_bit(bytes_text(name))
#include "worker/api/header.def"
#undef HEADER
	    ;
}

static enum err check_header(
    struct operation *op, const struct header *h, enum method method, unsigned takes, unsigned traits)
{
	const bool may_have_row = (field_name_bit(h->name) & bits_of_rows()) != 0;

	for (size_t n = 0; may_have_row && n < HEADER_COUNT; n++)
		if ((takes & 1u << n) == 0 && (traits & headers[n].harmless) == 0 &&
		    text_is(h->name, headers[n].name) && !says_nothing(n, h->value, method))
			return operation_refuse(op, ERR_BAD_REQUEST,
			    "this route does not accept the header %s: %s", headers[n].name,
			    headers[n].advice);
	return (traits & TRAIT_READS) == 0 && is_our_own(h->name) ? check_own_header(op, h->name) : ERR_OK;
}

static enum err parse_idempotency_key(struct operation *op, const struct request *q)
{
	const struct bytes *token = request_header(q, headers[HEADER_NUMBER_IDEMPOTENCY_KEY].name);

	if (token == NULL)
		return ERR_OK;
	if (request_header_count(q, headers[HEADER_NUMBER_IDEMPOTENCY_KEY].name) > 1)
		return operation_refuse(op, ERR_BAD_REQUEST, "a request may have only one Idempotency-Key");
	if (token->size == 0 || token->size > KV_TOKEN_BYTES_MAX)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "the Idempotency-Key has %zu bytes; it must have 1 to %d", token->size,
		    KV_TOKEN_BYTES_MAX);
	op->token = *token;
	return ERR_OK;
}

enum err meaning_take_headers(struct operation *op, const struct request *q, unsigned takes, unsigned traits)
{
	enum err e = ERR_OK;

	for (size_t i = 0; i < q->header_count && e == ERR_OK; i++)
		e = check_header(op, &q->headers[i], q->method, takes, traits);
	if (e == ERR_OK && (takes & HEADER_IDEMPOTENCY_KEY) != 0)
		e = parse_idempotency_key(op, q);
	return e;
}

/* The last '=' ends the name, which may contain others. */
static bool parse_fence(struct bytes text, struct buf *name, uint64_t *token)
{
	size_t at = text.size;

	while (at > 0 && text.data[at - 1] != '=')
		at--;
	return at > 0 && text_percent_decode(bytes_of(text.data, at - 1), false, name) &&
	       text_number(bytes_from(text, at), token) && *token > 0;
}

enum err meaning_add_fence(struct operation *op, const struct request *q)
{
	const char *header = headers[HEADER_NUMBER_FENCE].name;
	const struct bytes *text = request_header(q, header);
	struct kv_guard fence = { .kind = GUARD_FENCE };
	enum err e;

	if (text == NULL)
		return ERR_OK;
	buf_clear(&op->key);
	if (request_header_count(q, header) > 1 || !parse_fence(*text, &op->key, &fence.number))
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "%s must be one NAME=TOKEN: the percent-encoded name of a lock, and a decimal number, at "
		    "least 1",
		    header);
	fence.key = buf_bytes(&op->key);
	if ((e = operation_check_lock(op, fence.key, false)) == ERR_OK)
		operation_insert_guard(op, &fence);
	return e;
}
