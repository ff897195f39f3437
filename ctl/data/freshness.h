#ifndef CTL_DATA_FRESHNESS_H
#define CTL_DATA_FRESHNESS_H

#include "ctl/client/trip.h"

/* Is a backup current: has it every write that was acknowledged before the command began? */
struct freshness {
	long long present; /* the revision of a linearizable read; -1: none has succeeded */
	bool picky; /* only a current backup is accepted */
	bool declined; /* a node has offered a stale backup */
	/* These describe the last backup that a node has offered. */
	bool current;
	long long revision;
	long long age_ms; /* since its node has heard from a leader; -1: not known */
};

/* Asks the cluster for its revision, and follows --level. */
struct freshness freshness_begin(void);
/* The screen (query.h) of a request for a backup. */
const char *freshness_screen(struct freshness *f, struct trip *t);
/* No current backup could be had. Returns whether to ask again, and accept a stale one. */
bool freshness_relent(struct freshness *f);
/* Returns whether the backup is current. Otherwise says how stale it is. Adds the same facts to the report. */
bool freshness_report(const struct freshness *f, json_t *report);

#endif
