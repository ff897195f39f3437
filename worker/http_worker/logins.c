#include "worker/http_worker/logins.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#define NUMBER_DIGITS 16
#define NUMBER_FORMAT "%016" PRIx64

/* The table keeps them in the order of their last uses. */
struct used_login {
	struct used_token {
		uint8_t digest[DIGEST_BYTES];
		char claim[LOGIN_CLAIM_DIGITS]; /* a request may bring the two in different headers */
	} token;
	struct instant at;
	UT_hash_handle hh;
};

void logins_issue(const struct logins *l, struct login_claim claim, char token[LOGIN_TOKEN_BYTES + 1])
{
	const size_t size = (size_t)snprintf(token, LOGIN_TOKEN_BYTES + 1,
	    LOGIN_PREFIX NUMBER_FORMAT NUMBER_FORMAT NUMBER_FORMAT, claim.principal, claim.stamp,
	    claim.issued_ms);
	uint8_t mac[DIGEST_BYTES];

	digest_sign(bytes_of(l->key, sizeof(l->key)), bytes_of(token, size), mac);
	snprintf(token + size, LOGIN_TOKEN_BYTES + 1 - size, NUMBER_FORMAT NUMBER_FORMAT, wire_load_u64(mac),
	    wire_load_u64(mac + 8));
}

static uint64_t claimed_number(const struct authorization *a, size_t position)
{
	char digits[NUMBER_DIGITS + 1] = { 0 };

	memcpy(digits, a->claim + position * NUMBER_DIGITS, NUMBER_DIGITS);
	return strtoull(digits, NULL, 16);
}

struct login_claim logins_claim_of(const struct authorization *a)
{
	return (struct login_claim){ claimed_number(a, 0), claimed_number(a, 1), claimed_number(a, 2) };
}

/* Only the digest of the token is left, so this makes the token again. */
static bool is_fresh_login(const struct logins *l, const struct authorization *a, uint64_t unix_ms)
{
	const struct login_claim claim = logins_claim_of(a);
	char token[LOGIN_TOKEN_BYTES + 1];
	uint8_t digest[DIGEST_BYTES];

	if (!l->has_key || unix_ms > claim.issued_ms + (uint64_t)span_to_ms(l->ttl))
		return false;
	logins_issue(l, claim, token);
	digest_compute(bytes_text(token), digest);
	explicit_bzero(token, sizeof(token));
	return digest_equal(digest, a->digest, sizeof(digest));
}

static void forget_idle_logins(struct logins *l, struct instant now)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a login that is freed has left the table */
	while (l->used != NULL && (HASH_COUNT(l->used) > LOGINS_USED_MAX ||
				      instant_passed(instant_add(l->used->at, l->ttl), now))) {
		struct used_login *oldest = l->used;

		HASH_DELETE(hh, l->used, oldest);
		free(oldest);
	}
}

void logins_check(struct logins *l, struct authorization *a, uint64_t unix_ms, struct instant now)
{
	struct used_token token;
	struct used_login *u;

	memcpy(token.digest, a->digest, sizeof(token.digest));
	memcpy(token.claim, a->claim, sizeof(token.claim));
	forget_idle_logins(l, now);
	HASH_FIND(hh, l->used, &token, sizeof(token), u);
	if (u != NULL)
		HASH_DELETE(hh, l->used, u);
	else if (is_fresh_login(l, a, unix_ms))
		u = xmalloc(sizeof(*u));
	else
		return;
	*u = (struct used_login){ .token = token, .at = now };
	HASH_ADD(hh, l->used, token, sizeof(token), u);
	a->logged_in = true;
}
