#include <inttypes.h>

#include "worker/etcdfile/key_census.h"
#include "worker/etcdfile/permission_tree.h"
#include "worker/etcdfile/release.h"
#include "worker/etcdfile/replay.h"

#define ONE_KEY ((ProtobufCBinaryData){ 0, NULL })
#define OP_BIT(kind) (1U << ETCD__REQUEST_OP__REQUEST_##kind)

/* The verdict of one release on one request. A check is asked for only where it decides. */
struct verdict {
	struct importer *im;
	const Etcd__RequestHeader *who;
	const struct principal *user; /* NULL: nobody, or an unknown name */
	unsigned checks;
	enum release_check asked; /* the last one; CHECK_COUNT: all releases agree */
	bool is_guess; /* a key has counted against it that its lease may no longer have */
	bool lacks_grants; /* it depends on permissions that replay has left out */
	unsigned depth;
};

static bool release_makes_check(struct verdict *v, enum release_check check)
{
	v->asked = check;
	return (v->checks >> check & 1) != 0;
}

static const Etcd__RequestOp *op_of_txn(const Etcd__TxnRequest *q, size_t i)
{
	return i < q->n_success ? q->success[i] : q->failure[i - q->n_success];
}

/* Returns NULL if the operation is no Txn, or lies too deep. replay_txn() fails for that. */
static Etcd__TxnRequest *enter_nested_txn(struct verdict *v, const Etcd__RequestOp *op)
{
	const bool enters = op->request_case == ETCD__REQUEST_OP__REQUEST_TXN && v->depth < KV_TXN_DEPTH_MAX;

	v->depth++;
	return enters ? message_unpack(v->im->work, &etcd__txn_request__descriptor, field_bytes(op->txn))
		      : NULL;
}

static void leave_nested_txn(struct verdict *v, Etcd__TxnRequest *q)
{
	v->depth--;
	message_free(q);
}

/* NOLINTNEXTLINE(misc-no-recursion): enter_nested_txn() limits the depth */
static bool txn_has_ops(struct verdict *v, const Etcd__TxnRequest *q, unsigned kinds, bool at_any_depth)
{
	bool found = false;

	for (size_t i = 0; !found && i < q->n_success + q->n_failure; i++) {
		Etcd__TxnRequest *nested = enter_nested_txn(v, op_of_txn(q, i));

		found = (kinds >> op_of_txn(q, i)->request_case & 1) != 0 ||
			(at_any_depth && nested != NULL && txn_has_ops(v, nested, kinds, true));
		leave_nested_txn(v, nested);
	}
	return found;
}

/* --- keys --- */

static bool has_old_login(const struct verdict *v)
{
	return v->who->auth_revision < principals_revision(v->im->principals);
}

static bool permits_backward_range(struct verdict *v, enum kv_right right, struct bytes key, struct bytes end)
{
	const struct principals *all = v->im->principals;
	const bool unsorted = permission_tree_permits(all, v->user, right, key, end, false);

	/* This etcd has counted more changes than replay. So it has taken the permissions, and they shape its tree. */
	v->lacks_grants |= v->im->has_skipped_grants && v->who->auth_revision > principals_revision(all);
	if (permission_tree_permits(all, v->user, right, key, end, true) == unsorted)
		return unsorted;
	return release_makes_check(v, CHECK_SORTED_ENDS) != unsorted;
}

static bool permits_logged_range(
    struct verdict *v, enum kv_right right, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
	const struct kv_grant asked = {
		.prefix = field_bytes(key), .has_end = true, .end = field_bytes(end)
	};
	struct buf room = { 0 };
	bool covered;

	/* Even root is refused if any user or role has changed since its login. */
	if (v->user == NULL || has_old_login(v))
		return false;
	if (v->user->admin)
		return true;
	if (end.len > 0 && !kv_end_is_open(asked.end) && bytes_compare(asked.end, asked.prefix) <= 0)
		return reach_has_key(v->user->reach, REALM_KEYS, right, asked.prefix) &&
		       permits_backward_range(v, right, asked.prefix, asked.end);
	covered = reach_has_all(v->user->reach, REALM_KEYS, right, coverage_range_of(&asked, &room));
	buf_free(&room);
	return covered;
}

/* --- leases --- */

static bool permits_attached_key(void *v, struct bytes key)
{
	return permits_logged_range(v, RIGHT_WRITE, field_of(key), ONE_KEY);
}

static bool permits_built_key(struct importer *im, const void *v, struct bytes key)
{
	(void)im;
	return permits_attached_key(*(struct verdict *const *)v, key);
}

/* Whoever uses a lease must be allowed to write all its keys. */
static bool permits_logged_lease(struct verdict *v, int64_t lease)
{
	const bool is_admin = v->user != NULL && v->user->admin;
	struct importer *im = v->im;
	bool all;

	if (lease == 0 || (is_admin && !has_old_login(v)))
		return true;
	if (im->builder != NULL)
		all = import_each_key(im, (uint64_t)lease, (struct range){ 0 }, permits_built_key, &v);
	else
		v->is_guess |=
		    !(all = key_census_each_attached(im->census, (uint64_t)lease, permits_attached_key, v));
	return all || (is_admin && release_makes_check(v, CHECK_ADMIN_LEASES));
}

/* --- requests --- */

static bool permits_put_options(struct verdict *v, const Etcd__PutRequest *q)
{
	return (!q->prev_kv || permits_logged_range(v, RIGHT_READ, q->key, ONE_KEY)) &&
	       permits_logged_lease(v, q->lease);
}

static bool permits_logged_delete(struct verdict *v, const Etcd__DeleteRangeRequest *q)
{
	return permits_logged_range(v, RIGHT_WRITE, q->key, q->range_end) &&
	       (!q->prev_kv || permits_logged_range(v, RIGHT_READ, q->key, q->range_end));
}

/* NOLINTBEGIN(misc-no-recursion): enter_nested_txn() limits the depth */
static bool permits_logged_txn(struct verdict *v, const Etcd__TxnRequest *q);

static bool permits_logged_op(struct verdict *v, const Etcd__RequestOp *op)
{
	Etcd__TxnRequest *nested;
	bool permits;

	switch (op->request_case) {
	case ETCD__REQUEST_OP__REQUEST_RANGE:
		return permits_logged_range(v, RIGHT_READ, op->range->key, op->range->range_end);
	case ETCD__REQUEST_OP__REQUEST_PUT:
		return permits_logged_range(v, RIGHT_WRITE, op->put->key, ONE_KEY) &&
		       (permits_put_options(v, op->put) || !release_makes_check(v, CHECK_PUT_OPTIONS));
	case ETCD__REQUEST_OP__REQUEST_DELETE_RANGE:
		return permits_logged_delete(v, op->delete_range);
	default:
		nested = enter_nested_txn(v, op);
		permits = nested == NULL || permits_logged_txn(v, nested) ||
			  !release_makes_check(v, CHECK_NESTED_RIGHTS);
		leave_nested_txn(v, nested);
		return permits;
	}
}

/* Both branches count, whichever runs. */
static bool permits_logged_txn(struct verdict *v, const Etcd__TxnRequest *q)
{
	for (size_t i = 0; i < q->n_compare; i++)
		if (!permits_logged_range(v, RIGHT_READ, q->compare[i]->key, q->compare[i]->range_end))
			return false;
	for (size_t i = 0; i < q->n_success + q->n_failure; i++)
		if (!permits_logged_op(v, op_of_txn(q, i)))
			return false;
	return true;
}
/* NOLINTEND(misc-no-recursion) */

static bool permits_logged_request(struct verdict *v, const Etcd__RaftRequest *q)
{
	if (principals_enforced(v->im->principals) == 0)
		return true;
	if (replay_edits_users(q))
		return v->user != NULL && v->user->admin;
	if (q->put != NULL)
		return permits_logged_range(v, RIGHT_WRITE, q->put->key, ONE_KEY) &&
		       permits_put_options(v, q->put);
	if (q->delete_range != NULL)
		return permits_logged_delete(v, q->delete_range);
	if (q->txn != NULL)
		return permits_logged_txn(v, q->txn);
	return q->lease_revoke == NULL || permits_logged_lease(v, q->lease_revoke->id);
}

static bool passes_alarms(struct verdict *v, const Etcd__RaftRequest *q)
{
	if (etcd_alarms_have(&v->im->alarms, ETCD__ALARM_TYPE__CORRUPT))
		return replay_edits_users(q);
	if (!etcd_alarms_have(&v->im->alarms, ETCD__ALARM_TYPE__NOSPACE))
		return true;
	if (q->txn == NULL)
		return q->put == NULL && q->lease_grant == NULL;
	return !txn_has_ops(v, q->txn, OP_BIT(PUT), false) &&
	       !(txn_has_ops(v, q->txn, OP_BIT(PUT), true) && release_makes_check(v, CHECK_NESTED_SPACE));
}

static bool judge_logged_request(struct verdict *v, unsigned checks, const Etcd__RaftRequest *q)
{
	v->checks = checks;
	return passes_alarms(v, q) &&
	       (permits_logged_request(v, q) ||
		   (v->im->alarms.is_fresh && !release_makes_check(v, CHECK_RIGHTS_UNDER_ALARM)));
}

/* --- doubts --- */

/* Returns the check for which some release gives another verdict than `assumed` has; CHECK_COUNT: there is none. */
static enum release_check find_disputed_check(
    const struct verdict *assumed, bool admits, const Etcd__RaftRequest *q)
{
	unsigned checks;

	if (assumed->lacks_grants)
		return CHECK_VOID_GRANTS;
	for (size_t n = 0; assumed->asked != CHECK_COUNT && release_sample(n, &checks); n++) {
		struct verdict other = *assumed;

		if (judge_logged_request(&other, checks, q) != admits)
			return admits ? other.asked : assumed->asked;
	}
	return CHECK_COUNT;
}

static void doubt_disputed_entry(struct verdict *v, bool admits, uint64_t index, const Etcd__RaftRequest *q)
{
	const enum release_check check = find_disputed_check(v, admits, q);

	if (check == CHECK_COUNT ||
	    (q->txn != NULL && !txn_has_ops(v, q->txn, OP_BIT(PUT) | OP_BIT(DELETE_RANGE), true)))
		return;
	if (v->im->knows_release) {
		buf_printf(&v->im->settled,
		    "entry %" PRIu64
		    " of etcd's log %s, and counts as %s according to --holdfast-etcd-last-version. With a "
		    "wrong version, the keys will differ from etcd's",
		    index, release_describe_entry(check), admits ? "accepted" : "refused");
		return;
	}
	buf_printf(&v->im->doubt,
	    "Entry %" PRIu64
	    " of etcd's log %s. Some versions of etcd accept it and others refuse it, and etcd's database is "
	    "older than this entry. Start etcd again, write or delete any key, and stop etcd cleanly. Or "
	    "give the version that last ran here, with --holdfast-etcd-last-version.",
	    index, release_describe_entry(check));
}

bool replay_admits(struct importer *im, uint64_t index, const Etcd__RaftRequest *q)
{
	const Etcd__RequestHeader *who = q->header;
	struct verdict v = { .im = im, .who = who, .asked = CHECK_COUNT };
	bool admits;

	if (who != NULL && who->user.len > 0)
		v.user = principal_by_name(im->principals, field_bytes(who->user));
	admits = judge_logged_request(&v, im->checks, q);
	if (im->doubt.size + im->settled.size == 0)
		doubt_disputed_entry(&v, admits, index, q);
	return admits || v.is_guess;
}
