#include "worker/api/etcd/keys/overlap.h"

#include <stdlib.h>

/*
 * The writes are visited in etcd's order, and each put must find its key uncovered by those before. The keys of all puts are sorted
 * first, so that a write covers an interval of positions. A Fenwick tree counts the intervals over each position.
 */
struct overlaps {
	struct buf keys; /* of struct bytes */
	size_t count; /* of the keys */
	int *tree; /* from 1 to `count` */
	struct buf covered; /* of struct interval, one for each write so far */
	bool found;
};

struct interval {
	size_t from, to;
};

static struct kv_txn decode_branches(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	return txn;
}

/* --- the keys --- */

static void collect_put_keys(struct overlaps *o, struct bytes steps)
{
	struct kv_step s;

	for (struct reader r = reader_of(steps); r.left > 0 && kv_step_get(&r, &s);)
		if (s.kind == STEP_PUT) {
			buf_append(&o->keys, bytes_of(&s.key, sizeof(s.key)));
			o->count++;
		} else if (s.kind == STEP_TXN) {
			struct kv_txn nested = decode_branches(s.value);

			collect_put_keys(o, nested.steps);
			collect_put_keys(o, nested.otherwise);
		}
}

static int compare_put_keys(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Returns the position of the first key that is not below this one. */
static size_t position_of_key(const struct overlaps *o, struct bytes key)
{
	const struct bytes *keys = (const struct bytes *)o->keys.data;
	size_t low = 0, high = o->count;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (bytes_compare(keys[middle], key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* An interval without an end covers nothing here. etcd allows a put inside such a delete, and clients use that to empty and fill a store. */
static struct interval interval_of_write(const struct overlaps *o, const struct kv_step *s)
{
	const struct bytes *keys = (const struct bytes *)o->keys.data;
	size_t from = position_of_key(o, s->key), to = from;

	if (s->kind == STEP_DELETE_RANGE)
		to = position_of_key(o, s->to);
	else if (from < o->count && bytes_equal(keys[from], s->key))
		to = from + 1;
	return (struct interval){ from, to > from ? to : from };
}

/* --- the tree --- */

static void count_from_position(struct overlaps *o, size_t position, int change)
{
	for (size_t i = position + 1; i <= o->count; i += i & -i)
		o->tree[i] += change;
}

static bool is_position_covered(const struct overlaps *o, size_t position)
{
	int sum = 0;

	for (size_t i = position + 1; i > 0; i -= i & -i)
		sum += o->tree[i];
	return sum > 0;
}

static size_t writes_so_far(const struct overlaps *o)
{
	return o->covered.size / sizeof(struct interval);
}

/* Adds the writes with these numbers to the tree (1), or takes them out (-1). */
static void count_writes(struct overlaps *o, size_t first, size_t end, int change)
{
	const struct interval *all = (const struct interval *)o->covered.data;

	for (size_t i = first; i < end; i++) {
		count_from_position(o, all[i].from, change);
		count_from_position(o, all[i].to, -change);
	}
}

/* --- the walk --- */

static void check_write(struct overlaps *o, const struct kv_step *s)
{
	struct interval covered = interval_of_write(o, s);

	o->found |= s->kind == STEP_PUT && is_position_covered(o, covered.from);
	buf_append(&o->covered, bytes_of(&covered, sizeof(covered)));
	count_writes(o, writes_so_far(o) - 1, writes_so_far(o), 1);
}

static void check_branch(struct overlaps *o, struct bytes steps);

/* The two branches exclude each other, so one is out of the tree while the other is checked. That is the shorter one, so no write is
 * taken out more than a logarithmic number of times. */
static void check_branches(struct overlaps *o, struct kv_txn txn)
{
	bool first_is_shorter = txn.steps.size < txn.otherwise.size;
	size_t first = writes_so_far(o), end;

	check_branch(o, first_is_shorter ? txn.steps : txn.otherwise);
	end = writes_so_far(o);
	count_writes(o, first, end, -1);
	check_branch(o, first_is_shorter ? txn.otherwise : txn.steps);
	count_writes(o, first, end, 1);
}

/* In etcd's order: deletes, nested txns, puts. So a nested delete may follow a nested put of its key. */
static void check_branch(struct overlaps *o, struct bytes steps)
{
	struct kv_step s;

	for (struct reader r = reader_of(steps); r.left > 0 && kv_step_get(&r, &s);)
		if (s.kind == STEP_DELETE || s.kind == STEP_DELETE_RANGE)
			check_write(o, &s);
	for (struct reader r = reader_of(steps); r.left > 0 && kv_step_get(&r, &s);)
		if (s.kind == STEP_TXN)
			check_branches(o, decode_branches(s.value));
	for (struct reader r = reader_of(steps); r.left > 0 && kv_step_get(&r, &s);)
		if (s.kind == STEP_PUT)
			check_write(o, &s);
}

enum grpc_code etcd_check_overlaps(struct bytes txn, struct buf *why)
{
	struct kv_txn branches = decode_branches(txn);
	struct overlaps o = { 0 };

	collect_put_keys(&o, branches.steps);
	collect_put_keys(&o, branches.otherwise);
	if (o.count == 0)
		return GRPC_OK;
	qsort(o.keys.data, o.count, sizeof(struct bytes), compare_put_keys);
	o.tree = xcalloc(o.count + 1, sizeof(*o.tree));
	check_branches(&o, branches);
	free(o.tree);
	buf_free(&o.keys);
	buf_free(&o.covered);
	return o.found ? etcd_fail(why, ETCD_DUPLICATE_KEY) : GRPC_OK;
}
