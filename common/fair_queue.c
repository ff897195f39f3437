#include "common/fair_queue.h"

#include <assert.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "common/mem.h"

struct fair_place {
	uint64_t time, serial;
};

struct fair_flow {
	uint64_t key;
	uint64_t time; /* virtual; must not change while the flow is in the tree */
	uint64_t serial; /* orders flows of equal time: the one that has waited longer goes first */
	struct fair_place left; /* where it stood before the items that were taken since its last charge */
	bool may_return; /* there are such items */
	bool is_newcomer; /* it owed nothing when it last began to wait */
	TAILQ_HEAD(fair_items, fair_item) items; /* if it has any, the flow is in `waiting`, else in `idle` */
	RB_ENTRY(fair_flow) in_waiting;
	TAILQ_ENTRY(fair_flow) in_idle;
	UT_hash_handle hh;
};

struct fair_queue {
	uint64_t time; /* virtual: at which the last item taken has started, or later (note_fair_work()) */
	uint64_t serial;
	struct fair_flow *by_key;
	struct fair_flow *recent; /* spares a lone flow the hash table; may be NULL */
	RB_HEAD(fair_order, fair_flow) waiting;
	TAILQ_HEAD(, fair_flow) idle; /* the one that was used longest ago is first */
	size_t item_count, waiting_count, idle_count;
};

static int compare_fair_flows(const struct fair_flow *a, const struct fair_flow *b)
{
	if (a->time != b->time)
		return a->time < b->time ? -1 : 1;
	return (a->serial > b->serial) - (a->serial < b->serial);
}

/* NOLINTNEXTLINE: the library's code */
RB_GENERATE_INTERNAL(fair_order, fair_flow, in_waiting, compare_fair_flows, __attribute__((unused)) static)

struct fair_queue *fair_queue_new(void)
{
	struct fair_queue *q = xcalloc(1, sizeof(*q));

	TAILQ_INIT(&q->idle);
	return q;
}

void fair_queue_free(struct fair_queue *q)
{
	struct fair_flow *f, *next;

	if (q == NULL)
		return;
	f = q->by_key;
	HASH_CLEAR(hh, q->by_key);
	for (; f != NULL; f = next) {
		next = f->hh.next;
		free(f);
	}
	free(q);
}

/* --- flows --- */

static struct fair_flow *find_fair_flow(struct fair_queue *q, uint64_t key)
{
	if (q->recent == NULL || q->recent->key != key)
		HASH_FIND(hh, q->by_key, &key, sizeof(key), q->recent);
	return q->recent;
}

/* Takes a flow out of the tree or the list, so that its time and its items may change. */
static void detach_fair_flow(struct fair_queue *q, struct fair_flow *f)
{
	if (TAILQ_EMPTY(&f->items)) {
		TAILQ_REMOVE(&q->idle, f, in_idle);
		q->idle_count--;
	} else {
		RB_REMOVE(fair_order, &q->waiting, f);
		q->waiting_count--;
	}
}

static void forget_fair_flow(struct fair_queue *q, struct fair_flow *f)
{
	detach_fair_flow(q, f);
	HASH_DEL(q->by_key, f);
	q->recent = NULL;
	free(f);
}

static void attach_fair_flow(struct fair_queue *q, struct fair_flow *f)
{
	if (TAILQ_EMPTY(&f->items)) {
		TAILQ_INSERT_TAIL(&q->idle, f, in_idle);
		if (++q->idle_count > FAIR_QUEUE_IDLE_MAX)
			forget_fair_flow(q, TAILQ_FIRST(&q->idle));
		return;
	}
	f->time = MAX(f->time, q->time);
	f->serial = q->serial++;
	RB_INSERT(fair_order, &q->waiting, f);
	q->waiting_count++;
	assert(q->waiting_count <= q->item_count);
}

static struct fair_flow *find_or_add_fair_flow(struct fair_queue *q, uint64_t key)
{
	struct fair_flow *f = find_fair_flow(q, key);

	if (f != NULL)
		return f;
	f = xcalloc(1, sizeof(*f));
	f->key = key;
	TAILQ_INIT(&f->items);
	HASH_ADD(hh, q->by_key, key, sizeof(f->key), f);
	attach_fair_flow(q, f);
	return f;
}

/* Flows that come, take one turn and go all start at the queue's time, so their starts never move it. Their work does: by the
 * share that each waiting flow would have got meanwhile. */
static void note_fair_work(struct fair_queue *q, const struct fair_flow *f, uint64_t cost)
{
	if (f->is_newcomer && TAILQ_EMPTY(&f->items) && q->waiting_count > 0)
		q->time += howmany(cost, q->waiting_count + 1);
}

void fair_queue_charge(struct fair_queue *q, uint64_t flow, uint64_t cost)
{
	struct fair_flow *f = find_or_add_fair_flow(q, flow);

	/* Work that has held up nobody must not add up to a debt. */
	if (q->item_count == 0)
		q->time = MAX(q->time, f->time);
	detach_fair_flow(q, f);
	f->time = MAX(f->time, q->time) + cost;
	f->may_return = false;
	note_fair_work(q, f, cost);
	attach_fair_flow(q, f);
}

/* --- items --- */

static void return_fair_flow(struct fair_queue *q, struct fair_flow *f)
{
	RB_REMOVE(fair_order, &q->waiting, f);
	f->time = f->left.time;
	f->serial = f->left.serial;
	f->may_return = false;
	RB_INSERT(fair_order, &q->waiting, f);
}

static void add_fair_item(struct fair_queue *q, uint64_t flow, struct fair_item *item, bool at_front)
{
	struct fair_flow *f = find_or_add_fair_flow(q, flow);
	bool was_idle = TAILQ_EMPTY(&f->items);

	assert(item->flow == NULL);
	if (was_idle)
		detach_fair_flow(q, f);
	if (at_front)
		TAILQ_INSERT_HEAD(&f->items, item, in_flow);
	else
		TAILQ_INSERT_TAIL(&f->items, item, in_flow);
	item->flow = f;
	q->item_count++;
	if (was_idle)
		attach_fair_flow(q, f);
	if (at_front && f->may_return)
		return_fair_flow(q, f);
	else if (was_idle)
		f->is_newcomer = f->time == q->time;
}

void fair_queue_push(struct fair_queue *q, uint64_t flow, struct fair_item *item)
{
	add_fair_item(q, flow, item, false);
}

void fair_queue_push_front(struct fair_queue *q, uint64_t flow, struct fair_item *item)
{
	add_fair_item(q, flow, item, true);
}

static void unlink_fair_item(struct fair_queue *q, struct fair_item *item)
{
	TAILQ_REMOVE(&item->flow->items, item, in_flow);
	item->flow = NULL;
	q->item_count--;
}

void fair_queue_take(struct fair_queue *q, struct fair_item *item)
{
	struct fair_flow *f = item->flow;

	detach_fair_flow(q, f);
	unlink_fair_item(q, item);
	if (!f->may_return)
		f->left = (struct fair_place){ f->time, f->serial };
	f->may_return = true;
	/* A flow that was skipped for a while has fallen behind the queue's time. It gets no burst for that. */
	q->time = MAX(q->time, f->time);
	f->time = q->time + item->cost;
	note_fair_work(q, f, item->cost);
	attach_fair_flow(q, f);
}

void fair_queue_remove(struct fair_queue *q, struct fair_item *item)
{
	struct fair_flow *f = item->flow;
	bool is_last;

	if (f == NULL)
		return;
	/* While a flow has other items, it keeps its place. */
	is_last = TAILQ_FIRST(&f->items) == TAILQ_LAST(&f->items, fair_items);
	if (is_last)
		detach_fair_flow(q, f);
	unlink_fair_item(q, item);
	if (is_last)
		attach_fair_flow(q, f);
}

static struct fair_item *head_of_fair_flow(const struct fair_flow *f)
{
	return f == NULL ? NULL : TAILQ_FIRST(&f->items);
}

struct fair_item *fair_queue_first(const struct fair_queue *q)
{
	struct fair_order tree = q->waiting; /* the library takes no constant tree */

	assert(RB_EMPTY(&tree) == (q->item_count == 0));
	return head_of_fair_flow(RB_MIN(fair_order, &tree));
}

struct fair_item *fair_queue_skip(const struct fair_item *item)
{
	return head_of_fair_flow(RB_NEXT(fair_order, NULL, item->flow));
}

struct fair_item *fair_queue_newest(struct fair_queue *q, uint64_t flow)
{
	const struct fair_flow *f = find_fair_flow(q, flow);

	return f == NULL ? NULL : TAILQ_LAST(&f->items, fair_items);
}

uint64_t fair_queue_debt(const struct fair_queue *q, const struct fair_item *item)
{
	return item->flow->time - MIN(item->flow->time, q->time);
}

size_t fair_queue_count(const struct fair_queue *q)
{
	return q->item_count;
}

size_t fair_queue_flows(const struct fair_queue *q)
{
	return q->waiting_count;
}
