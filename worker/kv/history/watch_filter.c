#include "worker/kv/history/watch_filter.h"

#include <stdlib.h>

struct filter_range {
	struct range range; /* after sorting, its end is the furthest of all ranges up to this one */
	struct buf room;
};

static int compare_filter_ranges(const void *a, const void *b)
{
	return bytes_compare(
	    ((const struct filter_range *)a)->range.from, ((const struct filter_range *)b)->range.from);
}

void watch_filter_init(struct watch_filter *f, struct bytes keys, size_t count)
{
	struct reader reader = reader_of(keys);
	struct kv_keys k;

	*f = (struct watch_filter){ xcalloc(count, sizeof(*f->ranges)), count };
	for (size_t i = 0; i < count && kv_keys_get(&reader, &k); i++)
		f->ranges[i].range = range_of((enum kv_scope)k.scope, k.key, k.to, &f->ranges[i].room);
	qsort(f->ranges, count, sizeof(*f->ranges), compare_filter_ranges);
	for (size_t i = 1; i < count; i++) {
		struct range before = f->ranges[i - 1].range, *range = &f->ranges[i].range;

		if (range->to.size > 0 && range_ends_after(before, range->to))
			range->to = before.to;
	}
}

void watch_filter_fini(struct watch_filter *f)
{
	for (size_t i = 0; i < f->count; i++)
		buf_free(&f->ranges[i].room);
	free(f->ranges);
	*f = (struct watch_filter){ 0 };
}

bool watch_filter_admits(const struct watch_filter *f, struct bytes key)
{
	size_t low = 0, high = f->count;

	while (low < high) {
		size_t middle = low + ((high - low) / 2);

		if (bytes_compare(f->ranges[middle].range.from, key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return f->count == 0 || (low > 0 && range_ends_after(f->ranges[low - 1].range, key));
}
