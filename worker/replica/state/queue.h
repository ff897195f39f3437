#ifndef WORKER_REPLICA_STATE_QUEUE_H
#define WORKER_REPLICA_STATE_QUEUE_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/work.h"

/*
 * The one queue to the state lane (docs/decisions/0067). All work on the state machine passes it, and names its class.
 *
 * Entries and small reads are *quick*, and go to the lane at once. Large reads and background work are *slow*: the lane gets one of
 * them at a time, when it is idle or has had a turn of quick work (docs/decisions/0069). The parts rely on these rules:
 *
 * 1. Work runs after all quick work and all barriers that were submitted before it. So a read follows the entries before it.
 * 2. A barrier overtakes nothing: a scan has ended before an image replaces its state.
 * 3. Quick work runs in order, and so does slow work. So a survey of the leases sees the renewals before it.
 * 4. The loop takes results in the order in which the work ran. So r->meta and r->table are then those that the work has seen.
 */
enum state_class {
	STATE_APPLY, /* entries */
	STATE_BARRIER, /* other work that must happen at an exact place between them */
	STATE_SMALL_READ, /* gets, renewals and surveys of the leases */
	STATE_LARGE_READ, /* lists, reads of the past, and the slices of a scan */
	STATE_BACKGROUND, /* commits, the window, the collector, scrubs, rebuilds and purges */
	STATE_CLASSES
};

/* Starts the lane. `finish` runs at the end of each of its turns, as in work_lane_new(). */
void state_queue_start(struct replica *r, const struct work_finish *finish);
/* As work_lane_end() and work_lane_free(). The first returns false if the lane was never started. */
bool state_queue_end(struct replica *r);
void state_queue_free(struct replica *r);

/* The lane uses `w` until its done() is called. */
void state_queue_submit(
    struct replica *r, enum state_class work_class, const struct work_kind *kind, struct work *w);
/* Call it at the end of each turn. Gives the lane the slow work that is due. */
void state_queue_turn(struct replica *r);
struct instant state_queue_deadline(const struct replica *r);
/* Calls done() for all completed work. */
void state_queue_take_over(struct replica *r);
/* The number of works of this class that were submitted and not taken over yet. */
size_t state_queue_count(const struct replica *r, enum state_class work_class);

#endif
