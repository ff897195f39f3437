#include "worker/kv/txn/select.h"

#include <stdlib.h>

#include "worker/kv/txn/txn_walk.h"

/* One STEP_SELECT that is being run. */
struct selecting {
	struct run *run;
	const struct kv_step *step;
	struct kv_selection selection;
	struct kv_step_result *result;
	uint64_t appended; /* records in the result; `count` is that of the whole range */
	struct buf unsorted; /* records; with values only if those decide the order */
	enum err e;
};

bool selection_is_valid(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_selection s;

	kv_selection_get(&r, &s);
	return reader_done(&r) && s.order <= ORDER_VALUE && s.descending <= 1 && s.count_only <= 1;
}

/* False: the limit is reached, or there is an error. */
static bool append_selected(struct selecting *w, struct bytes key, struct bytes row)
{
	struct run *r = w->run;

	if (w->step->limit > 0 && w->appended == w->step->limit) {
		w->result->more = 1;
		return false;
	}
	w->appended++;
	w->e = values_tell(&r->kv->values, key, row, (w->step->flags & KV_KEYS_ONLY) != 0, r->out);
	if (w->e == ERR_OK && r->out->size - r->out_start > r->limits->result_bytes)
		w->e = budget_exceed(&r->budget, BOUND_RESULT);
	return w->e == ERR_OK;
}

static bool on_candidate(void *arg, struct bytes key, struct bytes row)
{
	struct selecting *w = arg;
	struct record record;

	if ((w->e = budget_visit(&w->run->budget, w->run->kv)) != ERR_OK)
		return false;
	if (row.size == 0)
		return true;
	if ((w->e = record_get(row, &record)) != ERR_OK)
		return false;
	if (!kv_selection_admits(&w->selection, record.create, record.modify))
		return true;
	if (w->selection.order == ORDER_KEY)
		return append_selected(w, key, row);
	w->e = values_tell(&w->run->kv->values, key, row, w->selection.order != ORDER_VALUE, &w->unsorted);
	return w->e == ERR_OK;
}

/* The rows are read again, so that only the values of the result are loaded. */
static enum err append_sorted(struct selecting *w)
{
	size_t count;
	struct kv_ranked *sorted = kv_selection_sort(&w->selection, buf_bytes(&w->unsorted), &count);

	for (size_t i = 0; i < count; i++) {
		struct reader reader = reader_of(sorted[i].record);
		struct kv_record record;
		struct bytes row;

		kv_record_get(&reader, &record);
		if ((w->e = view_get(w->run->view, TABLE_KEYS, record.key, &row)) != ERR_OK ||
		    !append_selected(w, record.key, row))
			break;
	}
	free(sorted);
	/* The scan has just seen that key. */
	return w->e == ERR_NOT_FOUND ? ERR_DAMAGED : w->e;
}

enum err step_select(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct range range = range_of(step_scope(s), s->key, s->to, &r->kv->range_end);
	struct selecting w = { .run = r, .step = s, .result = result };
	struct reader reader = reader_of(s->value);
	enum err e;

	kv_selection_get(&reader, &w.selection);
	if (!range_ends_after(range, range.from))
		return ERR_OK;
	if ((e = view_count(r->view, TABLE_KEYS, range, &result->count)) != ERR_OK || w.selection.count_only)
		return e;
	e = view_scan(r->view, TABLE_KEYS, range, w.selection.order == ORDER_KEY && w.selection.descending,
	    on_candidate, &w);
	if (e == ERR_OK)
		e = w.e != ERR_OK || w.selection.order == ORDER_KEY ? w.e : append_sorted(&w);
	buf_free(&w.unsorted);
	return e;
}
