#ifndef WORKER_KV_VALUES_BLANKER_H
#define WORKER_KV_VALUES_BLANKER_H

#include "worker/kv/kv.h"

/*
 * Takes compacted values out of the value files, in slices, while entries are applied (docs/decisions/0064). It keeps the values
 * that are live, that the window points to, or that are released after it has begun. A file with any other value is copied, with
 * blanks in their places (value_frame.h), and the copy takes its name. So all stubs stay valid, and a crash leaves one of the two.
 */
struct blanker;

struct blanker_limits {
	uint64_t files_base; /* the window's files have durably lost the revisions up to this one */
	size_t bytes; /* to read in a step */
	uint64_t room; /* for the copy of a file */
};

enum blanker_phase {
	BLANKER_WAITS, /* for a scan, which may need old values, or a mirror, which may have copied some */
	BLANKER_PINS, /* it reads the window, and pins the values that it finds there */
	BLANKER_BLANKS, /* it reads the value files, and copies those with a value to blank */
	BLANKER_FINISHED,
};

struct blanker_progress {
	enum blanker_phase phase;
	uint64_t done, total; /* bytes of that phase; a total of 0 is not known */
	uint64_t written; /* in this step */
	bool waits; /* the step could do nothing; a damaged file waits for the collector */
	bool needs_flush; /* the caller must commit the state and flush its table before the next step */
	enum err trouble; /* why the blanker cannot go on; the state is unharmed */
};

/* The first step begins the work. It cannot go on once the state has moved to another table. Errors: those of values.h.
 * It may order a prefetch (prefetch.h). */
enum err blanker_step(struct kv *kv, const struct blanker_limits *limits, struct blanker_progress *out);
/* Ends the work, if there is any, and removes an unfinished copy. Errors: those of the value files. */
enum err blanker_end(struct kv *kv);

/* For the state machine. Accepts NULL. */
void blanker_free(struct blanker *b);

#endif
