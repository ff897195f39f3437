#ifndef WORKER_API_BODY_COST_H
#define WORKER_API_BODY_COST_H

#include "worker/api/dialect.h"

/* A body with more than this many fields, members or escapes is costly. Each takes up to a microsecond. */
#define BODY_PARTS_CHEAP 512

/* Could it take more than about half a millisecond to parse this body? The answer takes microseconds. */
bool body_is_costly(const struct match *m, struct bytes body);
/* Has this JSON or form more than BODY_PARTS_CHEAP parts? Errs on the safe side. */
bool body_has_many_parts(struct bytes text);

#endif
