#include "worker/http/sharing/slices.h"

#include <assert.h>

#include "common/net/flow.h"

/* A request passes the loop twice, and may wait for a slice each time. Shorter slices make smaller batches for the consensus worker. */
#define SLICE_NS ((int64_t)250 * 1000)

/* A client counts as active for this long, so that one with few requests finds the turns short too. Deferring costs system
 * calls, so a rare probe must not keep it going. */
#define ACTIVE_MS 3000

static void begin_timing(struct slices *s, struct slice_client *client, struct instant now, int64_t left_ns)
{
	s->depth = 1;
	s->working = client;
	s->begun = now;
	s->ends = instant_add(now, (struct span){ left_ns });
}

/* Returns the time at its end. */
static struct instant run_slice_task(
    struct slices *s, struct slice_task *task, struct instant now, int64_t left_ns)
{
	uint64_t flow = task->client->flow;

	assert(s->depth == 0 && task->client->waiting > 0);
	task->client->waiting--;
	fair_queue_take(s->queue, &task->item);
	begin_timing(s, task->client, now, left_ns);
	s->waited = instant_between(task->deferred_at, now);
	task->run(task->arg);
	s->waited.ns = 0;
	s->depth = 0;
	now = clock_now();
	fair_queue_charge(s->queue, flow, (uint64_t)instant_between(s->begun, now).ns);
	return now;
}

/* Returns true if it has run a task. */
static bool run_waiting_tasks(void *arg)
{
	struct slices *s = arg;
	struct instant now, ends;
	struct fair_item *first;

	s->turn++;
	if (fair_queue_count(s->queue) == 0)
		return false;
	now = clock_now();
	ends = instant_add(now, (struct span){ SLICE_NS });
	while (!instant_passed(ends, now) && (first = fair_queue_first(s->queue)) != NULL)
		now = run_slice_task(s, first->owner, now, instant_between(now, ends).ns);
	return true;
}

void slices_init(struct slices *s, struct loop *l)
{
	*s = (struct slices){ .loop = l, .queue = fair_queue_new() };
	loop_between_turns(l, run_waiting_tasks, s);
}

void slices_fini(struct slices *s)
{
	assert(fair_queue_count(s->queue) == 0);
	loop_between_turns(s->loop, NULL, NULL);
	fair_queue_free(s->queue);
}

void slices_forget(struct slices *s, const struct slice_client *client)
{
	assert(client->waiting == 0);
	if (s->working == client)
		s->working = NULL;
}

/* Notes that this client is active. Returns true if another one is, too. */
static bool is_loop_shared(struct slices *s, const struct slice_client *client)
{
	if (client->flow != s->last_flow && s->last_flow != FLOW_NONE)
		s->shared_until = instant_add(loop_now(s->loop), span_ms(ACTIVE_MS));
	s->last_flow = client->flow;
	return !instant_passed(s->shared_until, loop_now(s->loop));
}

bool slices_enter(const struct slice_task *task)
{
	struct slices *s = task->slices;
	struct slice_client *client = task->client;
	bool shared;

	if (s->depth > 0) {
		s->depth++;
		return true;
	}
	shared = is_loop_shared(s, client);
	if (client->waiting > 0)
		return false;
	if (!shared)
		return true;
	if (client->turn != s->turn) {
		client->turn = s->turn;
		client->spent.ns = 0;
	}
	if (client->spent.ns >= SLICE_NS)
		return false;
	begin_timing(s, client, clock_now(), SLICE_NS - client->spent.ns);
	return true;
}

void slices_leave(struct slices *s)
{
	if (s->depth > 0 && --s->depth == 0 && s->working != NULL)
		s->working->spent.ns += instant_between(s->begun, clock_now()).ns;
}

bool slices_is_over(const struct slices *s)
{
	return s->depth > 0 && instant_passed(s->ends, clock_now());
}

void slices_defer(struct slice_task *task)
{
	if (task->item.flow != NULL)
		return;
	task->item.owner = task;
	task->deferred_at = loop_now(task->slices->loop);
	task->client->waiting++;
	fair_queue_push(task->slices->queue, task->client->flow, &task->item);
}

void slices_withdraw(struct slice_task *task)
{
	if (task->item.flow == NULL)
		return;
	assert(task->client->waiting > 0);
	task->client->waiting--;
	fair_queue_remove(task->slices->queue, &task->item);
}
