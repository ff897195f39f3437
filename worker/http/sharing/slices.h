#ifndef WORKER_HTTP_SHARING_SLICES_H
#define WORKER_HTTP_SHARING_SLICES_H

#include "common/fair_queue.h"
#include "common/os/loop.h"

/*
 * Divides the time of the loop among clients (docs/decisions/0073). In each turn a client may work at once for a *slice* of time.
 * Its further work waits as *tasks* in a fair queue, of which one slice runs between two turns. So a turn stays short, however many
 * connections of one client are ready. While only one client is active, nothing is timed and nothing waits.
 */

/* Begin with zeroed memory, and set `flow`. */
struct slice_client {
	uint64_t flow; /* common/net/flow.h */
	size_t waiting; /* its tasks in the queue */
	uint64_t turn; /* the turn that `spent` is of */
	struct span spent;
};

/* Begin with zeroed memory, and set the fields up to `arg`. */
struct slice_task {
	struct slices *slices;
	struct slice_client *client;
	void (*run)(void *arg); /* may free the task and its client */
	void *arg;
	struct fair_item item;
	struct instant deferred_at;
};

struct slices {
	struct loop *loop;
	struct fair_queue *queue;
	uint64_t turn;
	uint64_t last_flow; /* of the client that has worked last */
	struct instant shared_until; /* until then more than one client counts as active */

	unsigned depth; /* of slices_enter(); 0: no work is being timed */
	struct slice_client *working; /* whose work that is; NULL: the client is gone */
	struct instant begun, ends;
	struct span waited; /* by the task that is running, for its turn; 0: none is running */
};

/* Uses loop_between_turns(). */
void slices_init(struct slices *s, struct loop *l);
/* No task may wait. */
void slices_fini(struct slices *s);
/* Call it before a client is freed. None of its tasks may wait. */
void slices_forget(struct slices *s, const struct slice_client *client);

/* Returns true if the task's client may work now. Call slices_leave() after that work. Work that is nested in other work always
 * may, and counts as a part of that. */
bool slices_enter(const struct slice_task *task);
void slices_leave(struct slices *s);
/* Has the work that is under way used up its slice? It should then defer its rest. */
bool slices_is_over(const struct slices *s);

/* Has the task run once, in its client's turn. Does nothing if it waits already. */
void slices_defer(struct slice_task *task);
/* Does nothing if the task does not wait. */
void slices_withdraw(struct slice_task *task);

#endif
