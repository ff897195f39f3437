#include "worker/replica/requests/writes/charges.h"

#include <sys/param.h>

/* Far above any cost. An allowance comes from another node, and must not let a sum overflow. */
#define ALLOWANCE_MAX ((uint64_t)1 << 40)

uint64_t charge_of_command(const struct kv_command *c)
{
	return MIN(c->allowance, ALLOWANCE_MAX) + c->token.size + c->txn.size;
}

void charges_init(struct charges *c, uint64_t step)
{
	*c = (struct charges){ .step = step, .count = 1 };
}

static const struct charge_mark *charge_mark_at(const struct charges *c, size_t i)
{
	return &c->marks[(c->first + i) % CHARGE_MARKS];
}

void charges_add(struct charges *c, struct raft_pos pos, uint64_t bytes)
{
	while (c->count > 1 && charge_mark_at(c, c->count - 1)->index >= pos.index)
		c->count--;
	c->last = pos;
	c->total += bytes;
	if (c->total - charge_mark_at(c, c->count - 1)->total < c->step)
		return;
	if (c->count == CHARGE_MARKS) {
		c->first = (c->first + 1) % CHARGE_MARKS;
		c->count--;
	}
	c->marks[(c->first + c->count++) % CHARGE_MARKS] = (struct charge_mark){ pos.index, c->total };
}

uint64_t charges_after(const struct charges *c, uint64_t index)
{
	size_t low = 0, high = c->count - 1;

	if (index >= c->last.index)
		return 0;
	while (low < high) {
		size_t middle = (low + high + 1) / 2;

		if (charge_mark_at(c, middle)->index <= index)
			low = middle;
		else
			high = middle - 1;
	}
	return c->total - charge_mark_at(c, low)->total;
}
