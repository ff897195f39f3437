#ifndef WORKER_HTTP_HTTP2_HTTP2_H
#define WORKER_HTTP_HTTP2_HTTP2_H

#include "worker/http/core.h"

/* How an HTTP/2 connection begins, for worker/http/ only. From then on the server reaches it through struct
 * connection_ops. Neither function calls a handler. */

/* The first bytes of every client (RFC 9113 §3.4). */
#define HTTP2_PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

/* Takes over a stream from which nothing was read. Unless `refusal` is ERR_OK, the first requests get that error with a copy
 * of `why`, and the connection ends. */
void http2_open(struct server_core *s, struct byte_stream *stream, const struct service *service,
    struct source source, enum err refusal, const char *why);
/* Takes over the stream and the input of `from`, which begins with the preface. The caller still closes `from`. */
void http2_take_over(
    struct server_core *s, struct conn_io *from, const struct service *service, struct source source);

#endif
