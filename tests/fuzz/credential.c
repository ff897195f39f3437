#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/base64.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/http/message/authorization.h"
#include "worker/http/message/head.h"
#include "worker/http/message/origin.h"
#include "common/text/text.h"

/*
 * The input is the head of a request, which must lose its token and stay well-formed. It is also a token, which Basic must carry.
 *
 * Only a listed origin is trusted.
 */

#define TRUSTED "https://a.example"

static void check_origin(const struct request *q)
{
	const struct bytes *origin = origin_trusted(q, TRUSTED);
	struct bytes name = origin_public_host(q);

	assert(origin == NULL || text_is(*origin, TRUSTED));
	assert(origin_is_foreign(q, TRUSTED) == (origin_is_foreign(q, "") && origin == NULL));
	assert(origin_has_host(TRUSTED, name) == text_is(name, "a.example"));
}

static void check_head(struct bytes head)
{
	struct framing framing;
	struct request q;
	struct authorization taken;
	const char *why;

	if (head_parse(head, &q, &framing, &why) != ERR_OK)
		return;
	check_origin(&q);
	taken = authorization_take(&q);
	assert(taken.given == (request_header(&q, "authorization") != NULL));
	authorization_wipe(&taken);
	assert(head_parse(head, &q, &framing, &why) == ERR_OK);
	for (const struct header *h = q.headers; h < q.headers + q.header_count; h++)
		for (size_t i = 0; text_is(h->name, "authorization") && i < h->value.size; i++)
			assert(h->value.data[i] == '*');
}

static void check_basic(struct bytes token)
{
	struct request q = { .header_count = 1 };
	struct buf pair = { 0 }, value = { 0 };
	uint8_t digest[DIGEST_BYTES];
	struct authorization taken;

	buf_append_text(&pair, "user:");
	buf_append(&pair, token);
	buf_append_text(&value, "Basic ");
	text_put_base64(&value, buf_bytes(&pair));
	q.headers[0] = (struct header){ bytes_text("Authorization"), buf_bytes(&value) };
	digest_compute(token, digest);
	taken = authorization_take(&q);
	assert(memcmp(taken.digest, digest, sizeof(digest)) == 0);
	assert(bytes_equal(authorization_jwt(&taken), token) == authorization_looks_like_jwt(token));
	authorization_wipe(&taken);
	buf_free(&pair);
	buf_free(&value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t head_size;

	if (size > 0)
		check_basic(bytes_of(data, size));
	if (head_find(&(struct head_search){ 0 }, bytes_of(data, size), &head_size) == HEAD_WHOLE) {
		void *copy = memcpy(xmalloc(head_size), data, head_size);

		check_head(bytes_of(copy, head_size));
		free(copy);
	}
	return 0;
}
