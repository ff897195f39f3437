#ifndef WORKER_TLS_TLS_STREAM_H
#define WORKER_TLS_TLS_STREAM_H

#include "common/net/byte_stream.h"
#include "common/tls/tls.h"

/*
 * TLS over a socket, as a byte stream. Its owner gets it from worker/tls/handshakes.h, and then treats it like a plain
 * one. A violation of TLS makes reads and writes fail with EPROTO. A connection that ends without TLS's close_notify
 * ends like a plain one: HTTP requests and frames between nodes have lengths, so a truncated one is noticed anyway.
 *
 * All streams of a process share buffers, so only the loop's thread may read and write.
 */

/* Does a connection that begins with this byte begin with a TLS handshake (RFC 8446 §5.1)? */
bool tls_stream_begins(uint8_t first);

/* Takes over the connected plain stream, and takes a reference to the settings. `dialed` is NULL if it was accepted. */
struct byte_stream *tls_stream_new(struct byte_stream *socket, struct tls *t, const struct addr *dialed);
/* Continues the handshake as far as it can without waiting; on any thread. Returns 0 when it is complete, or -1 with
 * errno. After EAGAIN, wait for the event that reading wants. */
int tls_stream_shake(struct byte_stream *s);
/* Has any byte arrived from the far end? */
bool tls_stream_has_read(const struct byte_stream *s);

/* The functions below accept any kind of stream. */

bool tls_stream_is(const struct byte_stream *s);
/* Have both ends agreed on this protocol by ALPN? */
bool tls_stream_speaks(const struct byte_stream *s, const char *protocol);
/* Says why a call has failed with this errno. Valid until the stream is closed. */
const char *tls_stream_error(const struct byte_stream *s, int error);

/* The verified certificate of the far end, valid until the stream is closed; NULL if it has shown none. */
struct x509_st *tls_stream_certificate(const struct byte_stream *s);

#endif
