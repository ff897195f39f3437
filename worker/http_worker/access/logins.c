#include "worker/http_worker/access/logins.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NUMBER_DIGITS 16
#define NUMBER_FORMAT "%016" PRIx64

void logins_set_keys(struct logins *l, struct bytes keys)
{
	if (keys.size == 0 || keys.size > sizeof(l->keys))
		return;
	memcpy(l->keys, keys.data, keys.size);
	l->key_count = keys.size / sizeof(l->keys[0]);
	memset(l->checked, 0, sizeof(l->checked));
}

static void sign_payload(const uint8_t *key, struct login_payload payload, char token[LOGIN_TOKEN_BYTES + 1])
{
	const size_t size = (size_t)snprintf(token, LOGIN_TOKEN_BYTES + 1,
	    LOGIN_PREFIX NUMBER_FORMAT NUMBER_FORMAT NUMBER_FORMAT, payload.principal, payload.stamp,
	    payload.issued_ms);
	uint8_t mac[DIGEST_BYTES];

	digest_sign(bytes_of(key, IPC_LOGIN_KEY_BYTES), bytes_of(token, size), mac);
	snprintf(token + size, LOGIN_TOKEN_BYTES + 1 - size, NUMBER_FORMAT NUMBER_FORMAT, wire_load_u64(mac),
	    wire_load_u64(mac + 8));
}

void logins_issue(const struct logins *l, struct login_payload payload, char token[LOGIN_TOKEN_BYTES + 1])
{
	sign_payload(l->keys[0].secret, payload, token);
}

static uint64_t read_payload_number(const struct authorization *a, size_t position)
{
	char digits[NUMBER_DIGITS + 1] = { 0 };

	memcpy(digits, a->payload + position * NUMBER_DIGITS, NUMBER_DIGITS);
	return strtoull(digits, NULL, 16);
}

struct login_payload logins_payload_of(const struct authorization *a)
{
	return (struct login_payload){ read_payload_number(a, 0), read_payload_number(a, 1),
		read_payload_number(a, 2) };
}

/* Only the digest of the token is left, so this makes the token again. */
static bool is_signed_with(const uint8_t *key, const struct authorization *a)
{
	char token[LOGIN_TOKEN_BYTES + 1];
	uint8_t digest[DIGEST_BYTES];

	sign_payload(key, logins_payload_of(a), token);
	digest_compute(bytes_text(token), digest);
	explicit_bzero(token, sizeof(token));
	return digest_equal(digest, a->digest, sizeof(digest));
}

/* Returns NULL if no key has signed the token. */
static const struct ipc_login_key *find_signing_key(struct logins *l, const struct authorization *a)
{
	struct checked_token *c = &l->checked[wire_load_u64(a->digest) % countof(l->checked)];

	if (memcmp(c->digest, a->digest, sizeof(c->digest)) == 0 &&
	    memcmp(c->payload, a->payload, sizeof(c->payload)) == 0)
		return c->key;
	for (const struct ipc_login_key *key = l->keys; key < l->keys + l->key_count; key++) {
		if (!is_signed_with(key->secret, a))
			continue;
		memcpy(c->digest, a->digest, sizeof(c->digest));
		memcpy(c->payload, a->payload, sizeof(c->payload));
		c->key = key;
		return key;
	}
	return NULL;
}

static bool is_issued_within(const struct authorization *a, struct span age, uint64_t unix_ms)
{
	return unix_ms <= logins_payload_of(a).issued_ms + (uint64_t)span_to_ms(age);
}

enum login_state logins_check(struct logins *l, struct authorization *a, uint64_t unix_ms, struct instant now)
{
	const struct ipc_login_key *key = find_signing_key(l, a);
	const uint64_t name = wire_load_u64(a->digest);
	struct recent last;

	if (key == NULL)
		return LOGIN_UNKNOWN;
	a->login_epoch = key->epoch;
	if (key != &l->keys[0])
		return LOGIN_ENDED;
	if (l->lifetime.ns != 0)
		return is_issued_within(a, l->lifetime, unix_ms) ? LOGIN_VALID : LOGIN_ENDED;
	if ((!recent_get(l->uses, name, &last) || instant_passed(instant_add(last.used, l->ttl), now)) &&
	    !is_issued_within(a, l->ttl, unix_ms))
		return LOGIN_ENDED;
	recent_put(l->uses, name, (struct recent){ .used = now });
	return LOGIN_VALID;
}
