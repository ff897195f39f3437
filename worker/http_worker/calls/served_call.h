#ifndef WORKER_HTTP_WORKER_CALLS_SERVED_CALL_H
#define WORKER_HTTP_WORKER_CALLS_SERVED_CALL_H

#include "worker/http_worker/calls/calls.h"

/* The beginning and the end of a call, and its places in the lists of struct calls. For calls.c and writing.c only. */

/* Takes the note of h->operation. */
struct served_call *served_call_open(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q, uint64_t cluster);
void served_call_set_unwritten(struct served_call *s, bool unwritten);
void served_call_set_woken(struct served_call *s, bool woken);
/* Frees or detaches the call, and returns its exchange. Call it before ending that, which may begin the connection's next request. */
struct exchange *served_call_close(struct served_call *s);
void served_call_free(struct served_call *s);

#endif
