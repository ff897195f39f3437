#include "worker/kv/txn/budget.h"

#include "worker/kv/txn/allowance.h"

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
	if (kv->view.undos > 0 &&
	    kv->view.undos > KV_TXN_UNDOS_MAX + 2 * window_extent(kv->window).recent_changes)
		return budget_exceed(b, BOUND_UNDOS);
	return ERR_OK;
}

enum err budget_visit(struct budget *b, const struct kv *kv)
{
	b->visits++;
	return budget_check_view(b, kv);
}

bool budget_exempts_small(const struct budget *b, const struct kv *kv)
{
	return kv->meta.level < FEATURE_LEVEL_ALLOWANCES || b->room == 0;
}

static bool is_small_delete(const struct budget *b)
{
	return b->deleted <= KV_SMALL_DELETE_KEYS_MAX &&
	       b->deleted_bytes + b->deleted_value_bytes <= (uint64_t)KV_SMALL_DELETE_BYTES_MAX;
}

static enum err check_delete(struct budget *b, const struct kv *kv)
{
	if (b->deleted > kv->limits->delete_keys)
		return budget_exceed(b, BOUND_DELETE_KEYS);
	if (kv->meta.level < FEATURE_LEVEL_LARGE_DELETES)
		return b->deleted_bytes + b->deleted_value_bytes > kv->limits->delete_bytes
			   ? budget_exceed(b, BOUND_DELETE_BYTES)
			   : budget_visit(b, kv);
	if (b->deleted_bytes > kv->limits->delete_bytes)
		return budget_exceed(b, BOUND_DELETE_KEY_BYTES);
	if (b->needed_room <= b->room || (budget_exempts_small(b, kv) && is_small_delete(b)))
		return ERR_OK;
	return budget_exceed(b, BOUND_DELETE_ROOM);
}

enum err budget_delete(
    struct budget *b, const struct kv *kv, struct bytes key, struct bytes row, const struct record *decoded)
{
	uint64_t bytes = key.size + row_record_bytes(row) - decoded->value_size;
	/* A lease or a time to live takes up to two rows more. */
	uint64_t rows = decoded->lease != 0 || decoded->expires ? 3 : 1;
	enum err e;

	b->deleted++;
	b->deleted_bytes += key.size + row_bytes_without_byline(row) - decoded->value_size;
	b->deleted_value_bytes += decoded->value_size;
	b->needed_room += rows * (KV_DELETE_ROW_ROOM + 2 * bytes);
	b->needed_room += allowance_for_quotas(kv, key, &b->last_quota);
	if ((e = check_delete(b, kv)) != ERR_OK)
		b->too_many = b->deleted;
	return e;
}

void budget_exempt_large(struct budget *b, const struct kv *kv, size_t bytes)
{
	if (bytes > KV_RESULT_BYTES_MAX * 3 / 4 && b->exempt_bytes == 0 &&
	    kv->meta.level >= FEATURE_LEVEL_LARGE_VALUES)
		b->exempt_bytes = bytes;
}

enum err budget_check_result(struct budget *b, const struct kv *kv, size_t bytes)
{
	if (bytes > kv_limits(kv->meta.level)->result_bytes + b->exempt_bytes + b->audience.byline_bytes ||
	    bytes > KV_LARGE_RESULT_BYTES_MAX)
		return budget_exceed(b, BOUND_RESULT);
	return ERR_OK;
}
