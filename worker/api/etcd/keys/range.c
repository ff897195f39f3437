#include <stdlib.h>

#include "worker/api/etcd/keys/pages.h"
#include "worker/api/etcd/keys/results.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd/keys/steps.h"

/* A Range of more than one plain key. It is read in pages and selected here, so it may have any size, and does not hold up
 * the writes. */
struct listing {
	struct pages pages;
	struct kv_selection selection;
	bool keys_only;
	uint64_t limit; /* UINT64_MAX: none */
	uint64_t count; /* of the keys in the range, as far as known */
	uint64_t admitted; /* records that have passed the filters */
	struct buf unsorted; /* those records, unless the order is that of the keys */
};

static void free_listing(void *state)
{
	struct listing *l = state;

	pages_fini(&l->pages);
	buf_free(&l->unsorted);
	free(l);
}

/* Otherwise all keys come by, and are counted then. */
static bool may_end_early(const struct listing *l)
{
	return l->selection.order == ORDER_KEY && l->limit != UINT64_MAX;
}

static void ask_listing_page(struct listing *l, struct unary_call *c)
{
	bool first = l->pages.present == 0, exact = may_end_early(l) && !kv_selection_filters(&l->selection);

	if (l->selection.count_only)
		pages_ask(&l->pages, c, PAGES_COUNT, 0);
	else
		pages_ask(&l->pages, c, PAGES_RECORDS | (first && may_end_early(l) ? PAGES_COUNT : 0U),
		    exact ? l->limit - l->admitted : 0);
}

static enum grpc_code parse_etcd_range(struct unary_call *c, const void *request)
{
	const Etcd__RangeRequest *q = request;
	struct kv_selection selection;
	struct listing *l;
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
	c->free_state = free_listing;
	*l = (struct listing){
		.pages = { .flags = step.flags & KV_INTERVAL, .asked = step.revision, .level = c->op->level },
		.selection = selection,
		.keys_only = q->keys_only,
		.limit = q->limit > 0 ? (uint64_t)q->limit : UINT64_MAX,
	};
	buf_append(&l->pages.key, step.key);
	buf_append(&l->pages.to, step.to);
	if (q->keys_only && selection.order != ORDER_VALUE)
		l->pages.flags |= KV_KEYS_ONLY;
	if (selection.descending && selection.order == ORDER_KEY)
		l->pages.flags |= KV_REVERSE;
	ask_listing_page(l, c);
	return GRPC_OK;
}

static void take_listed(struct listing *l, const struct kv_record *record, struct buf *out)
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

static void put_sorted_listing(const struct listing *l, struct buf *out)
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

/* Is it known that the limit leaves records out? Without filters the count tells. */
static bool is_cut(const struct listing *l)
{
	return l->admitted > l->limit ||
	       (l->admitted == l->limit && l->count > l->limit && !kv_selection_filters(&l->selection));
}

static bool is_listing_over(const struct listing *l)
{
	if (!l->pages.more)
		return true;
	return may_end_early(l) &&
	       (kv_selection_filters(&l->selection) ? l->admitted > l->limit : l->admitted >= l->limit);
}

static enum grpc_code render_etcd_range(struct unary_call *c, const struct answer *a)
{
	struct listing *l = c->state;
	struct kv_record record;
	Etcd__Header header;
	enum grpc_code code;

	if (l == NULL)
		return a->error == ERR_OK ? etcd_render_step(c, a) : etcd_fail_for(&c->op->why, a);
	if ((code = pages_take(&l->pages, c, a, &l->count)) != GRPC_OK)
		return code;
	while (pages_next(&l->pages, &record))
		take_listed(l, &record, c->out);
	/* To sort them takes an array, and a second copy. */
	c->held = l->selection.order == ORDER_KEY
		      ? 0
		      : 2 * l->unsorted.size + l->admitted * sizeof(struct kv_ranked);
	if (!is_listing_over(l)) {
		ask_listing_page(l, c);
		return GRPC_OK;
	}
	if (l->selection.order != ORDER_KEY)
		put_sorted_listing(l, c->out);
	header = unary_header(c, l->pages.present);
	etcd_put_range_summary(c->out, &header, l->count, is_cut(l));
	return GRPC_OK;
}

const struct unary etcd_range = { &etcd__range_request__descriptor, parse_etcd_range, render_etcd_range,
	{ ERR_COMPACTED } };
