#include "worker/replica/base/slow_entries.h"

#include <stdlib.h>

#define SLOW_US 100

struct slow_entry {
	uint64_t index;
	struct span took;
};

struct instant slow_entries_note(
    struct slow_entries *all, uint64_t index, struct instant began, struct instant now)
{
	const struct slow_entry e = { index, instant_between(began, now) };

	if (e.took.ns >= span_us(SLOW_US).ns)
		buf_append(&all->list, bytes_of(&e, sizeof(e)));
	return now;
}

static int compare_slow_entries(const void *a, const void *b)
{
	const struct slow_entry *x = a, *y = b;

	return (x->index > y->index) - (x->index < y->index);
}

struct span slow_entries_find(const struct slow_entries *all, uint64_t index)
{
	const struct slow_entry wanted = { .index = index }, *e = NULL;

	if (all->list.size > 0)
		e = bsearch(
		    &wanted, all->list.data, all->list.size / sizeof(*e), sizeof(*e), compare_slow_entries);
	return e == NULL ? wanted.took : e->took;
}

size_t slow_entries_count(const struct slow_entries *all, struct span least)
{
	const struct slow_entry *list = (const struct slow_entry *)all->list.data;
	size_t count = 0;

	for (size_t i = 0; i < all->list.size / sizeof(*list); i++)
		count += list[i].took.ns >= least.ns;
	return count;
}
