#ifndef WORKER_TLS_TLS_CALL_H
#define WORKER_TLS_TLS_CALL_H

#include "common/tls/tls.h"

/* A blocking TLS client for the peer port of etcd, whose older versions know only TLS 1.2. The caller keeps the deadline. */
struct tls_call;

/* Borrows the connected socket. Returns NULL if the handshake fails, and says why in `problem`, which has TLS_REASON_BYTES. */
struct tls_call *tls_call_open(struct tls *t, int fd, const struct addr *to, char *problem);
void tls_call_close(struct tls_call *c);
/* Both return as send(2) and recv(2) do. */
ssize_t tls_call_send(struct tls_call *c, struct bytes data);
ssize_t tls_call_receive(struct tls_call *c, void *to, size_t size);
/* Has the last receiving ended with an alert, as after a certificate that the far end refuses? */
bool tls_call_is_refused(const struct tls_call *c);
/* The verified certificate of the far end; valid until the call is closed. */
struct x509_st *tls_call_certificate(const struct tls_call *c);

/* The certificate that these settings show; valid as long as they are. */
struct x509_st *tls_call_own_certificate(struct tls *t, bool dials);
/* Appends the host names among the alternative names of a certificate, with commas between them. */
void tls_call_list_hosts(struct x509_st *certificate, struct buf *out);

#endif
