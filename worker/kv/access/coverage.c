#include "worker/kv/access/coverage.h"

#include <stdlib.h>

static int compare_beginnings(const void *a, const void *b)
{
	return bytes_compare(((const struct range *)a)->from, ((const struct range *)b)->from);
}

static bool ends_no_later(struct range a, struct range b)
{
	return b.to.size == 0 || (a.to.size > 0 && bytes_compare(a.to, b.to) <= 0);
}

/* The ranges are in order, and there is at least one. */
static void join_neighbours(struct coverage *c)
{
	struct range *last = c->ranges;

	for (size_t i = 1; i < c->count; i++)
		if (last->to.size > 0 && bytes_compare(last->to, c->ranges[i].from) < 0)
			*++last = c->ranges[i];
		else if (ends_no_later(*last, c->ranges[i]))
			last->to = c->ranges[i].to;
	c->count = (size_t)(last - c->ranges) + 1;
	c->ranges = xreallocarray(c->ranges, c->count, sizeof(*c->ranges));
}

struct range coverage_range_of(const struct kv_grant *g, struct buf *room)
{
	const struct bytes none = { NULL, 0 };
	struct range range;

	if (!g->has_end)
		return range_of(SCOPE_PREFIX, g->prefix, none, room);
	range = range_of(g->end.size == 0 ? SCOPE_KEY : SCOPE_INTERVAL, g->prefix,
	    kv_end_is_open(g->end) ? none : g->end, room);
	/* No key is empty, so etcd's first key covers the prefix "" too. */
	range.from = kv_end_is_open(g->prefix) ? none : g->prefix;
	return range;
}

struct coverage coverage_of(struct bytes grants, enum kv_realm realm, unsigned rights)
{
	struct reader r = reader_of(grants);
	struct coverage c = { 0 };
	struct buf room = { 0 };
	struct range range;
	struct kv_grant g;

	while (kv_grant_get(&r, &g)) {
		if (g.realm != realm || (g.rights & rights) == 0)
			continue;
		c.ranges = xreallocarray(c.ranges, c.count + 1, sizeof(*c.ranges));
		c.ranges[c.count++] = range = coverage_range_of(&g, &room);
		wire_put_bytes(&c.ends, range.to);
	}
	/* Only now, because the buffer moves while it grows. */
	r = reader_of(buf_bytes(&c.ends));
	for (size_t i = 0; i < c.count; i++)
		c.ranges[i].to = wire_get_bytes(&r);
	if (c.count > 1) {
		qsort(c.ranges, c.count, sizeof(*c.ranges), compare_beginnings);
		join_neighbours(&c);
	}
	buf_free(&room);
	return c;
}

struct coverage coverage_join(const struct coverage *a, const struct coverage *b)
{
	struct coverage c = { .count = a->count + b->count };

	if (c.count == 0)
		return c;
	c.ranges = xreallocarray(NULL, c.count, sizeof(*c.ranges));
	for (size_t i = 0, j = 0; i + j < c.count;) {
		const bool takes_a =
		    j == b->count || (i < a->count && compare_beginnings(&a->ranges[i], &b->ranges[j]) < 0);

		c.ranges[i + j] = takes_a ? a->ranges[i] : b->ranges[j];
		i += takes_a;
		j += !takes_a;
	}
	join_neighbours(&c);
	return c;
}

void coverage_free(struct coverage *c)
{
	free(c->ranges);
	buf_free(&c->ends);
}

/* Returns the place of the last range that begins no later than the key, or else 0. */
static inline size_t find_nearest_range(const struct coverage *c, struct bytes key)
{
	size_t low = 0, high = c->count;

	while (high - low > 1) {
		const size_t middle = (low + high) / 2;

		if (bytes_compare(c->ranges[middle].from, key) <= 0)
			low = middle;
		else
			high = middle;
	}
	return low;
}

/* Unless it has ended at the first range, the search has compared the beginning already. */
static inline const struct range *find_covering(const struct coverage *c, struct bytes key)
{
	const size_t at = find_nearest_range(c, key);

	if (c->count == 0 || (at == 0 && bytes_compare(c->ranges[0].from, key) > 0))
		return NULL;
	return c->ranges[at].to.size == 0 || bytes_compare(key, c->ranges[at].to) < 0 ? &c->ranges[at] : NULL;
}

bool coverage_has_key(const struct coverage *c, struct bytes key)
{
	return find_covering(c, key) != NULL;
}

bool coverage_has_all(const struct coverage *c, struct range range)
{
	const struct range *around = find_covering(c, range.from);

	return around != NULL && ends_no_later(range, *around);
}

struct coverage coverage_within(const struct coverage *c, struct range range)
{
	size_t first = find_nearest_range(c, range.from), end = c->count;

	if (c->count == 0 || !range_ends_after(range, range.from))
		return (struct coverage){ 0 };
	first += !range_ends_after(c->ranges[first], range.from);
	if (range.to.size > 0) {
		end = find_nearest_range(c, range.to);
		end += range_ends_after(range, c->ranges[end].from);
	}
	return (struct coverage){ .ranges = c->ranges + first, .count = end - first };
}
