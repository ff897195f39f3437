/* OpenSSL 3 prefers EVP_Digest(), which allocates for each digest and takes several times as long for a token. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "worker/tls/digest.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <sysexits.h>

#include "common/report/log.h"

void digest_compute(struct bytes data, uint8_t out[DIGEST_BYTES])
{
	SHA256_CTX context;

	if (SHA256_Init(&context) != 1 || SHA256_Update(&context, data.data, data.size) != 1 ||
	    SHA256_Final(out, &context) != 1)
		fatalx(EX_OSERR, "OpenSSL cannot compute SHA-256");
	explicit_bzero(&context, sizeof(context));
}

void digest_sign(struct bytes key, struct bytes data, uint8_t out[DIGEST_BYTES])
{
	if (HMAC(EVP_sha256(), key.data, (int)key.size, data.data, data.size, out, NULL) == NULL)
		fatalx(EX_OSERR, "OpenSSL cannot compute an HMAC");
}

bool digest_equal(const void *a, const void *b, size_t size)
{
	return CRYPTO_memcmp(a, b, size) == 0;
}

uint64_t digest_etcd_id(struct bytes data)
{
	uint8_t digest[SHA_DIGEST_LENGTH];
	uint64_t id = 0;

	if (SHA1(data.data, data.size, digest) == NULL)
		fatalx(EX_OSERR, "OpenSSL cannot compute SHA-1");
	for (size_t i = 0; i < sizeof(id); i++)
		id = id << 8 | digest[i];
	return id;
}
