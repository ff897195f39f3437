#define _GNU_SOURCE /* qsort_r() */
#include "worker/kv/history/kept.h"

#include <stdlib.h>
#include <string.h>

#include "common/crc.h"

size_t kept_size(const struct kept *k)
{
	return sizeof(*k) + k->count * sizeof(struct locator) + k->size;
}

static uint8_t *changes_of(struct kept *k)
{
	return (uint8_t *)(k->locators + k->count);
}

static struct window_change change_at(struct kept *k, uint32_t offset)
{
	return window_first_change(bytes_of(changes_of(k) + offset, k->size - offset));
}

static int compare_locator(
    struct kept *k, const struct locator *a, const struct locator *b, struct bytes key_of_b)
{
	int order = (a->hash > b->hash) - (a->hash < b->hash);

	if (order == 0)
		order = bytes_compare(change_at(k, a->offset).key, key_of_b);
	return order != 0 ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

static int sort_locators(const void *a, const void *b, void *k)
{
	const struct locator *x = a, *y = b;

	/* Nearly always the hashes decide, and no change has to be decoded. */
	if (x->hash != y->hash)
		return x->hash < y->hash ? -1 : 1;
	return compare_locator(k, x, y, change_at(k, y->offset).key);
}

struct locator *kept_find(struct kept *k, struct bytes key, uint32_t offset, struct window_change *out)
{
	const struct locator wanted = { .hash = crc32c(0, key), .offset = offset };
	struct locator *low = k->locators, *high = low + k->count - 1;

	if (k->count == 0)
		return NULL;
	while (low < high) {
		struct locator *middle = low + (high - low) / 2;

		if (compare_locator(k, middle, &wanted, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*out = change_at(k, low->offset);
	return bytes_equal(out->key, key) && low->offset >= offset ? low : NULL;
}

bool kept_measure(struct bytes changes, struct kept *out)
{
	struct reader r = reader_of(changes);
	struct window_change c;

	*out = (struct kept){ .size = (uint32_t)r.left };
	do {
		if (!window_change_get(&r, &c) || !window_change_is_valid(&c))
			return false;
		if (c.kind == WINDOW_LOCK)
			continue;
		out->count++;
		out->creations += c.old_record.size == 0;
		out->deletions += c.kind == WINDOW_DELETE;
	} while (r.left > 0);
	return true;
}

struct bytes kept_changes(struct kept *k)
{
	return bytes_of(changes_of(k), k->size);
}

struct kept *kept_fill(void *memory, const struct kept *head, struct bytes changes)
{
	struct reader r = reader_of(changes);
	struct kept *k = memory;
	struct window_change c;

	*k = *head;
	memcpy(changes_of(k), changes.data, changes.size);
	for (uint32_t i = 0; i < k->count;) {
		uint32_t offset = k->size - (uint32_t)r.left;

		window_change_get(&r, &c);
		if (c.kind != WINDOW_LOCK)
			k->locators[i++] = (struct locator){ .hash = crc32c(0, c.key), .offset = offset };
	}
	if (k->count > 1)
		qsort_r(k->locators, k->count, sizeof(struct locator), sort_locators, k);
	return k;
}

int64_t kept_growth(struct kept *k, struct range range)
{
	struct reader r = reader_of(kept_changes(k));
	struct window_change c;
	int64_t growth = 0;

	while (r.left > 0 && window_change_get(&r, &c)) {
		if (c.kind != WINDOW_LOCK && range_has(range, c.key))
			growth += window_change_growth(c.kind, c.old_record);
	}
	return growth;
}
