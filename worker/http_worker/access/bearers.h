#ifndef WORKER_HTTP_WORKER_ACCESS_BEARERS_H
#define WORKER_HTTP_WORKER_ACCESS_BEARERS_H

#include "worker/http_worker/role.h"

/*
 * Gets each flight with a JWT its verdict (worker/signon/verdict.h). New tokens are verified on a lane, on which addresses take
 * turns, and accepted ones are remembered until the signers change. A flight whose token is not accepted is sent with the digest,
 * like any unknown token. So the consensus worker catches up before it refuses, and access control that is off refuses nothing.
 */

/* It lasts as long as the process. `send` gets the flights that have waited, when they are ready. */
struct bearers *bearers_new(struct http *h, void (*send)(struct flight *f));
/* The messages of the consensus worker. */
void bearers_trust(struct bearers *b, const struct ipc_trust *m);
void bearers_fetched(struct bearers *b, const struct ipc_fetched *m);
/* Sets what `about` has of issuers. It is valid until the next of those. */
void bearers_describe(const struct bearers *b, struct about *about);

/* Call it when a kept flight is about to be sent. Returns true if it must wait for its verdict. */
bool bearers_hold(struct flight *f);
/* Call it when such a flight ends. */
void bearers_drop(struct flight *f);
/* Ends the waits for keys that have lasted too long. */
void bearers_tick(struct bearers *b);

/* Have the signers changed since the flight's JWT was judged? */
bool bearers_may_differ(const struct flight *f);
/* For a flight that lasts, and has an accepted JWT. Returns true, and the answer that ends it, if that no longer counts. */
bool bearers_end(struct flight *f, struct ipc_answer *out);
/* Completes an answer that refuses the flight's token. It becomes ERR_UNVOUCHED if the JWT may well be valid. */
void bearers_explain(const struct flight *f, struct ipc_answer *a);

#endif
