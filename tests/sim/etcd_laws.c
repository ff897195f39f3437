#include "tests/sim/etcd_laws.h"

#include "tests/sim/universe.h"

void etcd_law(struct universe *u, bool holds, const char *law)
{
	if (!holds)
		universe_fail(u, "%s (etcd's API)", law);
}

const void *etcd_laws_unpack(struct universe *u, struct proto_memory *memory,
    const ProtobufCMessageDescriptor *type, struct bytes message)
{
	const void *decoded = proto_unpack(memory, type, message);

	etcd_law(u, decoded != NULL, "a response is malformed");
	return decoded;
}

bool etcd_laws_same_record(const Etcd__KeyValue *told, const struct kv_record *r)
{
	if (told == NULL)
		return r->version == 0;
	return bytes_equal(proto_bytes(told->key), r->key) &&
	       bytes_equal(proto_bytes(told->value), r->value) &&
	       told->create_revision == (int64_t)r->create && told->mod_revision == (int64_t)r->modify &&
	       told->version == (int64_t)r->version && told->lease == (int64_t)r->lease;
}

bool etcd_laws_is_within(struct bytes name, struct bytes key, struct bytes range_end)
{
	if (range_end.size == 0)
		return bytes_equal(name, key);
	return bytes_compare(name, key) >= 0 &&
	       (bytes_equal(range_end, bytes_of("", 1)) || bytes_compare(name, range_end) < 0);
}

static uint64_t check_header(struct universe *u, const Etcd__Header *h, uint64_t least)
{
	etcd_law(u, h != NULL && (uint64_t)h->revision <= model_last(&u->model)->revision,
	    "no future: a header names a revision that nobody has applied");
	etcd_law(u, (uint64_t)h->revision >= least, "fresh: a header is below a revision that was known");
	return (uint64_t)h->revision;
}

/* Appends the records of a range at this revision, as an array. Returns their number. */
static size_t list_records(const struct model *m, ProtobufCBinaryData key, ProtobufCBinaryData end,
    uint64_t revision, struct buf *to)
{
	for (size_t i = model_seek(m, proto_bytes(key));
	    i < m->key_count && etcd_laws_is_within(m->keys[i].name, proto_bytes(key), proto_bytes(end));
	    i++) {
		struct kv_record r = model_get(m, m->keys[i].name, revision);

		if (r.version > 0)
			buf_append(to, bytes_of(&r, sizeof(r)));
	}
	return to->size / sizeof(struct kv_record);
}

/* ---- ranges ---- */

static bool is_between(uint64_t revision, int64_t least, int64_t most)
{
	return (int64_t)revision >= least && (most == 0 || (int64_t)revision <= most);
}

static bool sorts_before(const Etcd__RangeRequest *q, const struct kv_record *a, const struct kv_record *b)
{
	const int64_t orders[] = { [ETCD__SORT_TARGET__BY_KEY] = bytes_compare(a->key, b->key),
		[ETCD__SORT_TARGET__BY_VERSION] = (int64_t)(a->version - b->version),
		[ETCD__SORT_TARGET__BY_CREATE] = (int64_t)(a->create - b->create),
		[ETCD__SORT_TARGET__BY_MOD] = (int64_t)(a->modify - b->modify),
		[ETCD__SORT_TARGET__BY_VALUE] = bytes_compare(a->value, b->value) };

	return q->sort_order == ETCD__SORT_ORDER__DESCEND ? orders[q->sort_target] > 0
							  : orders[q->sort_target] < 0;
}

/* Filters and sorts in place. Returns how many are left. */
static size_t select_records(const Etcd__RangeRequest *q, struct kv_record *list, size_t count)
{
	size_t kept = 0;

	for (size_t i = 0; i < count && !q->count_only; i++) {
		struct kv_record r = list[i];
		size_t at = kept;

		if (!is_between(r.create, q->min_create_revision, q->max_create_revision) ||
		    !is_between(r.modify, q->min_mod_revision, q->max_mod_revision))
			continue;
		for (kept++; at > 0 && sorts_before(q, &r, &list[at - 1]); at--)
			list[at] = list[at - 1];
		list[at] = r;
	}
	return kept;
}

uint64_t etcd_laws_on_range(
    struct universe *u, const Etcd__RangeRequest *q, const Etcd__RangeResponse *r, uint64_t known)
{
	uint64_t present = check_header(u, r->header, q->serializable ? 1 : known);
	uint64_t revision = q->revision > 0 ? (uint64_t)q->revision : present;
	struct buf memory = { 0 };
	size_t count = list_records(&u->model, q->key, q->range_end, revision, &memory);
	struct kv_record *list = (struct kv_record *)memory.data;
	size_t selected = select_records(q, list, count);
	size_t shown = q->limit > 0 && (size_t)q->limit < selected ? (size_t)q->limit : selected;

	etcd_law(u, revision <= present, "range: it is ahead of its header");
	etcd_law(u, r->count == (int64_t)count && r->n_kvs == shown && (r->more != 0) == (shown < selected),
	    "range: its size, its count or its `more` is wrong");
	for (size_t i = 0; i < shown; i++) {
		if (q->keys_only)
			list[i].value.size = 0;
		etcd_law(u, etcd_laws_same_record(r->kvs[i], &list[i]),
		    "range: a record is wrong, or out of order");
	}
	u->deeds.cases[revision < present ? CASE_ETCD_PAST : CASE_ETCD_RANGE]++;
	buf_free(&memory);
	return present;
}

/* ---- writes ---- */

uint64_t etcd_laws_on_put(
    struct universe *u, const Etcd__PutRequest *q, const Etcd__PutResponse *r, uint64_t known)
{
	uint64_t revision = check_header(u, r->header, known + 1);
	struct kv_record was = model_get(&u->model, proto_bytes(q->key), revision - 1),
			 is = model_get(&u->model, proto_bytes(q->key), revision);

	etcd_law(u,
	    is.modify == revision && is.lease == (uint64_t)q->lease &&
		bytes_equal(is.value, proto_bytes(q->value)),
	    "put: its revision has another change");
	etcd_law(u, q->prev_kv ? etcd_laws_same_record(r->prev_kv, &was) : r->prev_kv == NULL,
	    "put: prev_kv is not the replaced record");
	u->deeds.cases[CASE_ETCD_WRITE]++;
	return revision;
}

uint64_t etcd_laws_on_delete(
    struct universe *u, const Etcd__DeleteRangeRequest *q, const Etcd__DeleteRangeResponse *r, uint64_t known)
{
	uint64_t changes = r->deleted > 0, revision = check_header(u, r->header, known + changes);
	struct buf before = { 0 }, after = { 0 };
	size_t count = list_records(&u->model, q->key, q->range_end, revision - changes, &before);

	etcd_law(u,
	    r->deleted == (int64_t)count &&
		list_records(&u->model, q->key, q->range_end, revision, &after) == 0,
	    "delete: its revision has other changes");
	etcd_law(u, r->n_prev_kvs == (q->prev_kv ? count : 0), "delete: prev_kvs has a wrong size");
	for (size_t i = 0; i < r->n_prev_kvs; i++)
		etcd_law(u, etcd_laws_same_record(r->prev_kvs[i], (struct kv_record *)before.data + i),
		    "delete: prev_kvs is not the deleted records");
	u->deeds.cases[CASE_ETCD_WRITE] += changes;
	buf_free(&before);
	buf_free(&after);
	return revision;
}

/* Returns true if the operation has changed a key. */
static bool check_txn_op(struct universe *u, const Etcd__RequestOp *q, const Etcd__ResponseOp *r,
    uint64_t known, uint64_t revision)
{
	struct proto_memory memory = { 0 };
	bool changes = q->request_case == ETCD__REQUEST_OP__REQUEST_PUT;
	uint64_t own;

	if (changes) {
		own = etcd_laws_on_put(u, q->put,
		    etcd_laws_unpack(u, &memory, &etcd__put_response__descriptor, proto_bytes(r->put)),
		    known);
	} else if (q->request_case == ETCD__REQUEST_OP__REQUEST_RANGE) {
		own = etcd_laws_on_range(u, q->range,
		    etcd_laws_unpack(u, &memory, &etcd__range_response__descriptor, proto_bytes(r->range)),
		    known);
	} else {
		const Etcd__DeleteRangeResponse *deletion = etcd_laws_unpack(
		    u, &memory, &etcd__delete_range_response__descriptor, proto_bytes(r->delete_range));

		own = etcd_laws_on_delete(u, q->delete_range, deletion, known);
		changes = deletion->deleted > 0;
	}
	etcd_law(u, own == revision, "txn: an operation is of another revision");
	proto_memory_free(&memory);
	return changes;
}

uint64_t etcd_laws_on_txn(
    struct universe *u, const Etcd__TxnRequest *q, const Etcd__TxnResponse *r, uint64_t known)
{
	uint64_t revision = check_header(u, r->header, 1);
	Etcd__RequestOp *const *ops = r->succeeded ? q->success : q->failure;
	bool changes = false, holds = true;

	etcd_law(u, r->n_responses == (r->succeeded ? q->n_success : q->n_failure),
	    "txn: it has not one response for each operation");
	for (size_t i = 0; i < r->n_responses; i++)
		changes |= check_txn_op(u, ops[i], r->responses[i], known, revision);
	for (size_t i = 0; i < q->n_compare; i++)
		holds &= model_get(&u->model, proto_bytes(q->compare[i]->key), revision - changes).modify ==
			 (uint64_t)q->compare[i]->mod_revision;
	etcd_law(u, holds == (r->succeeded != 0), "txn: it has taken the wrong branch");
	u->deeds.cases[holds ? CASE_ETCD_TXN : CASE_ETCD_TXN_FAILED]++;
	return revision;
}
