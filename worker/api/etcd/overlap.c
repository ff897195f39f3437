#include "worker/api/etcd/overlap.h"

/* Enough for 64 nested txns of 64 puts each, the most that two levels can have in one branch. */
#define PAIRS_MAX 10000000

struct written {
	uint8_t kind;
	struct bytes key, to;
};

/* The writes seen so far. Those of one branch lie together. */
struct overlaps {
	struct buf list; /* of struct written */
	size_t count, pairs;
	bool found;
};

static bool has_verdict(const struct overlaps *o)
{
	return o->found || o->pairs > PAIRS_MAX;
}

static void note_written(struct overlaps *o, const struct kv_step *s)
{
	struct written w = { s->kind, s->key, s->to };

	buf_append(&o->list, bytes_of(&w, sizeof(w)));
	o->count++;
}

/* An interval without an end covers nothing here. etcd lets that pass, and clients empty and fill a store in that way. */
static bool covers_key(const struct written *w, struct bytes key)
{
	if (w->kind != STEP_DELETE_RANGE)
		return bytes_equal(w->key, key);
	return bytes_compare(key, w->key) >= 0 && bytes_compare(key, w->to) < 0;
}

/* Compares the puts from `later` on with the writes from `first` up to there. */
static void compare_puts(struct overlaps *o, size_t first, size_t later)
{
	const struct written *all = (const struct written *)o->list.data;

	for (size_t i = later; i < o->count && !has_verdict(o); i++)
		for (size_t k = first; all[i].kind == STEP_PUT && k < later; k++, o->pairs++)
			o->found |= covers_key(&all[k], all[i].key);
}

static void check_branch(struct overlaps *o, struct bytes steps);

/* The two branches exclude each other, so they are not compared. */
static void check_branches(struct overlaps *o, struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	check_branch(o, txn.steps);
	check_branch(o, txn.otherwise);
}

/* In etcd's order: deletes, nested txns, puts. So a nested delete may follow a nested put of its key. */
static void check_branch(struct overlaps *o, struct bytes steps)
{
	size_t first = o->count;
	struct kv_step s;

	for (struct reader r = reader_of(steps); r.left > 0 && kv_step_get(&r, &s);)
		if (s.kind == STEP_DELETE || s.kind == STEP_DELETE_RANGE)
			note_written(o, &s);
	for (int kind = STEP_TXN, pass = 0; pass < 2; kind = STEP_PUT, pass++)
		for (struct reader r = reader_of(steps); r.left > 0 && kv_step_get(&r, &s);) {
			size_t later = o->count;

			if (s.kind != kind)
				continue;
			if (kind == STEP_TXN)
				check_branches(o, s.value);
			else
				note_written(o, &s);
			compare_puts(o, first, later);
		}
}

enum grpc_code etcd_check_overlaps(struct bytes txn, struct buf *why)
{
	struct overlaps o = { 0 };

	check_branches(&o, txn);
	buf_free(&o.list);
	return !has_verdict(&o) ? GRPC_OK : etcd_fail(why, o.found ? ETCD_DUPLICATE_KEY : ETCD_TOO_MANY_OPS);
}
