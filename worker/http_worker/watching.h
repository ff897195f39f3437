#ifndef WORKER_HTTP_WORKER_WATCHING_H
#define WORKER_HTTP_WORKER_WATCHING_H

#include "worker/http_worker/role.h"

/*
 * Watches, from their first good answer on. Before that they are requests like any other.
 *
 * A watch may be silent for any time, and continues when the consensus worker is replaced. Its text is collected during a
 * turn and then written at once. The head of the response waits for the first text, so a long poll can still fail with a
 * status.
 */

/* Has the flight got so far? The other functions need such a flight; only watching_take() also takes the first answer. */
bool watching_has(const struct flight *f);

/* Takes an answer of the consensus worker. May remove the flight. */
void watching_take(struct http *h, struct flight *f, const struct ipc_answer *a);
/* Gives the consensus worker new credit for the bytes that the client has taken. */
void watching_feed(struct http *h, struct flight *f);
/* Call it when the consensus worker is gone. The kept request then asks the next one to continue. */
void watching_suspend(struct http *h, struct flight *f);
/* Ends a long poll whose time is over, and a watch that was suspended for too long. */
void watching_look_after(struct http *h, struct flight *f);
/* Cancels the watch and removes the flight, without a word to the client. */
void watching_drop(struct http *h, struct flight *f);

/* Writes the text of this turn. */
void watching_flush(struct http *h);
/* Tells all watchers to ask again. While h->stopping, later ones are told as soon as they have a position. */
void watching_stop(struct http *h);

#endif
