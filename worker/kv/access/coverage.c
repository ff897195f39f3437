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

static void join_neighbours(struct coverage *c)
{
	struct range *last = c->ranges;

	qsort(c->ranges, c->count, sizeof(*c->ranges), compare_beginnings);
	for (size_t i = 1; i < c->count; i++)
		if (last->to.size > 0 && bytes_compare(last->to, c->ranges[i].from) < 0)
			*++last = c->ranges[i];
		else if (ends_no_later(*last, c->ranges[i]))
			last->to = c->ranges[i].to;
	c->count = (size_t)(last - c->ranges) + 1;
}

struct coverage coverage_of(struct bytes grants, enum kv_realm realm, unsigned rights)
{
	struct reader r = reader_of(grants);
	struct coverage c = { 0 };
	struct buf room = { 0 };
	struct kv_grant g;

	while (kv_grant_get(&r, &g)) {
		if (g.realm != realm || (g.rights & rights) == 0)
			continue;
		c.ranges = xreallocarray(c.ranges, c.count + 1, sizeof(*c.ranges));
		c.ranges[c.count++].from = g.prefix;
		wire_put_bytes(
		    &c.ends, range_of(SCOPE_PREFIX, g.prefix, (struct bytes){ NULL, 0 }, &room).to);
	}
	/* Only now, because the buffer moves while it grows. */
	r = reader_of(buf_bytes(&c.ends));
	for (size_t i = 0; i < c.count; i++)
		c.ranges[i].to = wire_get_bytes(&r);
	if (c.count > 1)
		join_neighbours(&c);
	buf_free(&room);
	return c;
}

void coverage_free(struct coverage *c)
{
	free(c->ranges);
	buf_free(&c->ends);
}

static const struct range *find_covering(const struct coverage *c, struct bytes key)
{
	for (size_t i = 0; i < c->count; i++)
		if (range_has(c->ranges[i], key))
			return &c->ranges[i];
	return NULL;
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

bool coverage_has_any(const struct coverage *c, struct range range)
{
	struct range shared;

	for (size_t i = 0; i < c->count; i++)
		if (range_intersect(c->ranges[i], range, &shared))
			return true;
	return false;
}
