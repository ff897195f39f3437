#ifndef WORKER_HTTP_MESSAGE_TRACE_H
#define WORKER_HTTP_MESSAGE_TRACE_H

#include "worker/http/message/message.h"

/* The ids of a request's `traceparent` header (W3C Trace Context), as hexadecimal text. Empty: it has none. */
struct trace {
	char id[33], span[17];
};

/* Sets *out, which must be zeroed. A malformed header is ignored, as the standard demands. */
void trace_read(const struct request *q, struct trace *out);

#endif
