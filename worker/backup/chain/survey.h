#ifndef WORKER_BACKUP_CHAIN_SURVEY_H
#define WORKER_BACKUP_CHAIN_SURVEY_H

#include "worker/backup/chain/heartbeat.h"

/* All histories that a reader may mean, also those that lie within others or behind delete markers, and which of them is newer. */

struct surveyed {
	struct backup_history history;
	/* These stay zeros for a history that is listed and alone, because nothing needs to be compared then. */
	struct backup_point oldest; /* its first base; zeros: it has none */
	uint64_t last_ms, last_revision; /* its latest date, and its highest revision */
	bool is_empty; /* it has a base, but never had a key */
	bool is_deleted; /* delete markers hide all its files */
	bool is_discarded; /* besides, a history with a base is newer */
};

struct survey {
	struct surveyed *list; /* the caller frees it, also after an error */
	size_t count;
};

/* Takes `top` and the histories within it, or with zeros all of the target. Blocks, and its errors are the target's. */
enum err survey_take(struct target *t, struct backup_history top, struct survey *out);
/* Returns that history, or one without dates if the survey lacks it. */
struct surveyed survey_find(const struct survey *s, struct backup_history h);
/* Appends which revisions a history has, or that it is empty, as a clause that begins with a verb. */
void survey_describe(const struct surveyed *x, struct buf *to);
/* Appends a sentence about another history. True: it may have writes that `own` lacks, and is worth a warning. */
bool survey_compare(const struct surveyed *other, const struct surveyed *own, struct buf *to);
/* If both histories were written at the same time, appends `prefix` and a sentence that says so, and returns true. */
bool survey_tell_overlap(
    const struct surveyed *a, const struct surveyed *b, const char *prefix, struct buf *to);

#endif
