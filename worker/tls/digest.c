#include "worker/tls/digest.h"

#include <openssl/evp.h>
#include <sysexits.h>

#include "common/log.h"

void digest_compute(struct bytes data, uint8_t out[DIGEST_BYTES])
{
	/* Looking the algorithm up takes longer than hashing a token. */
	static EVP_MD *sha256;
	static EVP_MD_CTX *context;

	if (context == NULL) {
		sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
		context = EVP_MD_CTX_new();
	}
	if (sha256 == NULL || context == NULL || EVP_DigestInit_ex2(context, sha256, NULL) != 1 ||
	    EVP_DigestUpdate(context, data.data, data.size) != 1 ||
	    EVP_DigestFinal_ex(context, out, NULL) != 1)
		fatalx(EX_OSERR, "OpenSSL cannot compute SHA-256");
}
