#ifndef COMMON_OS_POLLING_H
#define COMMON_OS_POLLING_H

#include "common/clock.h"

/*
 * Decides whether a loop polls for its next event before it sleeps (docs/decisions/0039). The loop yields the processor
 * before each poll. It polls only
 * - while most of its recent waits were shorter than `longest`, so that a quiet node sleeps at once;
 * - while its turns are brief. A long turn serves many requests, which share one wake-up;
 * - while the processor comes back soon after a yield. A sleeper would have interrupted a busy neighbour; a poller waits.
 *
 * Zeroed memory never polls.
 */
struct polling {
	struct span longest; /* the owner may change it at any time */
	unsigned credit; /* short waits earn it, and long ones cost more */
	struct span pause;
	struct instant paused_until;
};

/* Should a loop that has been waiting since `began` poll once more? */
bool polling_goes_on(const struct polling *p, struct instant began, struct instant now);
/* The loop has yielded the processor at `from`, and has it again. */
void polling_note_yield(struct polling *p, struct instant from, struct instant now);
/* The loop has handled events since `from`, and is done. */
void polling_note_turn(struct polling *p, struct instant from, struct instant now);
/* An event has come after this time, whether the loop polled or slept. */
void polling_note_wait(struct polling *p, struct span waited);

#endif
