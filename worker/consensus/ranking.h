#ifndef WORKER_CONSENSUS_RANKING_H
#define WORKER_CONSENSUS_RANKING_H

#include "common/buf.h"

/*
 * Finds the subjects with the most requests and the most bytes, in bounded memory (Misra and Gries, "Finding repeated
 * elements", 1982). Counts are exact up to RANKING_SUBJECTS_MAX subjects. Beyond that, a count is too low by at most 1/512 of
 * the total. Zeroed memory is an empty ranking.
 */
#define RANKING_SUBJECTS_MAX 2048
#define RANKING_SHOWN 20

struct ranking {
	struct ranked *subjects;
	uint64_t requests, bytes; /* the exact totals */
	bool thinned;
};

/* Copies the subject. */
void ranking_add(struct ranking *r, struct bytes subject, uint64_t requests, uint64_t bytes);
/* Appends a hot_lists (common/ipc/hot.def). */
void ranking_put(const struct ranking *r, struct buf *to);
void ranking_clear(struct ranking *r);

#endif
