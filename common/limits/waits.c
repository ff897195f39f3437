#include "common/limits/waits.h"

/* Waits at the same limit add up only while it is the longest, which spares each request a counter for each row. */
void waits_add(struct waits *w, enum limit which, struct span took)
{
	if (which == LIMIT_NONE || took.ns <= 0)
		return;
	w->total.ns += took.ns;
	if (which == w->longest) {
		w->at_longest.ns += took.ns;
	} else if (took.ns > w->at_longest.ns) {
		w->longest = which;
		w->at_longest = took;
	}
}

const char *limit_name(enum limit which)
{
	static const char *const names[LIMIT_COUNT] = {
		[LIMIT_NONE] = "none",
#define LIMIT(NAME, name, ...) [LIMIT_##NAME] = #name,
#include "common/limits/limit.def"
	};

	return names[which];
}
