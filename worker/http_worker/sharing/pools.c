#include "worker/http_worker/sharing/pools.h"

#include <sys/param.h>

#include "common/limits/limit.h"

/* How often allotments that wait look for room that another worker has freed. */
#define POLL_MS 5
/* The other workers hear of this one's buffers in steps of this size. Below it, this one does not look at theirs. */
#define BUFFERS_STEP_BYTES ((size_t)256 * 1024)

struct pools {
	struct memory_pool bodies;
	struct memory_allotment buffered;
	struct loop_timer *timer;
	bool polls; /* the timer is set */
	uint64_t counted_waits;
};

static void on_pools_timer(void *arg)
{
	struct http *h = arg;

	h->pools->polls = false;
	memory_pool_grant(&h->pools->bodies);
	calls_resume(h);
}

static void open_pool(struct memory_pool *p, const struct worker *w, enum board_pool which)
{
	memory_pool_init(p, metric_board_memory(w->board, w->slot, which), 0);
}

void pools_start(struct http *h)
{
	struct pools *p = h->pools = xcalloc(1, sizeof(*p));

	open_pool(&h->responses, h->worker, POOL_RESPONSES);
	open_pool(&h->excess, h->worker, POOL_EXCESS);
	open_pool(&p->bodies, h->worker, POOL_BODIES);
	open_pool(&h->buffers, h->worker, POOL_BUFFERS);
	memory_allotment_assign(&p->buffered, &h->buffers, 0);
	p->timer = loop_timer_new(h->worker->loop, on_pools_timer, h);
	pools_reload(h);
}

void pools_reload(struct http *h)
{
	const struct conf *conf = h->worker->conf;

	/* The consensus worker has a copy of each, and refuses requests beyond request_bytes. */
	h->pools->bodies.limit =
	    MIN(limit_size(LIMIT_BODY_MEMORY, conf->limits_memory), conf->limits_request_bytes / 2);
	h->buffers.limit = conf->limits_request_bytes;
	pacing_set_limits(h, conf->limits_memory - h->pools->bodies.limit, conf->limits_sort_memory);
}

struct memory_pool *pools_for_bodies(struct http *h)
{
	return &h->pools->bodies;
}

bool pools_are_awaited(const struct http *h)
{
	return memory_pool_neediest(&h->responses) != SIZE_MAX ||
	       memory_pool_neediest(&h->excess) != SIZE_MAX ||
	       memory_pool_neediest(&h->pools->bodies) != SIZE_MAX;
}

static bool is_nearly_full(const struct memory_pool *p)
{
	return memory_pool_taken(p) > memory_pool_largest(p);
}

bool pools_are_nearly_full(const struct http *h)
{
	return is_nearly_full(&h->responses) || is_nearly_full(&h->excess) || is_nearly_full(&h->buffers);
}

static void share_buffers(struct http *h)
{
	struct pools *p = h->pools;
	size_t own = server_buffered(h->server) / BUFFERS_STEP_BYTES * BUFFERS_STEP_BYTES;

	memory_allotment_set(&p->buffered, own);
	server_set_elsewhere(h->server, own > 0 ? memory_pool_taken(&h->buffers) - own : 0);
}

static bool can_grant(const struct memory_pool *p)
{
	return p->has_freed && fair_queue_count(p->waiting) > 0;
}

void pools_end_turn(struct http *h)
{
	struct metrics *m = h->worker->metrics;
	struct pools *p = h->pools;
	size_t waiting = fair_queue_count(h->responses.waiting) + fair_queue_count(p->bodies.waiting) +
			 fair_queue_count(h->excess.waiting) + fair_queue_count(h->buffers.waiting);
	uint64_t waits = h->responses.waits + h->excess.waits + p->bodies.waits;

	share_buffers(h);
	metric_set(m->memory_response_bytes, h->responses.board.own->total);
	metric_set(m->memory_excess_bytes, h->excess.board.own->total);
	metric_set(m->memory_body_bytes, p->bodies.board.own->total);
	metric_set(m->memory_waiting, waiting);
	metric_add(m->memory_waits_total, waits - p->counted_waits);
	p->counted_waits = waits;
	if (!TAILQ_EMPTY(&h->calls.resumed) || can_grant(&h->responses) || can_grant(&h->excess) ||
	    can_grant(&p->bodies))
		loop_timer_set(p->timer, http_now(h));
	else if (waiting > 0 && !p->polls)
		loop_timer_set(p->timer, instant_add(http_now(h), span_ms(POLL_MS)));
	p->polls |= waiting > 0;
}
