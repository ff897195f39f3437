#ifndef WORKER_REPLICA_PARTS_H
#define WORKER_REPLICA_PARTS_H

#include "worker/replica/base/context.h"

/*
 * Runs the columns of parts.def, and decides which parts a turn visits (docs/decisions/0087).
 *
 * Most turns only carry reads and writes, and most parts sleep through those. Any other input wakes all parts: a tick, another
 * call, message or work, a new leader, new members. All are also visited once in each [raft] heartbeat, so a part that nobody
 * has woken is late by no more than that. Where a step is to be called "once a turn", that means each turn that visits its part.
 */

enum row {
#define PART(field, ...) ROW_##field,
#define CALLS(name, ...) ROW_##name,
#include "worker/replica/parts.def"
#undef PART
#undef CALLS
	ROWS
};

typedef void part_step(struct replica *r);

/* A part that a turn has skipped. */
struct skipped_part {
	const char *name;
	void *data; /* its struct; NULL: it has none */
	part_step *step; /* that was not called; NULL: the turn is over */
	struct instant (*deadline)(const struct replica *r); /* NULL: it has none */
	struct instant remembered; /* in place of that deadline */
};

struct schedule {
	uint8_t wakes_on[ROWS]; /* the column, and WAKE_TURN while the part is busy */
	bool has_busy; /* some part is */
	bool had_wakes_all; /* some part's column was true after the last turn */
	struct instant deadline; /* the earliest remembered one */
	struct instant all_at; /* a turn from then on visits all parts */
	/* Lets a test check that skipped parts had nothing to do. NULL: nobody does. */
	void (*audit)(struct replica *r, const struct skipped_part *p);
	struct instant deadlines[ROWS];
};

/* Each of these calls one column. replica_deadline(), replica_tick(), replica_cancel() and replica_forget() call others. */
void parts_init(struct replica *r);
void parts_fini(struct replica *r);
void parts_read_done(struct replica *r, const struct raft_read_done *done);
void parts_leader_changed(struct replica *r);

/* Begins a call from outside. */
static inline void parts_begin_call(struct replica *r, struct instant now, enum wake reasons)
{
	r->now = now;
	wake_parts(r, reasons);
}

/* Wakes the parts for what has happened since the last turn, and for the time that has passed. */
void parts_begin_turn(struct replica *r);
/* Asks the parts that the turn has visited for their deadlines, and whether they may sleep. */
void parts_end_turn(struct replica *r);
/* For parts_is_awake(). */
void parts_report_skip(struct replica *r, enum row row, part_step *step) __attribute__((cold));

/* If the part sleeps, an audit gets `step`. Without an audit, a sleeping part costs one test of a byte. */
static inline bool parts_is_awake(struct replica *r, enum row row, part_step *step)
{
	const uint8_t reasons = r->schedule->wakes_on[row] & r->wakes;

	if (__builtin_expect(reasons == 0, true))
		return false;
	if (reasons == WAKE_AUDIT)
		parts_report_skip(r, row, step);
	return reasons != WAKE_AUDIT;
}

/* Calls a step of a part, unless that part sleeps. */
static inline void parts_visit(struct replica *r, enum row row, part_step *step)
{
	if (parts_is_awake(r, row, step))
		step(r);
}

#endif
