#ifndef WORKER_CONSENSUS_CLIENTS_RANKING_H
#define WORKER_CONSENSUS_CLIENTS_RANKING_H

#include "common/ipc/hot.h"

/*
 * Finds the subjects with the most requests, bytes, work and held memory, in bounded space (Misra and Gries, "Finding
 * repeated elements", 1982). Counts are exact up to RANKING_SUBJECTS_MAX subjects. Beyond that, each of the four is too low by at
 * most 1/512 of its total. Zeroed memory is an empty ranking.
 */
#define RANKING_SUBJECTS_MAX 2560
#define RANKING_SHOWN 20
#define RANKING_SHOWN_BY_WORK 100 /* more, because holdfastctl adds up the lists of all nodes */

struct ranking {
	struct ranked *subjects;
	struct hot_item total; /* exact; it has no subject */
	bool thinned;
};

/* Copies the subject. */
void ranking_add(struct ranking *r, const struct hot_item *cost);
/* Appends a hot_lists (common/ipc/hot.def). */
void ranking_put(const struct ranking *r, struct buf *to);
void ranking_clear(struct ranking *r);

#endif
