#include "worker/kv/budget.h"

enum err budget_exceed(struct budget *b, enum kv_bound bound)
{
	b->exceeded = bound;
	return ERR_TOO_LARGE;
}

enum err budget_check_view(struct budget *b, const struct kv *kv)
{
	uint64_t hidden = kv->meta.level >= FEATURE_LEVEL_REVISIONS ? kv->view.hidden : 0;

	if (b->visits + hidden > kv->limits->txn_visits)
		return budget_exceed(b, BOUND_VISITS);
	if (b->deleted > KV_SMALL_DELETE_KEYS_MAX && kv->view.recounted > KV_TXN_RECOUNTS_MAX)
		return budget_exceed(b, BOUND_VISITS);
	if (kv->view.scanned_bytes > kv->limits->txn_visit_bytes)
		return budget_exceed(b, BOUND_VISIT_BYTES);
	/* A page and its count must be possible in a window of any size. Each undoes a change at most once. */
	if (kv->view.undos > 0 && kv->view.undos > KV_TXN_UNDOS_MAX + 2 * window_extent(kv->window).changes)
		return budget_exceed(b, BOUND_UNDOS);
	return ERR_OK;
}

enum err budget_visit(struct budget *b, const struct kv *kv)
{
	b->visits++;
	return budget_check_view(b, kv);
}

enum err budget_delete(struct budget *b, const struct kv *kv, size_t bytes)
{
	bool large = kv->meta.level >= FEATURE_LEVEL_LARGE_DELETES;
	enum err e;

	b->deleted_bytes += bytes;
	if (++b->deleted > kv->limits->delete_keys)
		e = budget_exceed(b, BOUND_DELETE_KEYS);
	else if (b->deleted_bytes > kv->limits->delete_bytes)
		e = budget_exceed(b, large ? BOUND_DELETE_KEY_BYTES : BOUND_DELETE_BYTES);
	else
		e = large ? ERR_OK : budget_visit(b, kv);
	if (e != ERR_OK)
		b->too_many = b->deleted;
	return e;
}
