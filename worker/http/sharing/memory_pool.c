#include "worker/http/sharing/memory_pool.h"

#include <assert.h>
#include <sys/param.h>

#include "common/net/flow.h"

/* What a client has in all processes. */
struct client_use {
	size_t bytes, own_bytes;
	size_t rivals; /* other processes in which it waits */
};

void memory_pool_init(struct memory_pool *p, struct memory_board board, size_t limit)
{
	*p = (struct memory_pool){ .board = board, .limit = limit, .waiting = fair_queue_new() };
}

void memory_pool_fini(struct memory_pool *p)
{
	fair_queue_free(p->waiting);
	p->waiting = NULL;
}

size_t memory_pool_taken(const struct memory_pool *p)
{
	size_t taken = 0;

	for (uint32_t i = 0, count = *p->board.count; i < count; i++)
		taken += p->board.slots[i].total;
	return taken;
}

size_t memory_pool_left(const struct memory_pool *p)
{
	size_t taken = memory_pool_taken(p);

	return taken < p->limit ? p->limit - taken : 0;
}

size_t memory_pool_largest(const struct memory_pool *p)
{
	return p->limit / 4 * 3;
}

size_t memory_pool_neediest(const struct memory_pool *p)
{
	size_t least = SIZE_MAX;

	for (size_t client = 0; client < (size_t)1 << MEMORY_CLIENT_BITS; client++) {
		size_t bytes = 0;
		bool waits = false;

		for (uint32_t i = 0, count = *p->board.count; i < count; i++) {
			uint64_t cell = p->board.slots[i].clients[client];

			bytes += cell / 2;
			waits |= (cell & 1) != 0;
		}
		if (waits)
			least = MIN(least, bytes);
	}
	return least;
}

void memory_allotment_assign(struct memory_allotment *a, struct memory_pool *p, uint64_t flow)
{
	if (a->bytes > 0 || memory_allotment_waits(a))
		return;
	a->pool = p;
	a->client = flow_bucket(flow, MEMORY_CLIENT_BITS);
}

void memory_allotment_set(struct memory_allotment *a, size_t bytes)
{
	struct memory_slot *own;

	if (bytes == a->bytes)
		return;
	own = a->pool->board.own;
	own->total += bytes - a->bytes;
	own->clients[a->client] += 2 * (bytes - a->bytes);
	a->pool->has_freed |= bytes < a->bytes;
	a->bytes = bytes;
}

static bool has_waiting_allotments(const struct memory_allotment *a)
{
	return fair_queue_newest(a->pool->waiting, a->client) != NULL;
}

static void publish_waiting(const struct memory_allotment *a)
{
	_Atomic uint64_t *cell = &a->pool->board.own->clients[a->client];

	*cell = (*cell & ~UINT64_C(1)) | has_waiting_allotments(a);
}

static struct client_use find_client_use(const struct memory_allotment *a)
{
	const struct memory_board *b = &a->pool->board;
	struct client_use use = { .own_bytes = b->own->clients[a->client] / 2 };

	for (uint32_t i = 0, count = *b->count; i < count; i++) {
		uint64_t cell = b->slots[i].clients[a->client];

		use.bytes += cell / 2;
		use.rivals += &b->slots[i] != b->own && (cell & 1) != 0;
	}
	return use;
}

static bool is_within_share(const struct memory_allotment *a, size_t bytes)
{
	struct client_use use = find_client_use(a);
	size_t more = bytes - a->bytes, left = memory_pool_left(a->pool);

	if (more > left)
		return false;
	left -= more;
	if (use.own_bytes == a->bytes || bytes <= MEMORY_SMALL_ALLOTMENT_BYTES)
		return use.bytes + more <= 3 * left;
	/* A process hears first of what it has freed itself. Without the second rule it could keep all of the client's share. */
	return use.bytes + more <= left && (use.own_bytes + more) * (1 + use.rivals) <= left;
}

/* Of two processes that raise allotments at once, at least one sees the other's, because each writes before it reads. */
static bool raise_allotment(struct memory_allotment *a, size_t bytes)
{
	size_t before = a->bytes;

	bytes = MIN(bytes, memory_pool_largest(a->pool));
	if (bytes <= before)
		return true;
	if (!is_within_share(a, bytes))
		return false;
	memory_allotment_set(a, bytes);
	if (memory_pool_taken(a->pool) <= a->pool->limit)
		return true;
	memory_allotment_set(a, before);
	return false;
}

bool memory_allotment_try(struct memory_allotment *a, size_t bytes)
{
	/* An allotment that has the most that there is must not wait behind those that wait for it. */
	bytes = MIN(bytes, memory_pool_largest(a->pool));
	if (bytes > a->bytes && bytes > MEMORY_SMALL_ALLOTMENT_BYTES && has_waiting_allotments(a))
		return false;
	return raise_allotment(a, bytes);
}

size_t memory_allotment_most(const struct memory_allotment *a)
{
	size_t allowed = 3 * memory_pool_left(a->pool), held = find_client_use(a).bytes;

	return a->bytes + (allowed > held ? (allowed - held) / 4 : 0);
}

size_t memory_allotment_client_bytes(const struct memory_allotment *a)
{
	return find_client_use(a).bytes;
}

void memory_allotment_wait(
    struct memory_allotment *a, size_t bytes, void (*granted)(struct memory_allotment *a))
{
	assert(!memory_allotment_waits(a));
	a->item = (struct fair_item){ .owner = a, .cost = bytes };
	a->granted = granted;
	a->pool->waits++;
	fair_queue_push(a->pool->waiting, a->client, &a->item);
	publish_waiting(a);
}

void memory_pool_grant(struct memory_pool *p)
{
	struct fair_item *item = fair_queue_first(p->waiting);

	while (item != NULL) {
		struct memory_allotment *a = item->owner;

		if (!raise_allotment(a, item->cost)) {
			item = fair_queue_skip(item);
			continue;
		}
		fair_queue_take(p->waiting, item);
		publish_waiting(a);
		a->granted(a);
		item = fair_queue_first(p->waiting);
	}
	p->has_freed = false;
}

void memory_allotment_cancel(struct memory_allotment *a)
{
	if (!memory_allotment_waits(a))
		return;
	fair_queue_remove(a->pool->waiting, &a->item);
	publish_waiting(a);
}

void memory_allotment_release(struct memory_allotment *a)
{
	memory_allotment_cancel(a);
	memory_allotment_set(a, 0);
}

void memory_allotment_move(struct memory_allotment *to, struct memory_allotment *from)
{
	memory_allotment_release(to);
	memory_allotment_cancel(from);
	*to = (struct memory_allotment){ .pool = from->pool, .client = from->client, .bytes = from->bytes };
	from->bytes = 0;
}
