#define _GNU_SOURCE /* qsort_r() */
#include "worker/kv/history/kept.h"

#include <stdlib.h>
#include <string.h>

#include "common/crc.h"

#define SIZE_MASK 0x7fffffffU /* of kept.size; no revision is that large */

void kept_set_shared(struct kept *head, size_t size)
{
	head->size = size & SIZE_MASK;
	head->is_shared = 1;
}

/* What follows is not reached through k->locators, whose bounds the compiler knows. */
static size_t end_of_locators(const struct kept *k)
{
	return sizeof(*k) + k->count * sizeof(struct locator);
}

size_t kept_size(const struct kept *k)
{
	return end_of_locators(k) + (k->is_shared ? sizeof(struct blob *) : k->size);
}

struct blob *kept_shared(const struct kept *k)
{
	struct blob *shared = NULL;

	/* The pointer is not aligned. */
	if (k->is_shared)
		memcpy(&shared, (const uint8_t *)k + end_of_locators(k), sizeof(shared));
	return shared;
}

static uint8_t *changes_of(struct kept *k)
{
	struct blob *shared = kept_shared(k);

	if (shared == NULL)
		return (uint8_t *)k + end_of_locators(k);
	return shared->data + (window_revision_changes(blob_bytes(shared)).data - shared->data);
}

void kept_blank(struct kept *k)
{
	window_changes_blank(changes_of(k), k->size);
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

	*out = (struct kept){ .size = r.left & SIZE_MASK };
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

static struct kept *fill_locators(struct kept *k)
{
	struct reader r = reader_of(kept_changes(k));
	struct window_change c;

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

struct kept *kept_fill(void *memory, const struct kept *head, struct bytes changes)
{
	struct kept *k = memory;

	*k = *head;
	memcpy(changes_of(k), changes.data, changes.size);
	return fill_locators(k);
}

struct kept *kept_fill_shared(void *memory, const struct kept *head, struct blob *revision)
{
	struct kept *k = memory;

	*k = *head;
	blob_ref(revision);
	memcpy((uint8_t *)k + end_of_locators(k), &revision, sizeof(revision));
	return fill_locators(k);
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
