#ifndef WORKER_HTTP_WORKER_CREDIT_H
#define WORKER_HTTP_WORKER_CREDIT_H

#include <stddef.h>
#include <stdint.h>

/*
 * Divides the window of a call among its streams. The credit that the consensus worker has not used yet and the bytes that the
 * client has not taken yet must fit into the window, so a slow client costs little memory.
 *
 * A lone stream has the whole window. Several share one half equally, and the busy ones borrow the rest. No stream gets less than
 * its share, which is at least CREDIT_BYTES_LEAST. Zeroed memory is a budget without streams, or a stream without credit.
 */
#define CREDIT_BYTES_LEAST 64

struct call_budget {
	size_t streams;
	int64_t promised; /* the sum of all positive `owed` */
};

struct credit {
	int64_t owed; /* what the consensus worker has not used yet; negative after a piece that was larger */
	int64_t recent; /* bytes that came since the last credit_reclaim() */
};

/* Notes that the consensus worker has sent this many bytes of the stream. */
void credit_spend(struct call_budget *b, struct credit *c, size_t bytes);
/* Returns the credit to give now, and counts it as owed. `unsent` bytes of the call wait for the client. Returns 0 if the credit
 * would be too small to be worth a message. */
int64_t credit_grant(struct call_budget *b, struct credit *c, size_t window, size_t unsent);
/* Call it regularly. Returns the credit to take back from a stream that no longer needs what it has borrowed, or 0. */
int64_t credit_reclaim(struct call_budget *b, struct credit *c, size_t window);
/* The stream or its consensus worker has ended. */
void credit_reset(struct call_budget *b, struct credit *c);

#endif
