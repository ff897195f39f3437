#ifndef COMMON_TLS_CRL_H
#define COMMON_TLS_CRL_H

#include "common/buf.h"

/*
 * A file of certificate revocation lists (RFC 5280 §5), in PEM or DER. As in etcd, the file is trusted as it is: its signatures
 * and dates do not count, and the first list revokes a serial number of any issuer. etcd ignores further lists; here each
 * revokes what its own issuer has signed. Any thread may call these functions.
 */
struct crl;
struct x509_st;

#define CRL_BYTES_MAX ((size_t)32 * 1024 * 1024)

/* Both return NULL if there is no list, or a damaged one, and append the reason to *why. */
struct crl *crl_parse(struct bytes file, struct buf *why);
struct crl *crl_read(const char *path, struct buf *why);
/* Accepts NULL. */
void crl_free(struct crl *crl);

bool crl_revokes(const struct crl *crl, struct x509_st *certificate);

#endif
