#ifndef WORKER_HTTP_WORKER_CALLS_CREDIT_H
#define WORKER_HTTP_WORKER_CALLS_CREDIT_H

#include <stddef.h>
#include <stdint.h>

/*
 * The credit of a call, which all its streams use. What the consensus worker has not used yet and the bytes that the client has
 * not taken yet must fit into a window, so a slow client costs little memory. Zeroed memory has no streams and no credit.
 */
struct credit {
	uint64_t group; /* of its watches, as in REQUEST; 0: it has one stream at a time */
	size_t streams; /* those that the present consensus worker has begun */
	int64_t owed; /* what that has not used yet; negative after a piece that was larger */
};

/* Notes that the consensus worker has sent this many bytes. */
void credit_spend(struct credit *c, size_t bytes);
/* Returns the credit to give now, and counts it as owed. `unsent` bytes of the call wait for the client. Returns 0 if the credit
 * would be too small to be worth a message. */
int64_t credit_grant(struct credit *c, size_t window, size_t unsent);

#endif
