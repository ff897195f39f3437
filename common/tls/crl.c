#include "common/tls/crl.h"

#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/pem.h"
#include "common/os/file.h"
#include "common/text/encoding.h"
#include "common/tls/context.h"

struct crl {
	STACK_OF(X509_CRL) * lists;
};

/* Returns the bytes behind the last list. */
static struct bytes parse_der_lists(struct crl *crl, struct bytes rest)
{
	const unsigned char *at = rest.data;
	X509_CRL *list;

	while (rest.size > 0 && (list = d2i_X509_CRL(NULL, &at, (long)rest.size)) != NULL) {
		tls_must(sk_X509_CRL_push(crl->lists, list) > 0);
		rest = bytes_of(at, rest.size - (size_t)(at - rest.data));
	}
	return rest;
}

static bool parse_pem_lists(struct crl *crl, struct bytes file, struct buf *why)
{
	struct buf strict = { 0 };
	bool is_whole = pem_read(file, &strict, why);
	BIO *in = BIO_new_mem_buf(buf_text(&strict), (int)strict.size);
	char no_passphrase[] = "";
	X509_CRL *list;

	tls_must(in != NULL);
	while ((list = PEM_read_bio_X509_CRL(in, NULL, NULL, no_passphrase)) != NULL)
		tls_must(sk_X509_CRL_push(crl->lists, list) > 0);
	is_whole = is_whole && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
	BIO_free(in);
	buf_free(&strict);
	return is_whole;
}

struct crl *crl_parse(struct bytes file, struct buf *why)
{
	struct crl *crl = xmalloc(sizeof(*crl));
	struct buf detail = { 0 };
	struct bytes rest;
	bool is_whole;

	tls_must((crl->lists = sk_X509_CRL_new_null()) != NULL);
	rest = parse_der_lists(crl, file);
	is_whole =
	    rest.size < file.size ? encoding_strip(rest).size == 0 : parse_pem_lists(crl, file, &detail);
	ERR_clear_error();
	if (!is_whole || sk_X509_CRL_num(crl->lists) == 0) {
		buf_printf(why, "it has no list in PEM or DER format, or a corrupt one%s%s",
		    detail.size > 0 ? ": " : "", buf_text(&detail));
		crl_free(crl);
		crl = NULL;
	}
	buf_free(&detail);
	return crl;
}

/* Returns NULL, or what is wrong. */
static const char *read_crl_file(const char *path, struct buf *to)
{
	/* A named pipe would stop all handshakes. */
	const enum file_result result = file_read(path, CRL_BYTES_MAX, FILE_REGULAR, to, NULL);

	if (result == FILE_IRREGULAR)
		return "it is not a regular file";
	if (result == FILE_TOO_LARGE)
		return "it is larger than 32 MiB";
	return result == FILE_OK ? NULL : strerror(errno);
}

struct crl *crl_read(const char *path, struct buf *why)
{
	struct buf file = { 0 }, reason = { 0 };
	const char *problem = read_crl_file(path, &file);
	struct crl *crl = problem == NULL ? crl_parse(buf_bytes(&file), &reason) : NULL;

	if (crl == NULL)
		buf_printf(why, "cannot use the revocation list %s: %s", path,
		    problem != NULL ? problem : buf_text(&reason));
	buf_free(&file);
	buf_free(&reason);
	return crl;
}

void crl_free(struct crl *crl)
{
	if (crl != NULL)
		sk_X509_CRL_pop_free(crl->lists, X509_CRL_free);
	free(crl);
}

bool crl_revokes(const struct crl *crl, struct x509_st *certificate)
{
	for (int i = 0; i < sk_X509_CRL_num(crl->lists); i++)
		if (X509_CRL_get0_by_cert(sk_X509_CRL_value(crl->lists, i), NULL, certificate) != 0)
			return true;
	return X509_CRL_get0_by_serial(
		   sk_X509_CRL_value(crl->lists, 0), NULL, X509_get0_serialNumber(certificate)) != 0;
}
