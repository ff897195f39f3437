/* OpenSSL 3 prefers EVP_Digest(), which allocates for each digest and takes several times as long for a token. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "worker/tls/digest.h"

#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <sysexits.h>

#include "common/report/log.h"

#define TAG_BYTES 16
#define TAG_KEY_BYTES 32
#define RECALLED_DIGESTS 16384

void digest_compute(struct bytes data, uint8_t out[DIGEST_BYTES])
{
	SHA256_CTX context;

	if (SHA256_Init(&context) != 1 || SHA256_Update(&context, data.data, data.size) != 1 ||
	    SHA256_Final(out, &context) != 1)
		fatalx(EX_OSERR, "OpenSSL cannot compute SHA-256");
	explicit_bzero(&context, sizeof(context));
}

/* Poly1305 is a universal hash. Nobody sees its key or a tag, so nobody can make two texts with the same tag. Returns false where
 * the host's policy, such as FIPS, has no Poly1305. */
static bool compute_secret_tag(struct bytes data, uint8_t tag[TAG_BYTES])
{
	static uint8_t key[TAG_KEY_BYTES];
	static EVP_MAC_CTX *context;
	static bool was_tried;

	if (!was_tried && RAND_bytes(key, sizeof(key)) == 1) {
		EVP_MAC *mac = EVP_MAC_fetch(NULL, "POLY1305", NULL);

		context = mac != NULL ? EVP_MAC_CTX_new(mac) : NULL;
		EVP_MAC_free(mac);
		ERR_clear_error();
	}
	was_tried = true;
	return context != NULL && EVP_MAC_init(context, key, sizeof(key), NULL) == 1 &&
	       EVP_MAC_update(context, data.data, data.size) == 1 &&
	       EVP_MAC_final(context, tag, NULL, TAG_BYTES) == 1;
}

void digest_recall(struct bytes data, uint8_t out[DIGEST_BYTES])
{
	static struct recalled_digest {
		uint8_t tag[TAG_BYTES], digest[DIGEST_BYTES];
	} recalled[RECALLED_DIGESTS];
	struct recalled_digest *r;
	uint8_t tag[TAG_BYTES];

	if (!compute_secret_tag(data, tag)) {
		digest_compute(data, out);
		return;
	}
	r = &recalled[((size_t)tag[0] << 8U | tag[1]) % RECALLED_DIGESTS];
	if (!digest_equal(r->tag, tag, sizeof(tag))) {
		memcpy(r->tag, tag, sizeof(tag));
		digest_compute(data, r->digest);
	}
	memcpy(out, r->digest, DIGEST_BYTES);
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
