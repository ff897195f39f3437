#include "worker/kv/history/cursors.h"

static bool is_cursor_of(const struct cursor *c, const struct kv_watch *w)
{
	return c->revision == w->revision + 1 && c->part <= w->part && c->flags == w->flags &&
	       bytes_equal(blob_bytes(c->keys), w->keys);
}

struct cursor *cursors_seek(struct cursors *all, const struct kv_watch *watch)
{
	struct cursor *best = NULL;

	for (struct cursor *c = all->list; c < all->list + CURSORS_MAX; c++)
		if (c->revision != 0 && is_cursor_of(c, watch) && (best == NULL || c->part > best->part))
			best = c;
	if (best != NULL)
		return best;
	best = &all->list[all->next++ % CURSORS_MAX];
	blob_unref(best->keys);
	*best = (struct cursor){
		.revision = watch->revision + 1, .keys = blob_new(watch->keys), .flags = watch->flags
	};
	return best;
}

void cursors_fini(struct cursors *all)
{
	for (size_t i = 0; i < CURSORS_MAX; i++)
		blob_unref(all->list[i].keys);
}
