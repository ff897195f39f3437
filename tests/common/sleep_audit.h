#ifndef TESTS_COMMON_SLEEP_AUDIT_H
#define TESTS_COMMON_SLEEP_AUDIT_H

#include "worker/replica/replica.h"

/*
 * Runs replica_flush(), and checks the parts that the turn skips (worker/replica/parts.h). Each skipped step is called after all, and must
 * change nothing. No deadline may be earlier than the remembered one. Returns the first finding, in static memory, or NULL.
 *
 * No lane may be between doing work and returning it, because parts may see such work before it wakes them.
 */
const char *sleep_audit_flush(struct replica *r, struct instant now);

#endif
