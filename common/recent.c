#include "common/recent.h"

bool recent_get(const struct recent_table *t, uint64_t key, struct recent *out)
{
	const struct recent_slot *set = t->sets[key % RECENT_SETS];

	for (const struct recent_slot *s = set; s < set + RECENT_WAYS; s++) {
		if (s->key != key)
			continue;
		*out = (struct recent){ { s->used_ns }, s->value };
		/* Another key may have taken the slot meanwhile. */
		return s->key == key;
	}
	return false;
}

void recent_put(struct recent_table *t, uint64_t key, struct recent entry)
{
	struct recent_slot *set = t->sets[key % RECENT_SETS], *slot = set;

	for (struct recent_slot *s = set + 1; s < set + RECENT_WAYS && slot->key != key; s++)
		if (s->key == key || s->used_ns < slot->used_ns)
			slot = s;
	/* No reader may take one key's entry for another's. */
	if (slot->key != key)
		slot->key = 0;
	slot->value = entry.value;
	slot->used_ns = entry.used.ns;
	slot->key = key;
}
