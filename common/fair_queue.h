#ifndef COMMON_FAIR_QUEUE_H
#define COMMON_FAIR_QUEUE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

/*
 * A queue in which flows take turns by cost: start-time fair queueing (Goyal, Vin and Cheng, 1996). A flow is any 64-bit key,
 * usually a client (common/net/flow.h). The items of one flow keep their order.
 *
 * Each flow has a virtual time, which advances by the cost of what it has taken. The flow with the earliest time is next. A flow
 * that was idle begins at the time of the last item taken: it saves up nothing, and waits for at most one item of each other flow.
 * That time also advances with the work of such newcomers, so no stream of them starves a flow that is in debt.
 * The caller chooses the unit of cost. An operation takes O(log n) for n flows that wait. The queue allocates only for a flow
 * that it does not remember. It remembers those that wait, and at most FAIR_QUEUE_IDLE_MAX others.
 */
struct fair_queue;

#define FAIR_QUEUE_IDLE_MAX 1024

/* Lies in the caller's own struct. Zeroed memory is in no queue. */
struct fair_item {
	void *owner; /* for the caller; the queue never looks at it */
	uint64_t cost; /* as expected; the caller may change it while the item waits */
	struct fair_flow *flow; /* NULL: the item is in no queue */
	TAILQ_ENTRY(fair_item) in_flow;
};

struct fair_queue *fair_queue_new(void);
/* Accepts NULL. Items that still wait must not be used with any queue afterwards. */
void fair_queue_free(struct fair_queue *q);

/* Puts the item behind the others of its flow. Set `owner` and `cost` first. */
void fair_queue_push(struct fair_queue *q, uint64_t flow, struct fair_item *item);
/* Puts it before them. What the flow has taken since its last fair_queue_charge() counts as undone: it gets its place back. */
void fair_queue_push_front(struct fair_queue *q, uint64_t flow, struct fair_item *item);
/* Returns the item whose turn it is, and leaves it in the queue; NULL if that is empty. */
struct fair_item *fair_queue_first(const struct fair_queue *q);
/* Skips the flow of this item: returns the first item of the flow whose turn follows, or NULL. */
struct fair_item *fair_queue_skip(const struct fair_item *item);
/* Returns the item that the flow has pushed last; NULL if none of its items waits. */
struct fair_item *fair_queue_newest(struct fair_queue *q, uint64_t flow);

/* Removes any item that waits, and charges its cost to its flow. */
void fair_queue_take(struct fair_queue *q, struct fair_item *item);
/* Removes an item without a charge. Does nothing if it is in no queue. */
void fair_queue_remove(struct fair_queue *q, struct fair_item *item);
/* Charges a flow for work that has not waited here, or that has cost more than expected. While nothing waits, only the last
 * charge counts. */
void fair_queue_charge(struct fair_queue *q, uint64_t flow, uint64_t cost);

/* How much a newcomer could take before it is the turn of this waiting item's flow. */
uint64_t fair_queue_debt(const struct fair_queue *q, const struct fair_item *item);

/* The number of items that wait, and the number of their flows. */
size_t fair_queue_count(const struct fair_queue *q);
size_t fair_queue_flows(const struct fair_queue *q);

#endif
