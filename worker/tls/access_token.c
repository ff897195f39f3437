#include "worker/tls/access_token.h"

#include <string.h>

#include "common/random.h"

#define TOKEN_PREFIX "hf_"
#define TOKEN_DIGITS 64

char *access_token_new(uint8_t digest[DIGEST_BYTES])
{
	char *token = xcalloc(1, sizeof(TOKEN_PREFIX) + TOKEN_DIGITS), *digits = stpcpy(token, TOKEN_PREFIX);

	/* In place, so that there is only one copy to wipe. */
	random_secret_bytes(digits, TOKEN_DIGITS);
	for (size_t i = 0; i < TOKEN_DIGITS; i++)
		digits[i] = "0123456789abcdef"[digits[i] & 15];
	digest_compute(bytes_text(token), digest);
	return token;
}
