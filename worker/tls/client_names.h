#ifndef WORKER_TLS_CLIENT_NAMES_H
#define WORKER_TLS_CLIENT_NAMES_H

#include "common/buf.h"
#include "common/net/byte_stream.h"

#define CLIENT_NAMES_BYTES_MAX 4000

/* Fills an empty buffer with the names in the far end's verified certificate, each as wire bytes: the DNS names, URIs and
 * e-mail addresses, and then the common names. Leaves out names that have a NUL or do not fit; the common names get their
 * room first. Accepts any kind of stream. */
void client_names_put(const struct byte_stream *s, struct buf *to);

#endif
