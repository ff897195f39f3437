#ifndef WORKER_HTTP_WORKER_CALLS_WRITING_H
#define WORKER_HTTP_WORKER_CALLS_WRITING_H

#include "worker/http_worker/calls/calls.h"

/*
 * Writes the response of a call to its client, and counts it. `a` is the answer that has led to the write, or NULL.
 * The call is closed when its response is complete, or when its client is gone.
 */

/* Sends h->response as the head of a body in pieces. Returns false if the client is gone. */
bool writing_send_head(struct served_call *s, const struct ipc_answer *a);
/* Sends the body that an open call has collected, after the head if that has not left yet. */
void writing_send_collected(struct served_call *s, const struct ipc_answer *a);
/* Sends the complete response of a call that has not begun one. */
void writing_send_whole(struct served_call *s, const struct ipc_answer *a);
/* Sends what remains of a finished call. If the client has no room for all of it, call this again when it has taken some. */
void writing_send_rest(struct served_call *s, const struct ipc_answer *a);

#endif
