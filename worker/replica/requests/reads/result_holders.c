#include "worker/replica/requests/reads/result_holders.h"

#include <sys/param.h>

/* Takes up to `bytes` from the holder that has the least. */
static void relieve_least_holder(struct result_holders *all, size_t bytes)
{
	struct result_holder *least = &all->list[0];

	for (size_t i = 1; i < all->count; i++)
		if (all->list[i].bytes < least->bytes)
			least = &all->list[i];
	bytes = MIN(bytes, least->bytes);
	all->bytes -= bytes;
	least->bytes -= bytes;
	if (least->bytes == 0)
		*least = all->list[--all->count];
}

/* Returns all->count if the client holds nothing. */
static size_t find_holder(const struct result_holders *all, uint64_t flow)
{
	size_t i = 0;

	while (i < all->count && all->list[i].flow != flow)
		i++;
	return i;
}

void result_holders_add(struct result_holders *all, uint64_t flow, size_t bytes)
{
	size_t i = find_holder(all, flow);

	if (i == RESULT_HOLDERS_MAX) {
		relieve_least_holder(all, SIZE_MAX);
		i = all->count;
	}
	if (i == all->count)
		all->list[all->count++] = (struct result_holder){ .flow = flow };
	all->list[i].bytes += bytes;
	all->bytes += bytes;
}

void result_holders_settle(struct result_holders *all, size_t untaken)
{
	while (all->bytes > untaken)
		relieve_least_holder(all, all->bytes - untaken);
}

size_t result_holders_bytes(const struct result_holders *all, uint64_t flow)
{
	size_t i = find_holder(all, flow);

	return i < all->count ? all->list[i].bytes : 0;
}
