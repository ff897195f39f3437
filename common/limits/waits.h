#ifndef COMMON_LIMITS_WAITS_H
#define COMMON_LIMITS_WAITS_H

#include "common/clock.h"
#include "common/limits/limit.h"

/*
 * Where one request has waited, for the log line that says why it was slow. Each check that holds a request notes its row of
 * limit.def here. Zeroed memory has not waited. A request that nothing holds pays one comparison for each note.
 */
struct waits {
	enum limit at; /* the limit that holds it now */
	enum limit longest; /* the one that has held it longest, in the waits that are over */
	struct instant since; /* when the wait at `at` began */
	struct span at_longest, total; /* of the waits that are over */
};

/* Adds a wait that is over. Does nothing for LIMIT_NONE, or if it took no time. */
void waits_add(struct waits *w, enum limit which, struct span took);

/* From `now` on, this limit holds the request. LIMIT_NONE: it goes on. */
static inline void waits_note(struct waits *w, enum limit which, struct instant now)
{
	if (w->at == which)
		return;
	waits_add(w, w->at, instant_between(w->since, now));
	w->at = which;
	w->since = now;
}

/* Returns the name of a row, as the log and the manual show it. Static memory. */
const char *limit_name(enum limit which);

#endif
