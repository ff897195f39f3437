#include "worker/http_worker/credential.h"

#include <string.h>

#include "common/random.h"
#include "worker/dialects/operation.h"
#include "worker/tls/client_names.h"

#define TOKEN_PREFIX "hf_"
#define TOKEN_DIGITS 64

_Static_assert(DIGEST_BYTES == KV_DIGEST_BYTES && CLIENT_NAMES_BYTES_MAX < CREDENTIAL_BYTES_MAX,
    "both must fit a credential");

struct bytes credential_of(const struct exchange *x)
{
	static uint8_t room[CREDENTIAL_BYTES_MAX];
	const struct authorization *a = &x->authorization;
	struct bytes data = a->given ? bytes_of(a->digest, sizeof(a->digest)) : buf_bytes(&x->names);

	if (data.size == 0)
		return data;
	room[0] = a->given ? CREDENTIAL_TOKEN : CREDENTIAL_CERTIFICATE;
	memcpy(room + 1, data.data, data.size);
	return bytes_of(room, 1 + data.size);
}

char *credential_new_token(uint8_t digest[DIGEST_BYTES])
{
	char *token = xcalloc(1, sizeof(TOKEN_PREFIX) + TOKEN_DIGITS), *digits = stpcpy(token, TOKEN_PREFIX);

	/* In place, so that there is only one copy to wipe. */
	random_secret_bytes(digits, TOKEN_DIGITS);
	for (size_t i = 0; i < TOKEN_DIGITS; i++)
		digits[i] = "0123456789abcdef"[digits[i] & 15];
	digest_compute(bytes_text(token), digest);
	return token;
}
