#include "worker/kv/history/floor.h"

#include <sys/param.h>

#include "worker/kv/meta.h"
#include "worker/kv/state.h"

enum err floor_drop_older(struct kv *kv, uint64_t time_ms, bool *has_risen)
{
	uint64_t before = window_floor(kv->window);

	window_drop_older(kv->window, time_ms);
	*has_risen = window_floor(kv->window) > before;
	if (!*has_risen)
		return ERR_OK;
	kv->unwritten = true;
	return aged_floor_store(kv->table, &kv->scratch, window_floor(kv->window));
}

uint64_t kv_values_floor(const struct kv *kv)
{
	return kv->values.ledger.head.floor;
}

enum err floor_find_least(struct kv *kv, uint64_t *revision)
{
	enum err e = aged_floor_load(kv->table, &kv->scratch, revision);

	*revision = MAX(*revision, kv_values_floor(kv));
	/* A compaction leaves the changes of its own revision, for watches. */
	*revision = MAX(*revision, MAX(kv->meta.compacted, 2) - 1);
	return e;
}

enum err floor_restore(struct kv *kv)
{
	uint64_t least;
	const enum err e = floor_find_least(kv, &least);

	if (e != ERR_OK)
		return e;
	window_drop_below(kv->window, kv->meta.compacted);
	window_raise_floor(kv->window, MIN(least, kv->meta.revision));
	return ERR_OK;
}
