#define _GNU_SOURCE /* tdestroy() */
#include "worker/store/stretches.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

struct stretch {
	struct bytes high, low; /* both in `room` */
	uint64_t keys;
	uint8_t room[];
};

static int compare_stretches(const void *a, const void *b)
{
	return bytes_compare(((const struct stretch *)a)->high, ((const struct stretch *)b)->high);
}

void stretches_add(struct stretches *all, struct bytes high, struct bytes low, uint64_t keys)
{
	struct stretch *s = xcalloc(1, sizeof(*s) + high.size + low.size), **kept;

	s->high = bytes_of(memcpy(s->room, high.data, high.size), high.size);
	s->low = bytes_of(memcpy(s->room + high.size, low.data, low.size), low.size);
	s->keys = keys;
	kept = tsearch(s, &all->tree, compare_stretches);
	if (kept == NULL || *kept != s)
		free(s);
}

uint64_t stretches_skip(const struct stretches *all, struct bytes *key, struct bytes least)
{
	struct stretch **found;
	uint64_t keys = 0;

	while ((found = tfind(&(struct stretch){ .high = *key }, &all->tree, compare_stretches)) != NULL &&
	       bytes_compare((*found)->low, least) >= 0) {
		keys += (*found)->keys;
		*key = (*found)->low;
	}
	return keys;
}

void stretches_clear(struct stretches *all)
{
	tdestroy(all->tree, free);
	all->tree = NULL;
}
