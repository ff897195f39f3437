#ifndef WORKER_HTTP_WORKER_ACCESS_WRONG_PASSWORDS_H
#define WORKER_HTTP_WORKER_ACCESS_WRONG_PASSWORDS_H

#include "common/mem.h"
#include "common/recent.h"

/*
 * Slows the guessing of passwords, in a table that all HTTP workers of a node share. After some different wrong passwords, an address
 * must pause before each further try of that name. A password that was wrong before is no new guess: it begins no pause. It still
 * waits for the end of a pause, or the speed of its answer would let a guesser search for the old password of a neighbour.
 */

/* Keyed hashes. Without the secret, which is never stored, they cannot be tested against passwords. */
struct login_attempt {
	uint64_t suspect; /* of the address and the name; unknown names pause like known ones */
	uint64_t guess; /* of these, the stored hash and the password */
};

struct login_attempt wrong_passwords_attempt(
    struct bytes secret, uint64_t flow, struct bytes name, const char *hash, const char *password);

enum attempt_turn {
	ATTEMPT_PAUSES, /* ask again later */
	ATTEMPT_REPEATS, /* it is wrong, and needs no check */
	ATTEMPT_BEGINS, /* check it now, and note the verdict */
};

enum attempt_turn wrong_passwords_admit(struct recent_table *t, struct login_attempt a, struct instant now);
void wrong_passwords_note(struct recent_table *t, struct login_attempt a, bool matches, struct instant now);

#endif
