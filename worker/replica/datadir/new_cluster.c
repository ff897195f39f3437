#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/log/wal.h"
#include "worker/raft/config.h"
#include "worker/replica/datadir/cluster_notes.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/replica/datadir/checked_file.h"

#define WIRE_TABLE "worker/replica/datadir/new_cluster.def"
#define WIRE_PREFIX unfinished
#include "common/wire_declare.h"
#define WIRE_TABLE "worker/replica/datadir/new_cluster.def"
#define WIRE_PREFIX unfinished
#include "common/wire_define.h"

#define NEW_CLUSTER_FORMAT 1
#define NOTE_BYTES_MAX 65536

struct new_cluster new_cluster_plan_for(
    enum new_cluster_work work, const char *id, const struct raft_member *old)
{
	struct new_cluster r = { .work = work, .next = identity_new(id) };
	/* Addresses that were the node's own word count as those of its first start, so that a start may change them. */
	struct raft_member m = { r.next.incarnation, RAFT_VOTER, bytes_text(id), old->peer, old->http,
		old->start != 0, FEATURE_LEVEL_MOST, old->listing };
	struct buf members = { 0 };

	m.listing.member_id = raft_member_id(old);
	raft_config_begin(&members, FEATURE_LEVEL_MOST);
	raft_config_put(&members, FEATURE_LEVEL_MOST, &m);
	r.next.cluster = identity_new_cluster();
	r.next.founding = blob_new(buf_bytes(&members));
	buf_free(&members);
	return r;
}

struct new_cluster new_cluster_plan(
    enum new_cluster_work work, const char *id, const char *peer, const char *http)
{
	return new_cluster_plan_for(work, id,
	    &(struct raft_member){ .peer = bytes_text(peer), .http = bytes_text(http), .start = 1 });
}

void new_cluster_free(struct new_cluster *r)
{
	identity_free(&r->next);
	free(r->aside);
	blob_unref(r->others);
	*r = (struct new_cluster){ 0 };
}

void new_cluster_begin_at(struct new_cluster *r, uint64_t base, uint64_t last_term, uint64_t time_ms)
{
	r->base = (struct raft_pos){ last_term + 1, base };
	r->time_ms = time_ms;
}

enum err new_cluster_note(const struct new_cluster *r, struct disk *d)
{
	struct unfinished_record record = {
		NEW_CLUSTER_FORMAT,
		(uint8_t)r->work,
		bytes_text(r->next.id),
		r->next.incarnation,
		r->next.cluster,
		r->base.term,
		r->base.index,
		r->time_ms,
		blob_bytes(r->next.founding),
		bytes_text(r->aside != NULL ? r->aside : ""),
		blob_bytes(r->others),
	};
	struct buf b = { 0 };

	unfinished_record_put(&b, &record);
	return checked_file_save(d, UNFINISHED_NOTE, &b);
}

enum err new_cluster_remove_note(struct disk *d)
{
	enum err e = disk_unlink(d, UNFINISHED_NOTE);

	return e != ERR_OK ? e : disk_sync_dir(d, "");
}

static enum err take_new_cluster(struct new_cluster *out, struct bytes file)
{
	struct reader r = reader_of(file);
	struct unfinished_record record;

	if (!unfinished_record_get(&r, &record) || !reader_done(&r) || record.format != NEW_CLUSTER_FORMAT ||
	    (record.work != NEW_CLUSTER_RESTORE && record.work != NEW_CLUSTER_RECOVER)) {
		log_errorx("the file " UNFINISHED_NOTE " is damaged and can't be read size=%zu", file.size);
		return ERR_DAMAGED;
	}
	out->work = (enum new_cluster_work)record.work;
	out->next = (struct identity){
		.id = bytes_dup_text(record.id),
		.incarnation = record.incarnation,
		.cluster = record.cluster,
		.founding = blob_new(record.members),
	};
	out->base = (struct raft_pos){ record.term, record.index };
	out->time_ms = record.time_ms;
	out->aside = record.aside.size > 0 ? bytes_dup_text(record.aside) : NULL;
	out->others = record.others.size > 0 ? blob_new(record.others) : NULL;
	return ERR_OK;
}

enum err new_cluster_read(struct new_cluster *out, struct disk *d)
{
	struct buf file = { 0 };
	enum err e;

	*out = (struct new_cluster){ 0 };
	e = checked_file_read(d, UNFINISHED_NOTE, NOTE_BYTES_MAX, &file);
	if (e == ERR_OK)
		e = take_new_cluster(out, buf_bytes(&file));
	buf_free(&file);
	return e;
}

enum err new_cluster_check(struct disk *d)
{
	struct new_cluster r;
	enum err e = new_cluster_read(&r, d);

	if (e == ERR_NOT_FOUND)
		return ERR_OK;
	if (e != ERR_OK)
		return e;
	if (r.work == NEW_CLUSTER_RESTORE && r.aside != NULL)
		log_errorx("this directory belongs to a standby: start it with [backup] follow, and run "
			   "holdfastd --promote");
	else if (r.work == NEW_CLUSTER_RESTORE)
		log_errorx("a restore into this directory was interrupted; repeat it (holdfastd --restore), "
			   "or empty the directory");
	else
		log_errorx("the recovery of this node was interrupted; repeat it (holdfastd "
			   "--recover-alone): it continues where it stopped");
	new_cluster_free(&r);
	return ERR_CONFLICT;
}

enum err new_cluster_replace_state(
    struct tables *tables, enum err (*fill)(void *arg, struct table *t), void *arg)
{
	struct table *before = NULL, *t;
	enum err e = tables_sweep(tables, tables_open(tables, &before));

	if (e == ERR_OK && (e = tables_make(tables, &t)) == ERR_OK) {
		if ((e = fill(arg, t)) == ERR_OK && (e = tables_adopt(tables, t)) == ERR_OK)
			tables_close(tables, t);
		else
			tables_drop(tables, t);
	}
	tables_drop(tables, before);
	return e;
}

/* The index alone does not tell, because the base may be the old cluster's last index. */
bool new_cluster_has_moved(const struct new_cluster *r, const struct kv *kv)
{
	return kv_meta(kv)->applied_index == r->base.index && kv_meta(kv)->applied_term == r->base.term;
}

enum err new_cluster_move_state(const struct new_cluster *r, struct kv *kv)
{
	if (new_cluster_has_moved(r, kv))
		return ERR_OK;
	return kv_move(kv, r->base.term, r->base.index, blob_bytes(r->next.founding),
	    raft_members_of(blob_bytes(r->next.founding)).level);
}

enum err new_cluster_finish(struct new_cluster *r, struct disk *d, uint64_t segment_bytes)
{
	const struct wal_options o = { .disk = d,
		.cluster = r->next.cluster,
		.incarnation = r->next.incarnation,
		.segment_bytes = segment_bytes };
	enum err e;

	/* The order makes this repeatable: the note is removed last, and until then a node refuses to start. */
	if ((e = wal_create_at(&o, r->base, r->time_ms, (struct raft_hard){ r->base.term, 0 })) != ERR_OK)
		return e;
	if (r->parent != 0 && (e = parent_note_write(d, r->next.cluster, r->parent)) != ERR_OK)
		return e;
	r->next.phase = IDENTITY_FORMED;
	if ((e = identity_save(&r->next, d)) != ERR_OK)
		return e;
	return new_cluster_remove_note(d);
}
