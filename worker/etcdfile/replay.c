#include "worker/etcdfile/replay.h"

#include "worker/etcdfile/release.h"

/* --- the release --- */

bool replay_begin(struct importer *im)
{
	const char *version = im->last_version != NULL ? im->last_version : "";

	im->knows_release = version[0] != '\0';
	im->checks = release_assumed_checks();
	return !im->knows_release || release_parse(version, &im->checks) ||
	       work_fail(im->work, ERR_BAD_REQUEST,
		   "--holdfast-etcd-last-version is \"%s\", which is not an etcd version up to 3.%d; give "
		   "all three numbers, such as 3.5.16",
		   version, RELEASE_MINOR_MOST);
}

/* --- leases --- */

static void replay_grant(struct importer *im, const Etcd__LeaseGrantRequest *q)
{
	if (q->id != 0 && q->ttl <= (int64_t)(KV_GRANT_TTL_MS_MAX / 1000) && !replay_has_lease(im, q->id))
		import_lease(im, q->id, q->ttl);
}

static void replay_revoke(struct importer *im, int64_t lease)
{
	if (lease == 0 || !replay_has_lease(im, lease))
		return;
	import_begin_revision(im, im->meta.revision + 1);
	if (import_each_key(im, (uint64_t)lease, (struct range){ 0 }, replay_delete_key, NULL))
		work_ok(im->work, builder_revoke(im->builder, (uint64_t)lease));
	import_begin_revision(im, 0);
}

/* --- keys --- */

static void replay_single_write(struct importer *im, const Etcd__RaftRequest *q)
{
	Etcd__RequestOp op = { .request_case = ETCD__REQUEST_OP__REQUEST_PUT, .put = q->put }, *list = &op;

	if (q->put == NULL)
		op = (Etcd__RequestOp){ .request_case = ETCD__REQUEST_OP__REQUEST_DELETE_RANGE,
			.delete_range = q->delete_range };
	replay_txn(im, &(Etcd__TxnRequest){ .n_success = 1, .success = &list });
}

static void replay_on_keys(struct importer *im, const Etcd__RaftRequest *q)
{
	if (q->put != NULL || q->delete_range != NULL)
		replay_single_write(im, q);
	else if (q->txn != NULL)
		replay_txn(im, q->txn);
	else if (im->builder == NULL)
		return;
	else if (q->lease_grant != NULL)
		replay_grant(im, q->lease_grant);
	else if (q->lease_revoke != NULL)
		replay_revoke(im, q->lease_revoke->id);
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
		etcd_alarms_replay(&im->alarms, q->alarm);
	else if (!replay_admits(im, index, q))
		return im->work->error == ERR_OK;
	else if (replay_edits_users(q))
		replay_user_edit(im, index, q);
	else
		replay_on_keys(im, q);
	return im->work->error == ERR_OK;
}
