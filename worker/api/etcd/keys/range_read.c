#include "worker/api/etcd/keys/range_read.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/api/etcd/keys/results.h"

/* A Range with a limit is collected whole if it seems to stay within this size, and within that part of the room. */
#define LIMITED_BYTES_MAX ((size_t)8 * 1024 * 1024)
#define LIMITED_ROOM_PART 16

static bool is_ranked(const struct range_read *l)
{
	return l->selection.order != ORDER_KEY;
}

/* Can the pages stop at the limit? Then a STEP_COUNT counts the keys of the range. Otherwise they are counted as they are read. */
static bool may_end_early(const struct range_read *l)
{
	return !is_ranked(l) && l->limit != UINT64_MAX;
}

static bool can_do_with_sizes(const struct range_read *l)
{
	return !l->keys_only && !l->selection.count_only && l->selection.order != ORDER_VALUE;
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
	if (l->selection.descending && !is_ranked(l))
		step.flags |= KV_REVERSE;
	return step;
}

static void begin_measuring(struct range_read *l)
{
	l->phase = RANGE_MEASURING;
	buf_append(&l->after_key, buf_bytes(&l->pager.after));
	if (!can_do_with_sizes(l))
		return;
	l->pager.step.flags |= KV_SIZES;
	l->ranked.has_sizes = true;
}

struct range_read *range_read_new(const Etcd__RangeRequest *q, const struct kv_step *step,
    const struct kv_selection *selection, bool defers)
{
	struct range_read *l = xmalloc(sizeof(*l));
	struct kv_step pages;

	*l = (struct range_read){
		.selection = *selection,
		.keys_only = q->keys_only,
		.limit = q->limit > 0 ? (uint64_t)q->limit : UINT64_MAX,
		.names_revision = step->revision != 0,
		.revision = step->revision,
	};
	pages = step_of_pages(l, step);
	pager_init(&l->pager, &pages, q->serializable ? LEVEL_STALE : LEVEL_LINEARIZABLE);
	if (defers)
		begin_measuring(l);
	return l;
}

void range_read_free(void *state)
{
	struct range_read *l = state;

	if (l == NULL)
		return;
	pager_fini(&l->pager);
	ranked_free(&l->ranked);
	buf_free(&l->after_key);
	buf_free(&l->last_key);
	free(l);
}

size_t range_read_held(const struct range_read *l)
{
	return sizeof(*l) + l->pager.names.size + l->ranked.bytes;
}

static void limit_next_page(struct range_read *l, uint64_t wanted)
{
	if (may_end_early(l) && !kv_selection_filters(&l->selection))
		l->pager.step.limit = wanted < KV_PAGE_KEYS_MAX ? (uint32_t)wanted : 0;
}

/* Is it known that the limit leaves records out? Without filters, the count of the range shows that. */
static bool is_cut(const struct range_read *l)
{
	return l->admitted > l->limit ||
	       (l->admitted == l->limit && l->count > l->limit && !kv_selection_filters(&l->selection));
}

/* --- the first pass --- */

void range_read_ask(struct range_read *l, struct unary_call *c)
{
	struct kv_step count = step_over_range(STEP_COUNT, &l->pager.step);
	bool is_limited = may_end_early(l) && !l->selection.count_only;

	if (is_limited)
		limit_next_page(l, l->limit - l->admitted);
	unary_ask_keys(c, &l->pager, is_limited && l->pager.revision == 0 ? &count : NULL);
}

static void owe_record(struct range_read *l, const struct kv_record *record)
{
	l->records_left++;
	l->bytes_left += proto_key_value_bytes(record);
}

/* Returns the record as the response has it, but perhaps with only the size of its value. */
static struct kv_record get_ranked_record(const struct range_read *l, const struct ranked_entry *e)
{
	struct kv_record record = ranked_record(&l->ranked, e);

	if (l->keys_only)
		record.value.size = 0;
	return record;
}

static void rank_record(struct range_read *l, struct kv_record record)
{
	struct ranked_entry *last = NULL;

	ranked_add(&l->ranked, &l->selection, &record);
	if (l->keys_only)
		record.value.size = 0;
	owe_record(l, &record);
	if (l->ranked.count <= l->limit)
		return;
	last = ranked_last(&l->ranked);
	record = get_ranked_record(l, last);
	l->records_left--;
	l->bytes_left -= proto_key_value_bytes(&record);
	ranked_remove(&l->ranked, last);
}

static void examine_record(struct range_read *l, const struct kv_record *record, struct buf *out)
{
	l->count += !may_end_early(l);
	if (!kv_selection_admits(&l->selection, record->create, record->modify))
		return;
	l->admitted++;
	if (is_ranked(l)) {
		rank_record(l, *record);
	} else if (l->admitted <= l->limit && l->phase == RANGE_COLLECTING) {
		etcd_put_range_record(out, record);
	} else if (l->admitted <= l->limit) {
		owe_record(l, record);
		buf_clear(&l->last_key);
		buf_append(&l->last_key, record->key);
	}
}

/* A record takes fewer bytes in the response than in the page. Each doubling of the buffer would copy it. */
static void reserve_for_page(const struct range_read *l, struct buf *out)
{
	if (!is_ranked(l) && l->phase != RANGE_MEASURING && !kv_selection_filters(&l->selection))
		buf_reserve(out, l->pager.records.left);
}

static bool is_first_pass_over(const struct range_read *l)
{
	if (!l->pager.page.more)
		return true;
	return may_end_early(l) &&
	       (kv_selection_filters(&l->selection) ? l->admitted > l->limit : l->admitted >= l->limit);
}

/* Kubernetes lists in pages of 500 keys. Those should not pay for a second pass, nor fail because their revision is dropped while the
 * client reads. Returns the size of such a response with records of this size; 0 if it is to be streamed. */
static size_t estimate_limited(const struct range_read *l, const struct unary_call *c, size_t record)
{
	const size_t most = MIN(LIMITED_BYTES_MAX, c->room / LIMITED_ROOM_PART);
	const uint64_t count = MIN(l->limit, l->count);

	return may_end_early(l) && count <= most / record ? count * record : 0;
}

static bool seems_small(const struct range_read *l, const struct unary_call *c)
{
	return l->in_chunks || l->collected < RANGE_COLLECTED_BYTES ||
	       estimate_limited(l, c, l->collected / l->admitted) > 0;
}

/* By the first page, and with some slack, so that the later ones need not move what was collected. */
static void reserve_for_limited(const struct range_read *l, struct unary_call *c)
{
	const struct kv_step_result *page = &l->pager.page;

	if (l->phase == RANGE_COLLECTING && l->collected == 0 && !l->in_chunks && page->more &&
	    page->count > 0 && page->count < l->limit && page->count <= page->records.size &&
	    !kv_selection_filters(&l->selection))
		buf_reserve_exactly(c->out, estimate_limited(l, c, page->records.size / page->count) / 8 * 9);
}

static enum grpc_code examine_page(struct range_read *l, struct unary_call *c, const struct answer *a)
{
	size_t before = c->out->size;
	struct kv_step_result count;
	struct kv_record record;
	enum grpc_code code = unary_receive_keys(c, &l->pager, a, &count);

	if (code != GRPC_OK)
		return code;
	if (l->revision == 0)
		l->revision = l->pager.revision;
	c->spared = kv_older_revision(c->spared, l->revision);
	if (l->selection.count_only)
		count = l->pager.page;
	if (count.kind == STEP_COUNT)
		l->count = count.count;
	/* The values of a single page are at hand. Those of several are read again, for the records that win. */
	l->ranked.has_sizes |= l->pager.page.more && can_do_with_sizes(l);
	reserve_for_limited(l, c);
	reserve_for_page(l, c->out);
	while (pager_next_key(&l->pager, &record))
		examine_record(l, &record, c->out);
	l->collected += c->out->size - before;
	if (is_first_pass_over(l)) {
		l->phase = RANGE_MEASURED;
		return GRPC_OK;
	}
	if (l->phase == RANGE_COLLECTING && (is_ranked(l) || !seems_small(l, c)))
		begin_measuring(l);
	range_read_ask(l, c);
	return GRPC_OK;
}

uint64_t range_read_rest(const struct range_read *l)
{
	return l->bytes_left + etcd_range_summary_bytes(l->count, is_cut(l));
}

/* --- the second pass --- */

static bool has_records_at_hand(const struct range_read *l)
{
	return is_ranked(l) && !l->ranked.has_sizes;
}

static void send_records_at_hand(struct range_read *l, struct buf *out)
{
	size_t until = out->size + RANGE_COLLECTED_BYTES;

	for (size_t i = 0; i < KV_PAGE_KEYS_MAX && l->records_left > 0 && out->size < until; i++) {
		struct ranked_entry *first = ranked_first(&l->ranked);
		struct kv_record record = get_ranked_record(l, first);

		etcd_put_range_record(out, &record);
		ranked_remove(&l->ranked, first);
		l->records_left--;
	}
}

/* With the records at hand the read is empty. It only lets the next part wait for the client, and for the turns of other calls. */
static void ask_ranked_values(struct range_read *l, struct unary_call *c)
{
	struct ranked_entry *e = l->ranked.has_sizes ? ranked_first(&l->ranked) : NULL;
	size_t bytes = 0;

	c->op->kind = REQUEST_READ;
	c->op->level = LEVEL_STALE;
	c->asks = true;
	operation_begin_steps(c->op);
	for (size_t i = 0; e != NULL && i < KV_PAGE_KEYS_MAX && bytes < RANGE_COLLECTED_BYTES;
	    i++, e = ranked_next(e)) {
		struct kv_record record = ranked_record(&l->ranked, e);

		bytes += record.key.size + record.content_type.size + record.value.size;
		kv_step_put(&c->op->txn, &(struct kv_step){ .kind = STEP_GET,
					     .key = record.key,
					     .flags = l->reads_present ? 0 : KV_REVISION,
					     .revision = l->reads_present ? 0 : l->revision });
	}
	operation_end(c->op);
}

/* The summary comes last, so a client never has a whole message unless all records were right. */
static void continue_sending(struct range_read *l, struct unary_call *c)
{
	if (has_records_at_hand(l))
		send_records_at_hand(l, c->out);
	if (l->records_left == 0) {
		etcd_put_range_summary(c->out, l->count, is_cut(l));
	} else if (is_ranked(l)) {
		ask_ranked_values(l, c);
	} else {
		if (l->reads_present)
			pager_follow_present(&l->pager);
		limit_next_page(l, l->records_left);
		unary_ask_keys(c, &l->pager, NULL);
	}
}

void range_read_send(struct range_read *l, struct unary_call *c)
{
	l->phase = RANGE_SENDING;
	l->pager.step.flags &= (uint8_t)~KV_SIZES;
	buf_clear(&l->pager.after);
	buf_append(&l->pager.after, buf_bytes(&l->after_key));
	continue_sending(l, c);
}

/* These three return false if the records are not those that were measured. */

static bool send_record(struct range_read *l, const struct kv_record *record, struct buf *out)
{
	size_t before = out->size;

	etcd_put_range_record(out, record);
	if (out->size - before > l->bytes_left)
		return false;
	l->bytes_left -= out->size - before;
	return --l->records_left > 0 || l->bytes_left == 0;
}

static bool send_ranked_values(struct range_read *l, const struct kv_result *result, struct buf *out)
{
	struct kv_step_result got;

	for (struct reader steps = reader_of(result->steps); steps.left > 0 && l->records_left > 0;) {
		struct ranked_entry *first = ranked_first(&l->ranked);
		struct kv_record record;
		struct reader records;

		if (!kv_step_result_get(&steps, &got))
			return false;
		records = reader_of(got.records);
		if (!kv_record_get(&records, &record) ||
		    record.modify != ranked_record(&l->ranked, first).modify || !send_record(l, &record, out))
			return false;
		ranked_remove(&l->ranked, first);
	}
	return true;
}

/* The message would fail at its end anyway, but a client that parses as it reads would have missed this key by then. */
static bool has_replaced_measured(const struct range_read *l, const struct kv_record *record)
{
	return record->modify > l->revision && record->create <= l->revision &&
	       !kv_selection_filters(&l->selection);
}

/* A record of the present that is no newer than the revision was there at the revision too. So if as many of those come as were
 * measured, and the last is the same, then none is missing. */
static bool send_page(struct range_read *l, struct buf *out)
{
	struct kv_record record;

	reserve_for_page(l, out);
	while (l->records_left > 0 && pager_next_key(&l->pager, &record)) {
		if (has_replaced_measured(l, &record))
			return false;
		if (record.modify > l->revision ||
		    !kv_selection_admits(&l->selection, record.create, record.modify))
			continue;
		if (!send_record(l, &record, out) ||
		    (l->records_left == 0 && !bytes_equal(record.key, buf_bytes(&l->last_key))))
			return false;
	}
	return l->records_left == 0 || l->pager.page.more;
}

static enum grpc_code fail_for_lost_revision(const struct range_read *l, struct unary_call *c)
{
	return l->names_revision ? etcd_fail(&c->op->why, ETCD_COMPACTED) : unary_fail_for_lost_revision(c);
}

static enum grpc_code send_answer(struct range_read *l, struct unary_call *c, const struct answer *a)
{
	struct kv_step_result none;
	enum grpc_code code;

	if (has_records_at_hand(l)) {
		continue_sending(l, c);
		return GRPC_OK;
	}
	if (a->error == ERR_COMPACTED && !l->reads_present) {
		l->reads_present = true;
		continue_sending(l, c);
		return GRPC_OK;
	}
	if (a->error != ERR_OK)
		return etcd_fail_for(&c->op->why, a);
	if (!is_ranked(l) && (code = unary_receive_keys(c, &l->pager, a, &none)) != GRPC_OK)
		return code;
	/* A node that has not reached the revision has older records. */
	if (a->result.revision < l->revision ||
	    !(is_ranked(l) ? send_ranked_values(l, &a->result, c->out) : send_page(l, c->out)))
		return fail_for_lost_revision(l, c);
	continue_sending(l, c);
	return GRPC_OK;
}

enum grpc_code range_read_receive(struct range_read *l, struct unary_call *c, const struct answer *a)
{
	return l->phase == RANGE_SENDING ? send_answer(l, c, a) : examine_page(l, c, a);
}
