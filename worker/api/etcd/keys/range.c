#include <stdlib.h>

#include "worker/api/etcd/keys/results.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd/keys/steps.h"

/* A Range of more than one plain key. It is read in pages and selected here, so it may have any size, and does not hold up
 * the writes. */
struct range_read {
	struct pager pager;
	struct kv_selection selection;
	bool keys_only;
	uint64_t limit; /* UINT64_MAX: none */
	uint64_t count; /* of the keys in the range, as far as known */
	uint64_t admitted; /* records that have passed the filters */
	struct buf unsorted; /* those records, unless the order is that of the keys */
};

static void free_range_read(void *state)
{
	struct range_read *l = state;

	pager_fini(&l->pager);
	buf_free(&l->unsorted);
	free(l);
}

/* Can the pages stop at the limit? Then a STEP_COUNT counts the keys of the range. Otherwise they are counted as they are read. */
static bool may_end_early(const struct range_read *l)
{
	return l->selection.order == ORDER_KEY && l->limit != UINT64_MAX;
}

/* Returns a step of this kind for the bounds and the revision of `range`. */
static struct kv_step step_over_range(enum kv_step_kind kind, const struct kv_step *range)
{
	return (struct kv_step){ .kind = (uint8_t)kind,
		.key = range->key,
		.to = range->to,
		.flags = (uint8_t)((range->flags & KV_INTERVAL) | (range->revision != 0 ? KV_REVISION : 0)),
		.revision = range->revision };
}

static struct kv_step step_of_pages(const struct range_read *l, const struct kv_step *range)
{
	struct kv_step step = step_over_range(STEP_RANGE, range);

	if (l->selection.count_only)
		return step_over_range(STEP_COUNT, range);
	if (l->keys_only && l->selection.order != ORDER_VALUE)
		step.flags |= KV_KEYS_ONLY;
	if (l->selection.descending && l->selection.order == ORDER_KEY)
		step.flags |= KV_REVERSE;
	return step;
}

static void ask_range_page(struct range_read *l, struct unary_call *c)
{
	struct kv_step count = step_over_range(STEP_COUNT, &l->pager.step);
	bool is_limited = may_end_early(l) && !l->selection.count_only;
	uint64_t wanted = l->limit - l->admitted;

	if (is_limited && !kv_selection_filters(&l->selection))
		l->pager.step.limit = wanted < KV_PAGE_KEYS_MAX ? (uint32_t)wanted : 0;
	unary_ask_keys(c, &l->pager, is_limited && l->pager.revision == 0 ? &count : NULL);
}

static enum grpc_code parse_etcd_range(struct unary_call *c, const void *request)
{
	const Etcd__RangeRequest *q = request;
	struct kv_selection selection;
	struct range_read *l;
	struct kv_step step;
	enum grpc_code code = etcd_range_step(c->op, q, &step, &selection);

	if (code != GRPC_OK)
		return code;
	c->op->level = q->serializable ? LEVEL_STALE : LEVEL_LINEARIZABLE;
	if (step.kind == STEP_GET) {
		operation_of_step(c->op, REQUEST_READ, &step);
		return GRPC_OK;
	}
	c->state = l = xmalloc(sizeof(*l));
	c->free_state = free_range_read;
	*l = (struct range_read){
		.selection = selection,
		.keys_only = q->keys_only,
		.limit = q->limit > 0 ? (uint64_t)q->limit : UINT64_MAX,
	};
	step = step_of_pages(l, &step);
	pager_init(&l->pager, &step, c->op->level);
	ask_range_page(l, c);
	return GRPC_OK;
}

static void add_range_record(struct range_read *l, const struct kv_record *record, struct buf *out)
{
	l->count += !may_end_early(l);
	if (!kv_selection_admits(&l->selection, record->create, record->modify))
		return;
	l->admitted++;
	if (l->selection.order != ORDER_KEY)
		kv_record_put(&l->unsorted, record);
	else if (l->admitted <= l->limit)
		etcd_put_range_record(out, record);
}

static void put_sorted_range(const struct range_read *l, struct buf *out)
{
	size_t count;
	struct kv_ranked *sorted = kv_selection_sort(&l->selection, buf_bytes(&l->unsorted), &count);

	for (size_t i = 0; i < count && i < l->limit; i++) {
		struct reader r = reader_of(sorted[i].record);
		struct kv_record record;

		kv_record_get(&r, &record);
		if (l->keys_only)
			record.value.size = 0;
		etcd_put_range_record(out, &record);
	}
	free(sorted);
}

/* Is it known that the limit leaves records out? Without filters, the count of the range shows that. */
static bool is_cut(const struct range_read *l)
{
	return l->admitted > l->limit ||
	       (l->admitted == l->limit && l->count > l->limit && !kv_selection_filters(&l->selection));
}

static bool is_range_read_over(const struct range_read *l)
{
	if (!l->pager.page.more)
		return true;
	return may_end_early(l) &&
	       (kv_selection_filters(&l->selection) ? l->admitted > l->limit : l->admitted >= l->limit);
}

static enum grpc_code render_etcd_range(struct unary_call *c, const struct answer *a)
{
	struct range_read *l = c->state;
	struct kv_step_result count;
	struct kv_record record;
	Etcd__Header header;
	enum grpc_code code;

	if (l == NULL)
		return a->error == ERR_OK ? etcd_render_step(c, a) : etcd_fail_for(&c->op->why, a);
	if ((code = unary_receive_keys(c, &l->pager, a, &count)) != GRPC_OK)
		return code;
	if (l->selection.count_only)
		count = l->pager.page;
	if (count.kind == STEP_COUNT)
		l->count = count.count;
	while (pager_next_key(&l->pager, &record))
		add_range_record(l, &record, c->out);
	/* Sorting the records takes an array, and a second copy of them. */
	c->held = l->selection.order == ORDER_KEY
		      ? 0
		      : 2 * l->unsorted.size + l->admitted * sizeof(struct kv_ranked);
	if (!is_range_read_over(l)) {
		ask_range_page(l, c);
		return GRPC_OK;
	}
	if (l->selection.order != ORDER_KEY)
		put_sorted_range(l, c->out);
	header = unary_header(c, l->pager.revision);
	etcd_put_range_summary(c->out, &header, l->count, is_cut(l));
	return GRPC_OK;
}

const struct unary etcd_range = { &etcd__range_request__descriptor, parse_etcd_range, render_etcd_range,
	{ ERR_COMPACTED } };
