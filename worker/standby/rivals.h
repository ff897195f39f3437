#ifndef WORKER_STANDBY_RIVALS_H
#define WORKER_STANDBY_RIVALS_H

#include "worker/backup/chain/inventory.h"

/*
 * The other histories of a standby's target, its *rivals*. Has one of them grown since the standby's own history ended? The order in which
 * the standby sees them change tells that, whatever the clocks say. Dates count only where it has not seen the order, and only if they
 * contradict nothing that it knows.
 */

/* The numbers are stored. */
enum rival_standing {
	RIVAL_OUTLIVED = 0, /* the own history was seen to grow after it */
	RIVAL_DATED_EARLIER = 1, /* only its dates say that it has ended first */
	RIVAL_AHEAD = 2,
};

struct rival {
	struct backup_history history;
	uint64_t index; /* the highest in its names */
	uint64_t shipper, sequence; /* of its heartbeat */
	uint64_t end_ms; /* its latest date */
	/* The own history had this date before the rival last grew; 0: it has not been seen to grow. */
	uint64_t floor_ms;
	enum rival_standing standing;
	bool is_unjudged; /* it has grown since the last rivals_judge() */
	bool is_neighbour; /* both have been seen to grow in turn */
	/* The target has it, and it is a later timeline of the own cluster. Either of the two may be that of a copy, so it stays ahead. */
	bool is_later_timeline;
};

/* Begin with zeros. */
struct rivals {
	struct rival *list;
	size_t count;
	uint64_t own_ms; /* the own history's latest date at the last rivals_judge(); 0: there was none */
	uint64_t current_ms; /* the standby's time of day at the last one that found no rival ahead */
};

/* The standby's own history, as far as the target has it. */
struct own_history {
	struct backup_history history;
	uint64_t index;
	uint64_t begin_ms, end_ms; /* its earliest and latest dates */
	uint64_t read_ms; /* the standby's time of day before it read them */
	uint64_t now_ms;
};

/* Finds out which of the histories beside `own` have grown. Blocks, and its errors are the target's. */
enum err rivals_inspect(struct rivals *r, const struct inventory *own);
/* The own history has grown after the last rivals_judge(). */
void rivals_outlive(struct rivals *r);
/* Call it after an inspection, when the own history has been read to its end. */
void rivals_judge(struct rivals *r, const struct own_history *own);
/* Returns the rival with the highest standing, or zeros. */
struct rival rivals_foremost(const struct rivals *r);

/* Appends a clause with a semicolon for each outlived rival that was seen to grow. */
void rivals_name_outlived(const struct rivals *r, struct buf *to);

void rivals_put(const struct rivals *r, struct backup_history own, struct buf *to);
/* Ignores what is malformed, or was put for another history. */
void rivals_get(struct rivals *r, struct backup_history own, struct bytes from);
void rivals_free(struct rivals *r);

#endif
