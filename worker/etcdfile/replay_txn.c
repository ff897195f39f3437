#include "worker/etcdfile/key_census.h"
#include "worker/etcdfile/replay.h"
#include "worker/kv/access/coverage.h"

/* etcd first chooses the branches at all depths, and checks their operations, on the state before the Txn. Only then does it write. */
struct txn_replay {
	struct importer *im;
	struct buf path; /* a byte for each Txn on the way: has it succeeded? */
	size_t passed; /* of those, while it writes */
	unsigned depth;
};

typedef bool (*txn_pass)(struct txn_replay *t, const Etcd__TxnRequest *q);

static bool is_found(struct importer *im, enum err e)
{
	return e != ERR_NOT_FOUND && work_ok(im->work, e);
}

bool replay_has_lease(struct importer *im, int64_t id)
{
	return is_found(im, builder_find_lease(im->builder, (uint64_t)id));
}

static bool each_logged_key(struct importer *im, ProtobufCBinaryData key, ProtobufCBinaryData end,
    bool (*visit)(struct importer *im, const void *arg, struct bytes key), const void *arg)
{
	const struct kv_grant keys = { .prefix = field_bytes(key), .has_end = true, .end = field_bytes(end) };
	struct buf room = { 0 };
	const bool all = import_each_key(im, 0, coverage_range_of(&keys, &room), visit, arg);

	buf_free(&room);
	return all;
}

static bool pass_nested_txn(struct txn_replay *t, ProtobufCBinaryData encoded, txn_pass pass)
{
	Etcd__TxnRequest *q;
	bool good;

	if (t->depth == KV_TXN_DEPTH_MAX)
		return work_fail(t->im->work, ERR_TOO_LARGE,
		    "its log ends with a Txn nested more than %d levels deep; start etcd, and stop it "
		    "cleanly",
		    KV_TXN_DEPTH_MAX);
	q = message_unpack(t->im->work, &etcd__txn_request__descriptor, field_bytes(encoded));
	t->depth++;
	good = q != NULL && pass(t, q);
	t->depth--;
	message_free(q);
	return good;
}

/* --- both branches --- */

static void examine_logged_put(struct importer *im, const Etcd__PutRequest *q)
{
	if (!import_check_sizes(im, field_bytes(q->key), q->value.len) || im->builder != NULL)
		return;
	key_census_attach(im->census, (uint64_t)q->lease, field_bytes(q->key));
	import_count_put(im, q->key.len, q->value.len, q->lease != 0);
}

static bool examine_logged_txn(struct txn_replay *t, const Etcd__TxnRequest *q)
{
	for (size_t i = 0; i < q->n_success + q->n_failure; i++) {
		const Etcd__RequestOp *op = i < q->n_success ? q->success[i] : q->failure[i - q->n_success];

		if (op->request_case == ETCD__REQUEST_OP__REQUEST_PUT)
			examine_logged_put(t->im, op->put);
		else if (op->request_case == ETCD__REQUEST_OP__REQUEST_TXN)
			pass_nested_txn(t, op->txn, examine_logged_txn);
	}
	return t->im->work->error == ERR_OK;
}

/* --- the choice --- */

/* An operand of another target counts as zero. */
static int order_logged_compare(const Etcd__Compare *c, const struct kv_record *r)
{
	const uint64_t targets[] = { [ETCD__TARGET__VERSION] = r->version,
		[ETCD__TARGET__CREATE] = r->create,
		[ETCD__TARGET__MOD] = r->modify,
		[ETCD__TARGET__LEASE] = r->lease };
	const bool fits = (uint32_t)c->operand_case == (uint32_t)c->target + ETCD__COMPARE__OPERAND_VERSION;
	const int64_t operand = fits ? c->version : 0;

	if ((uint32_t)c->target > ETCD__TARGET__LEASE)
		return 0;
	if (c->target == ETCD__TARGET__VALUE)
		return bytes_compare(r->value, fits ? field_bytes(c->value) : bytes_of(NULL, 0));
	return ((int64_t)targets[c->target] > operand) - ((int64_t)targets[c->target] < operand);
}

static bool record_fits_compare(const Etcd__Compare *c, const struct kv_record *r)
{
	const int order = order_logged_compare(c, r);
	const bool results[] = { [ETCD__RELATION__EQUAL] = order == 0,
		[ETCD__RELATION__GREATER] = order > 0,
		[ETCD__RELATION__LESS] = order < 0,
		[ETCD__RELATION__NOT_EQUAL] = order != 0 };

	return (uint32_t)c->result >= sizeof(results) || results[c->result];
}

struct compared_keys {
	const Etcd__Compare *compare;
	bool *has_any;
};

static bool key_fits_compare(struct importer *im, const void *arg, struct bytes key)
{
	const struct compared_keys *keys = arg;
	struct kv_record r;

	*keys->has_any = true;
	return work_ok(im->work, builder_get(im->builder, key, &r)) && record_fits_compare(keys->compare, &r);
}

static bool logged_compare_holds(struct importer *im, const Etcd__Compare *c)
{
	bool has_any = false;
	const bool all = each_logged_key(
	    im, c->key, c->range_end, key_fits_compare, &(struct compared_keys){ c, &has_any });

	return has_any ? all
		       : c->target != ETCD__TARGET__VALUE && record_fits_compare(c, &(struct kv_record){ 0 });
}

static bool choose_txn_path(struct txn_replay *t, const Etcd__TxnRequest *q);

static bool can_run_op(struct txn_replay *t, const Etcd__RequestOp *op)
{
	const struct kv_meta *meta = &t->im->meta;
	struct kv_record old;

	switch (op->request_case) {
	case ETCD__REQUEST_OP__REQUEST_TXN:
		return pass_nested_txn(t, op->txn, choose_txn_path);
	case ETCD__REQUEST_OP__REQUEST_RANGE:
		return op->range->revision == 0 ||
		       (op->range->revision <= (int64_t)meta->revision &&
			   op->range->revision >= (meta->compacted != 0 ? (int64_t)meta->compacted : -1));
	case ETCD__REQUEST_OP__REQUEST_PUT:
		if ((op->put->ignore_value || op->put->ignore_lease) &&
		    !is_found(t->im, builder_get(t->im->builder, field_bytes(op->put->key), &old)))
			return false;
		return op->put->lease == 0 || replay_has_lease(t->im, op->put->lease);
	default:
		return true;
	}
}

/* False: etcd has refused it. */
static bool choose_txn_path(struct txn_replay *t, const Etcd__TxnRequest *q)
{
	bool succeeds = true;

	for (size_t i = 0; succeeds && i < q->n_compare; i++)
		succeeds = logged_compare_holds(t->im, q->compare[i]);
	wire_put_u8(&t->path, succeeds);
	for (size_t i = 0; i < (succeeds ? q->n_success : q->n_failure); i++)
		if (!can_run_op(t, (succeeds ? q->success : q->failure)[i]))
			return false;
	return t->im->work->error == ERR_OK;
}

/* --- the writes --- */

bool replay_delete_key(struct importer *im, const void *arg, struct bytes key)
{
	(void)arg;
	if (im->census != NULL)
		key_census_add_row(im->census, &(Etcd__KeyValue){ .key = field_of(key) }, true, false, 0);
	return work_ok(im->work, builder_delete(im->builder, key));
}

static void replay_put(struct importer *im, const Etcd__PutRequest *q)
{
	struct kv_record r = { .key = field_bytes(q->key), .create = im->open_revision };

	is_found(im, builder_get(im->builder, r.key, &r));
	r.modify = im->open_revision;
	r.version++;
	r.value = q->ignore_value ? r.value : field_bytes(q->value);
	r.lease = q->ignore_lease ? r.lease : (uint64_t)q->lease;
	if (im->census != NULL)
		key_census_add_row(im->census,
		    &(Etcd__KeyValue){ .key = q->key,
			.value = field_of(r.value),
			.create_revision = (int64_t)r.create,
			.mod_revision = (int64_t)r.modify,
			.version = (int64_t)r.version,
			.lease = (int64_t)r.lease },
		    false, false, import_count_put(im, r.key.size, r.value.size, r.lease != 0));
	if (im->work->error == ERR_OK)
		work_ok(im->work, builder_put(im->builder, &r));
}

static bool write_txn_path(struct txn_replay *t, const Etcd__TxnRequest *q)
{
	const bool succeeds = t->path.data[t->passed++];

	for (size_t i = 0; i < (succeeds ? q->n_success : q->n_failure) && t->im->work->error == ERR_OK;
	    i++) {
		const Etcd__RequestOp *op = (succeeds ? q->success : q->failure)[i];

		if (op->request_case == ETCD__REQUEST_OP__REQUEST_PUT)
			replay_put(t->im, op->put);
		else if (op->request_case == ETCD__REQUEST_OP__REQUEST_DELETE_RANGE)
			each_logged_key(t->im, op->delete_range->key, op->delete_range->range_end,
			    replay_delete_key, NULL);
		else if (op->request_case == ETCD__REQUEST_OP__REQUEST_TXN)
			pass_nested_txn(t, op->txn, write_txn_path);
	}
	return true;
}

void replay_txn(struct importer *im, const Etcd__TxnRequest *q)
{
	struct txn_replay t = { .im = im };

	if (examine_logged_txn(&t, q) && im->builder != NULL && choose_txn_path(&t, q)) {
		import_begin_revision(im, im->meta.revision + 1);
		write_txn_path(&t, q);
		import_begin_revision(im, 0);
	}
	buf_free(&t.path);
}
