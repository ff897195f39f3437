#include "worker/http/sharing/memory_pool.h"

#include <assert.h>
#include <sys/param.h>

#include "common/net/flow.h"

/* What a client has in all processes. */
struct client_use {
	size_t bytes, own_bytes;
	size_t rivals; /* other processes in which it waits */
};

void memory_pool_init(struct memory_pool *p, struct memory_ledger ledger, size_t limit)
{
	*p = (struct memory_pool){ .ledger = ledger, .limit = limit, .waiting = fair_queue_new() };
}

void memory_pool_fini(struct memory_pool *p)
{
	fair_queue_free(p->waiting);
	p->waiting = NULL;
}

size_t memory_pool_taken(const struct memory_pool *p)
{
	size_t taken = 0;

	for (uint32_t i = 0, count = *p->ledger.count; i < count; i++)
		taken += p->ledger.accounts[i].total;
	return taken;
}

size_t memory_pool_unclaimed(const struct memory_pool *p)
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

		for (uint32_t i = 0, count = *p->ledger.count; i < count; i++) {
			uint64_t cell = p->ledger.accounts[i].clients[client];

			bytes += cell / 2;
			waits |= (cell & 1) != 0;
		}
		if (waits)
			least = MIN(least, bytes);
	}
	return least;
}

void memory_claim_assign(struct memory_claim *c, struct memory_pool *p, uint64_t flow)
{
	if (c->bytes > 0 || memory_claim_waits(c))
		return;
	c->pool = p;
	c->client = flow_bucket(flow, MEMORY_CLIENT_BITS);
}

void memory_claim_set(struct memory_claim *c, size_t bytes)
{
	struct memory_account *own;

	if (bytes == c->bytes)
		return;
	own = c->pool->ledger.own;
	own->total += bytes - c->bytes;
	own->clients[c->client] += 2 * (bytes - c->bytes);
	c->pool->has_freed |= bytes < c->bytes;
	c->bytes = bytes;
}

static bool has_waiting_claims(const struct memory_claim *c)
{
	return fair_queue_newest(c->pool->waiting, c->client) != NULL;
}

static void publish_waiting(const struct memory_claim *c)
{
	_Atomic uint64_t *cell = &c->pool->ledger.own->clients[c->client];

	*cell = (*cell & ~UINT64_C(1)) | has_waiting_claims(c);
}

static struct client_use find_client_use(const struct memory_claim *c)
{
	const struct memory_ledger *l = &c->pool->ledger;
	struct client_use use = { .own_bytes = l->own->clients[c->client] / 2 };

	for (uint32_t i = 0, count = *l->count; i < count; i++) {
		uint64_t cell = l->accounts[i].clients[c->client];

		use.bytes += cell / 2;
		use.rivals += &l->accounts[i] != l->own && (cell & 1) != 0;
	}
	return use;
}

static bool is_within_share(const struct memory_claim *c, size_t bytes)
{
	struct client_use use = find_client_use(c);
	size_t more = bytes - c->bytes, left = memory_pool_unclaimed(c->pool);

	if (more > left)
		return false;
	left -= more;
	if (use.own_bytes == c->bytes || bytes <= MEMORY_SMALL_CLAIM_BYTES)
		return use.bytes + more <= 3 * left;
	/* A process hears first of what it has freed itself. Without the second rule it could keep all of the client's share. */
	return use.bytes + more <= left && (use.own_bytes + more) * (1 + use.rivals) <= left;
}

/* Of two processes that raise claims at once, at least one sees the other's, because each writes before it reads. */
static bool raise_claim(struct memory_claim *c, size_t bytes)
{
	size_t before = c->bytes;

	bytes = MIN(bytes, memory_pool_largest(c->pool));
	if (bytes <= before)
		return true;
	if (!is_within_share(c, bytes))
		return false;
	memory_claim_set(c, bytes);
	if (memory_pool_taken(c->pool) <= c->pool->limit)
		return true;
	memory_claim_set(c, before);
	return false;
}

bool memory_claim_try(struct memory_claim *c, size_t bytes)
{
	/* A claim that has the most that there is must not wait behind those that wait for it. */
	bytes = MIN(bytes, memory_pool_largest(c->pool));
	if (bytes > c->bytes && bytes > MEMORY_SMALL_CLAIM_BYTES && has_waiting_claims(c))
		return false;
	return raise_claim(c, bytes);
}

size_t memory_claim_most(const struct memory_claim *c)
{
	size_t allowed = 3 * memory_pool_unclaimed(c->pool), held = find_client_use(c).bytes;

	return c->bytes + (allowed > held ? (allowed - held) / 4 : 0);
}

size_t memory_claim_client_bytes(const struct memory_claim *c)
{
	return find_client_use(c).bytes;
}

void memory_claim_wait(struct memory_claim *c, size_t bytes, void (*granted)(struct memory_claim *c))
{
	assert(!memory_claim_waits(c));
	c->item = (struct fair_item){ .owner = c, .cost = bytes };
	c->granted = granted;
	c->pool->waits++;
	fair_queue_push(c->pool->waiting, c->client, &c->item);
	publish_waiting(c);
}

void memory_pool_grant(struct memory_pool *p)
{
	struct fair_item *item = fair_queue_first(p->waiting);

	while (item != NULL) {
		struct memory_claim *c = item->owner;

		if (!raise_claim(c, item->cost)) {
			item = fair_queue_skip(item);
			continue;
		}
		fair_queue_take(p->waiting, item);
		publish_waiting(c);
		c->granted(c);
		item = fair_queue_first(p->waiting);
	}
	p->has_freed = false;
}

void memory_claim_cancel(struct memory_claim *c)
{
	if (!memory_claim_waits(c))
		return;
	fair_queue_remove(c->pool->waiting, &c->item);
	publish_waiting(c);
}

void memory_claim_release(struct memory_claim *c)
{
	memory_claim_cancel(c);
	memory_claim_set(c, 0);
}

void memory_claim_move(struct memory_claim *to, struct memory_claim *from)
{
	memory_claim_release(to);
	memory_claim_cancel(from);
	*to = (struct memory_claim){ .pool = from->pool, .client = from->client, .bytes = from->bytes };
	from->bytes = 0;
}
