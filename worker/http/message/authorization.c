#include "worker/http/message/authorization.h"

#include <string.h>

#include "common/text/base64.h"
#include "common/text/text.h"
#include "common/text/url.h"
#include "common/wire.h"

/* Returns the bytes after the first `mark`; empty if there is none. */
static struct bytes behind_mark(struct bytes text, uint8_t mark)
{
	bytes_cut(&text, mark);
	return text;
}

/* "e" begins the base64 of "{". */
bool authorization_looks_like_jwt(struct bytes token)
{
	return token.size > 0 && token.data[0] == 'e' && bytes_has(token, '.');
}

static void wipe_jwts(struct buf *jwts)
{
	buf_wipe(jwts);
	buf_free(jwts);
}

/* Growing the buffer would leave copies. */
static void keep_jwt(struct authorization *a, struct bytes token, const uint8_t digest[DIGEST_BYTES])
{
	struct buf all = { 0 };

	buf_reserve_exactly(&all, a->jwts.size + DIGEST_BYTES + sizeof(uint32_t) + token.size);
	buf_append(&all, buf_bytes(&a->jwts));
	buf_append(&all, bytes_of(digest, DIGEST_BYTES));
	wire_put_bytes(&all, token);
	wipe_jwts(&a->jwts);
	a->jwts = all;
}

struct bytes authorization_jwt(const struct authorization *a)
{
	for (struct reader r = reader_of(buf_bytes(&a->jwts)); r.left > 0;) {
		const struct bytes digest = wire_get_raw(&r, DIGEST_BYTES), token = wire_get_bytes(&r);

		if (bytes_equal(digest, bytes_of(a->digest, DIGEST_BYTES)))
			return token;
	}
	return (struct bytes){ 0 };
}

void authorization_wipe(struct authorization *a)
{
	wipe_jwts(&a->jwts);
	explicit_bzero(a, sizeof(*a));
}

static void digest_token(struct authorization *a, struct bytes token, uint8_t digest[DIGEST_BYTES])
{
	if (authorization_looks_like_jwt(token)) {
		digest_recall(token, digest);
		keep_jwt(a, token, digest);
	} else {
		digest_compute(token, digest);
	}
}

static void hash_token(struct authorization *a, struct bytes token, uint8_t digest[DIGEST_BYTES])
{
	const struct bytes prefix = bytes_text(LOGIN_PREFIX);

	digest_token(a, token, digest);
	if (token.size > prefix.size + sizeof(a->payload) && bytes_begins(token, prefix))
		memcpy(a->payload, token.data + prefix.size, sizeof(a->payload));
}

struct authorization authorization_of_token(struct bytes token)
{
	struct authorization a = { .given = true };

	digest_token(&a, token, a.digest);
	return a;
}

/* RFC 7617 §2. The user's name is ignored. */
static void hash_password(struct authorization *a, struct bytes encoded, uint8_t digest[DIGEST_BYTES])
{
	struct buf pair = { 0 };
	struct bytes password;

	buf_reserve(&pair, encoded.size); /* growing would leave copies */
	if (text_base64_decode(encoded, &pair) && (password = behind_mark(buf_bytes(&pair), ':')).size > 0)
		hash_token(a, password, digest);
	explicit_bzero(pair.data, pair.cap);
	buf_free(&pair);
}

static void hash_authorization(struct authorization *a, struct bytes value, uint8_t digest[DIGEST_BYTES])
{
	struct bytes rest = behind_mark(value, ' '), scheme = bytes_of(value.data, value.size - rest.size);

	if (text_is(scheme, "bearer "))
		hash_token(a, text_trim(rest), digest);
	else if (text_is(scheme, "basic "))
		hash_password(a, text_trim(rest), digest);
}

static void overwrite_value(const struct header *h)
{
	if (h->value.size > 0)
		memset((void *)(uintptr_t)h->value.data, '*', h->value.size);
}

static void take_consul_token(struct authorization *a, const struct header *h)
{
	if (!a->has_alias && h->value.size > 0)
		hash_token(a, h->value, a->alias_digest);
	a->has_alias |= h->value.size > 0;
	overwrite_value(h);
}

struct authorization authorization_take(struct request *q)
{
	struct authorization a = { 0 };

	if (!request_may_have(q, "authorization") && !request_may_have(q, "x-consul-token"))
		return a;
	for (const struct header *h = q->headers; h < q->headers + q->header_count; h++) {
		if (text_is(h->name, "x-consul-token"))
			take_consul_token(&a, h);
		if (!text_is(h->name, "authorization"))
			continue;
		if (a.given)
			memset(a.digest, 0, sizeof(a.digest));
		else
			hash_authorization(&a, h->value, a.digest);
		a.is_bare = !a.given && behind_mark(h->value, ' ').size == 0;
		if (a.is_bare)
			hash_token(&a, h->value, a.bare_digest);
		a.given = true;
		overwrite_value(h);
	}
	return a;
}

void authorization_admit_bare(struct authorization *a)
{
	if (a->is_bare)
		memcpy(a->digest, a->bare_digest, sizeof(a->digest));
}

void authorization_admit_aliases(struct authorization *a, struct bytes query)
{
	struct buf token = { 0 };

	if (a->has_alias) {
		a->given = true;
		memcpy(a->digest, a->alias_digest, sizeof(a->digest));
	}
	for (struct bytes name, value; text_query_next(&query, &name, &value);) {
		if (!bytes_equal(name, bytes_text("token")) || value.size == 0)
			continue;
		a->given = true;
		memset(a->digest, 0, sizeof(a->digest));
		buf_reserve(&token, value.size); /* growing would leave copies */
		if (text_percent_decode(value, true, &token))
			hash_token(a, buf_bytes(&token), a->digest);
		explicit_bzero(token.data, token.cap);
		buf_free(&token);
		return;
	}
}

struct authorization authorization_take_grpc(struct request *q)
{
	struct authorization a = { 0 };

	for (const struct header *h = q->headers; h < q->headers + q->header_count; h++) {
		uint8_t digest[DIGEST_BYTES] = { 0 };

		if (!text_is(h->name, "authorization") && !text_is(h->name, "token"))
			continue;
		if (behind_mark(h->value, ' ').size > 0)
			hash_authorization(&a, h->value, digest);
		else
			hash_token(&a, h->value, digest);
		if (a.given && memcmp(a.digest, digest, sizeof(digest)) != 0)
			memset(digest, 0, sizeof(digest));
		memcpy(a.digest, digest, sizeof(digest));
		a.given = true;
		overwrite_value(h);
	}
	return a;
}
