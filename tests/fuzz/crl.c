/* A file of certificate revocation lists: it can be asked about a certificate, or a sentence says what is wrong. */
#include <assert.h>
#include <openssl/err.h>
#include <openssl/x509.h>

#include "common/tls/crl.h"
#include "tests/fuzz/common/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf why = { 0 };
	struct crl *crl = crl_parse(bytes_of(data, size), &why);
	X509 *certificate = X509_new();

	assert((crl == NULL) == (why.size > 0));
	/* An error that stays would fail the handshake that has read the file. */
	assert(ERR_peek_error() == 0);
	ASN1_INTEGER_set(X509_get_serialNumber(certificate), 7);
	if (crl != NULL)
		crl_revokes(crl, certificate);
	X509_free(certificate);
	crl_free(crl);
	buf_free(&why);
	return 0;
}
