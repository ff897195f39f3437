#include "worker/offline/takeover_files.h"

#include "worker/replica/datadir/alone_note.h"
#include "worker/replica/datadir/checked_file.h"

#define SOURCE_FILE "source"
#define SOURCE_FORMAT 1
#define SOURCE_FILE_BYTES_MAX 65536

/* --- the start --- */

/* Is this node the source of the cluster that is asked for? Then it sets *own. */
static bool is_elected_source(const struct takeover_files *f, struct raft_member *own)
{
	struct raft_members all = raft_members_of(buf_bytes(&f->guard.founders));
	bool found = false;
	size_t count = 0;

	for (struct raft_member m; raft_members_next(&all, &m); count++)
		if (m.incarnation == f->plan.next.incarnation) {
			*own = m;
			found = true;
		}
	return found && (count == 1 || !f->alone);
}

/* Until the others have its state, they know only the source as a member. Otherwise they could elect one of themselves, without
 * any keys. */
static void plan_cluster_of_source(struct new_cluster *plan, const struct raft_member *own)
{
	struct buf alone = { 0 };

	raft_config_begin(&alone, own->level);
	raft_config_put(&alone, own->level, own);
	blob_unref(plan->next.founding);
	plan->next.founding = blob_new(buf_bytes(&alone));
	plan->next.cluster = identity_new_cluster();
	plan->work = NEW_CLUSTER_RESTORE;
	buf_free(&alone);
}

static enum takeover_stage find_takeover_stage(struct takeover_files *f, bool was_interrupted)
{
	const bool is_formed = f->plan.next.phase != IDENTITY_UNFORMED && !was_interrupted;
	struct raft_member own;

	if (is_elected_source(f, &own)) {
		plan_cluster_of_source(&f->plan, &own);
		return is_formed ? TAKEOVER_CLUSTER : TAKEOVER_IMPORT;
	}
	if (is_formed && !f->locked)
		return TAKEOVER_MIXED;
	if (was_interrupted || (is_formed && f->alone))
		return TAKEOVER_ABANDONED;
	if (f->guard.founders.size > 0 && !f->alone)
		return TAKEOVER_EMPTIED;
	if (is_formed)
		return TAKEOVER_CLUSTER;
	if (f->alone)
		buf_clear(&f->guard.founders);
	return TAKEOVER_ELECTION;
}

enum err takeover_files_open(struct takeover_files *f, enum takeover_stage *stage)
{
	enum err e = etcd_guard_read(&f->guard, f->etcd);
	struct new_cluster note;
	bool was_interrupted;

	*stage = TAKEOVER_CLUSTER;
	f->locked = e == ERR_OK;
	/* The last process may have ended before a guard's name was durable, and this one will report it. */
	if (e == ERR_NOT_FOUND)
		e = f->wal != NULL ? etcd_guard_find_in_wal(f->wal, &f->locked) : ERR_OK;
	else if (e == ERR_OK)
		e = disk_sync_dir(f->etcd, ETCD_WAL_DIR);
	if (e == ERR_OK && f->locked && f->wal != NULL)
		e = etcd_guard_wal(f->wal);
	if (e != ERR_OK || f->guard.done)
		return e;
	if ((e = identity_read(&f->plan.next, f->node)) != ERR_OK && e != ERR_NOT_FOUND)
		return e;
	was_interrupted = new_cluster_read(&note, f->node) == ERR_OK;
	new_cluster_free(&note);
	*stage = find_takeover_stage(f, was_interrupted);
	return ERR_OK;
}

void takeover_files_close(struct takeover_files *f)
{
	buf_free(&f->guard.founders);
	new_cluster_free(&f->plan);
}

/* --- the steps --- */

enum err takeover_files_lock(
    struct takeover_files *f, uint64_t vote, struct bytes source, struct bytes founders)
{
	struct buf record = { 0 };
	enum err e;

	if (source.size > 0) {
		wire_put_u8(&record, SOURCE_FORMAT);
		wire_put_bytes(&record, source);
		if ((e = checked_file_save(f->node, SOURCE_FILE, &record)) != ERR_OK)
			return e;
	}
	/* A node that goes on alone keeps the vote that it has overruled, for the record of its import. */
	if (!f->alone)
		f->guard.vote = vote;
	buf_append(&f->guard.founders, founders);
	f->locked = true;
	return etcd_guard_write(&f->guard, f->etcd, f->wal);
}

enum err takeover_files_import(struct takeover_files *f, struct tables *tables,
    enum err (*fill)(void *arg, struct table *t), void *arg, uint64_t segment_bytes)
{
	const struct alone_note note = { f->plan.next.cluster, 0 };
	enum err e;

	if (f->heeds_late_call && (e = alone_note_write(&note, f->node)) != ERR_OK)
		return e;
	if ((e = new_cluster_note(&f->plan, f->node)) != ERR_OK ||
	    (e = new_cluster_replace_state(tables, fill, arg)) != ERR_OK)
		return e;
	return new_cluster_finish(&f->plan, f->node, segment_bytes);
}

enum err takeover_files_finish(struct takeover_files *f)
{
	f->guard.done = true;
	return etcd_guard_write(&f->guard, f->etcd, f->wal);
}

void takeover_files_read_source(struct disk *node, struct buf *out)
{
	struct buf record = { 0 };
	const enum err e = checked_file_read(node, SOURCE_FILE, SOURCE_FILE_BYTES_MAX, &record);
	struct reader r = reader_of(buf_bytes(&record));

	if (e == ERR_OK && wire_get_u8(&r) == SOURCE_FORMAT)
		buf_append(out, wire_get_bytes(&r));
	buf_free(&record);
}
