#include "worker/etcdfile/replay.h"

#define ONE_KEY ((ProtobufCBinaryData){ 0, NULL })

/* --- alarms --- */

static bool is_alarm_raised(const struct importer *im, Etcd__AlarmType type)
{
	for (size_t i = 0; i < im->alarms.size / sizeof(struct raised_alarm); i++)
		if (((const struct raised_alarm *)im->alarms.data)[i].type == type)
			return true;
	return false;
}

static void replay_alarm(struct importer *im, const Etcd__AlarmRequest *q)
{
	const struct raised_alarm named = { q->member_id, (uint64_t)q->alarm };
	struct raised_alarm *all = (struct raised_alarm *)im->alarms.data;

	for (size_t i = 0; q->action == ETCD__ALARM_ACTION__DEACTIVATE && i < im->alarms.size / sizeof(named);
	     i++)
		if (all[i].member == named.member && all[i].type == named.type)
			all[i].type = ETCD__ALARM_TYPE__ANY;
	if (q->action == ETCD__ALARM_ACTION__ACTIVATE)
		buf_append(&im->alarms, bytes_of(&named, sizeof(named)));
}

/* --- leases --- */

static bool may_write_leased_key(struct importer *im, const void *who, struct bytes key)
{
	return replay_permits(im, who, RIGHT_WRITE, field_of(key), ONE_KEY);
}

static bool may_use_lease(struct importer *im, const Etcd__RequestHeader *who, int64_t lease)
{
	return lease == 0 || im->builder == NULL || replay_is_admin(im, who) ||
	       import_each_key(im, (uint64_t)lease, (struct range){ 0 }, may_write_leased_key, who);
}

static void replay_grant(struct importer *im, const Etcd__LeaseGrantRequest *q)
{
	if (q->id != 0 && q->ttl <= (int64_t)(KV_GRANT_TTL_MS_MAX / 1000) &&
	    !is_alarm_raised(im, ETCD__ALARM_TYPE__NOSPACE) && !replay_has_lease(im, q->id))
		import_lease(im, q->id, q->ttl);
}

static void replay_revoke(struct importer *im, const Etcd__RequestHeader *who, int64_t lease)
{
	if (lease == 0 || !replay_has_lease(im, lease) || !may_use_lease(im, who, lease))
		return;
	import_begin_revision(im, im->meta.revision + 1);
	if (import_each_key(im, (uint64_t)lease, (struct range){ 0 }, replay_delete_key, NULL))
		work_ok(im->work, builder_revoke(im->builder, (uint64_t)lease));
	import_begin_revision(im, 0);
}

/* --- keys --- */

/* etcd looks neither into a nested Txn, nor at the lease or `prev_kv` of a put in a Txn. It has acknowledged such writes. */
static bool is_op_admitted(
    const struct importer *im, const Etcd__RequestHeader *who, const Etcd__RequestOp *op)
{
	const Etcd__DeleteRangeRequest *d = op->delete_range;

	switch (op->request_case) {
	case ETCD__REQUEST_OP__REQUEST_RANGE:
		return replay_permits(im, who, RIGHT_READ, op->range->key, op->range->range_end);
	case ETCD__REQUEST_OP__REQUEST_PUT:
		return !is_alarm_raised(im, ETCD__ALARM_TYPE__NOSPACE) &&
		       replay_permits(im, who, RIGHT_WRITE, op->put->key, ONE_KEY);
	case ETCD__REQUEST_OP__REQUEST_DELETE_RANGE:
		return replay_permits(im, who, RIGHT_WRITE, d->key, d->range_end) &&
		       (!d->prev_kv || replay_permits(im, who, RIGHT_READ, d->key, d->range_end));
	default:
		return true;
	}
}

static void replay_if_admitted(struct importer *im, const Etcd__RequestHeader *who, const Etcd__TxnRequest *q)
{
	for (size_t i = 0; i < q->n_compare; i++)
		if (!replay_permits(im, who, RIGHT_READ, q->compare[i]->key, q->compare[i]->range_end))
			return;
	for (size_t i = 0; i < q->n_success + q->n_failure; i++)
		if (!is_op_admitted(im, who, i < q->n_success ? q->success[i] : q->failure[i - q->n_success]))
			return;
	replay_txn(im, q);
}

static void replay_single_write(struct importer *im, const Etcd__RaftRequest *q)
{
	Etcd__RequestOp op = { .request_case = ETCD__REQUEST_OP__REQUEST_PUT, .put = q->put }, *list = &op;

	if (q->put == NULL)
		op = (Etcd__RequestOp){ .request_case = ETCD__REQUEST_OP__REQUEST_DELETE_RANGE,
			.delete_range = q->delete_range };
	else if (!may_use_lease(im, q->header, q->put->lease) ||
		 (q->put->prev_kv && !replay_permits(im, q->header, RIGHT_READ, q->put->key, ONE_KEY)))
		return;
	replay_if_admitted(im, q->header, &(Etcd__TxnRequest){ .n_success = 1, .success = &list });
}

static void replay_on_keys(struct importer *im, const Etcd__RaftRequest *q)
{
	if (q->put != NULL || q->delete_range != NULL)
		replay_single_write(im, q);
	else if (q->txn != NULL)
		replay_if_admitted(im, q->header, q->txn);
	else if (im->builder == NULL)
		return;
	else if (q->lease_grant != NULL)
		replay_grant(im, q->lease_grant);
	else if (q->lease_revoke != NULL)
		replay_revoke(im, q->header, q->lease_revoke->id);
	else if (q->compaction != NULL && q->compaction->revision > (int64_t)im->meta.compacted &&
		 q->compaction->revision <= (int64_t)im->meta.revision)
		im->meta.compacted = (uint64_t)q->compaction->revision;
}

bool replay_may_change(const Etcd__RaftRequest *q)
{
	return q->put || q->delete_range || q->txn || q->lease_grant || q->lease_revoke ||
	       replay_edits_users(q);
}

bool replay_entry(struct importer *im, uint64_t index, const Etcd__RaftRequest *q)
{
	if (q->alarm != NULL)
		replay_alarm(im, q->alarm);
	else if (replay_edits_users(q) && replay_is_admin(im, q->header))
		replay_user_edit(im, index, q);
	else if (!is_alarm_raised(im, ETCD__ALARM_TYPE__CORRUPT))
		replay_on_keys(im, q);
	return im->work->error == ERR_OK;
}
