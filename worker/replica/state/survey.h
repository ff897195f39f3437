#ifndef WORKER_REPLICA_STATE_SURVEY_H
#define WORKER_REPLICA_STATE_SURVEY_H

#include "worker/kv/lease/timers.h"
#include "worker/replica/base/work.h"
#include "worker/replica/state/leader_clock.h"

/* Looks for the leases and keys whose time is up, by kv_survey() on the state lane. */
struct survey_work {
	struct work work;
	void (*done)(struct replica *r, const struct survey_work *w);
	struct leader_clock clock; /* when the survey was submitted */
	uint64_t cutoff_ms;
	/* Results: */
	struct buf steps[SURVEY_LISTS];
	struct kv_survey found;
	/* Valid while this node leads in clock.term: only a follower gets an image, which would replace them. */
	struct timers *timers;
};

/* The survey follows the renewals that were submitted before it. done() runs on the loop, and borrows the work. */
void survey_submit(
    struct replica *r, uint64_t cutoff_ms, void (*done)(struct replica *r, const struct survey_work *w));

#endif
