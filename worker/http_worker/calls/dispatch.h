#ifndef WORKER_HTTP_WORKER_CALLS_DISPATCH_H
#define WORKER_HTTP_WORKER_CALLS_DISPATCH_H

#include "worker/http_worker/role.h"

/*
 * Sends all that the consensus worker must hear about flights, and ends them. A read is kept, so that it can be sent
 * again to a new consensus worker. A write is never sent twice. Nothing here calls a route or writes to a client.
 */

/* Functions of struct call_env. */
void dispatch_cancel(struct call *c, uint64_t flight);
void dispatch_mark(struct call *c, uint64_t flight);

/* Is the request sent only once? A second time it could take effect twice. */
bool dispatch_is_once(const struct flight *f);
/* A flight with a JWT may first have to wait for its verdict (bearers.h). */
void dispatch_send(struct flight *f, struct bytes token, struct bytes operation);
/* Sends a flight that has waited for the consensus worker. */
void dispatch_kept(struct flight *f);
/* Sends a kept watch soon, and begins its stream as a first answer with this revision would. */
void dispatch_begin_watch(struct flight *f, uint64_t revision);
/* Tells the consensus worker, if it has the flight, that no answer is wanted. The flight stays. */
void dispatch_withdraw(struct flight *f);

/* Call it with each answer that the call gets. Begins the stream, charges the piece, or removes the flight. */
void dispatch_note_answer(struct flight *f, const struct ipc_answer *a);
/* Call it with each answer whose flight is over. */
void dispatch_note_late(struct http *h, const struct ipc_answer *a);
/* Gives the streams of the call new credit for the bytes that the client has taken. */
void dispatch_feed(struct served_call *s);
/* The consensus worker of a watch that has begun is gone. The kept request then asks the next one to continue. */
void dispatch_suspend(struct flight *f);
/* Call it when the consensus worker is gone, and its watches are suspended. */
void dispatch_forget_credit(struct http *h);
/* The next one has answered. */
void dispatch_resume(struct flight *f);
/* Removes all flights of the call, and cancels those whose outcome the audit log does not wait for. */
void dispatch_abandon(struct served_call *s);

/* Makes an answer in place of the consensus worker. `text` explains more than err_text(), or is empty; borrowed. */
struct ipc_answer dispatch_error(const struct http *h, enum err e, enum applied applied, const char *text);
/* Is it a probe that anybody may ask for? */
bool dispatch_is_open_probe(const struct http *h, const struct match *m);
/* The same for a call, which must not ask for details either. */
bool dispatch_is_open_to_all(const struct served_call *s);

#endif
