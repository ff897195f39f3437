#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sysexits.h>
#include <time.h>

#include "common/conf/etcd_mode.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/offline/recover.h"
#include "worker/replica/datadir/cluster_notes.h"
#include "worker/replica/state/apply_entry.h"
#include "worker/worker.h"

/*
 * Recovery of a cluster that has lost its majority for good, from one survivor. Nothing changes before it is
 * certain that no other member answers and the operator has agreed. After that, the plan is on disk
 * (new_cluster.h), and every step can be repeated.
 */

#define READ_BYTES (4 * 1024 * 1024)
#define IDENTITY_BYTES_MAX (1024 * 1024)

/* --- what there is --- */

static char *aside_path(const char *name, const char *aside)
{
	return xasprintf("%s.%s", name, aside);
}

/* Has an earlier try renamed the old log? Then the one that is there now belongs to the new cluster. */
static enum err is_set_aside(const struct recovery *r, bool *out)
{
	char *name = r->again ? aside_path("log", r->plan.aside) : xstrdup("");
	enum err e = disk_find(r->o->disk, "", name, out);

	free(name);
	return e;
}

static int check_identity(const struct recovery *r)
{
	const struct identity *i = &r->identity;

	if (strcmp(i->id, r->o->conf->node_id) != 0 && r->o->conf->etcd_peer_urls[0] == '\0') {
		log_errorx("the directory belongs to node %s, not %s: use that node's own configuration, or "
			   "pass --id %s, --http and --peer",
		    i->id, r->o->conf->node_id, i->id);
		return EX_CONFIG;
	}
	if (r->again && r->plan.work == NEW_CLUSTER_RESTORE)
		return recovery_refuse(EX_CONFIG,
		    etcd_words_of(
			"a restore into this directory was interrupted; repeat it (holdfastd --restore)")
			.text);
	if (i->phase == IDENTITY_REMOVED)
		return recovery_refuse(EX_CONFIG, "this node was removed from its cluster earlier, so its "
						  "data is stale. Recover another node, or restore a backup");
	if (i->phase != IDENTITY_FORMED)
		return recovery_refuse(
		    EX_CONFIG, "this node has no cluster yet: there is nothing to recover");
	return EX_OK;
}

static int read_identity(struct recovery *r)
{
	enum err e = identity_read(&r->identity, r->o->disk);

	if (e == ERR_NOT_FOUND)
		return recovery_refuse(EX_NOINPUT, "there is no node in this directory: it has no identity");
	if (e == ERR_OK && (e = new_cluster_read(&r->plan, r->o->disk)) == ERR_OK)
		r->again = true;
	if (e != ERR_OK && e != ERR_NOT_FOUND)
		return worker_status(e);
	return check_identity(r);
}

static enum err refuse_recovery_level(const char *what, unsigned level)
{
	log_errorx("the %s of this node is at feature level %u, and this version knows no level above %d: "
		   "recover it with the version that it ran, or a later one",
	    what, level, FEATURE_LEVEL_MOST);
	return ERR_VERSION;
}

static enum err open_old_state(struct recovery *r)
{
	enum err e;

	if ((e = tables_open(r->o->tables, &r->table)) != ERR_OK)
		return e;
	if ((e = kv_open(&r->kv, r->table)) != ERR_OK)
		return e;
	if (kv_meta(r->kv)->level > FEATURE_LEVEL_MOST)
		return refuse_recovery_level("state", kv_meta(r->kv)->level);
	if (kv_quarantined(r->kv) == NULL)
		return ERR_OK;
	log_errorx("the state of this node cannot be trusted: %s; recover another node, or restore a backup",
	    kv_quarantined(r->kv));
	return ERR_DAMAGED;
}

static enum err open_old_log(struct recovery *r)
{
	const struct wal_options o = { .disk = r->o->disk,
		.cluster = r->identity.cluster,
		.incarnation = r->identity.incarnation,
		.segment_bytes = r->o->conf->log_segment };
	const struct kv_meta *m = kv_meta(r->kv);
	enum err e = wal_open(&r->wal, &o, &r->found);

	if (e == ERR_NOT_FOUND) {
		log_errorx("the log is missing");
		return ERR_DAMAGED;
	}
	if (e != ERR_OK)
		return e;
	/* An earlier try may have moved the state beyond the log already. */
	if (m->applied_index >= r->found.base.index &&
	    (m->applied_index <= r->found.last.index || (r->again && m->applied_index == r->plan.base.index)))
		return ERR_OK;
	log_errorx("the log does not contain the last applied entry applied=%" PRIu64 " log=%" PRIu64
		   "-%" PRIu64,
	    m->applied_index, r->found.base.index, r->found.last.index);
	return ERR_DAMAGED;
}

static enum err take_members(struct recovery *r, struct bytes data, uint64_t index)
{
	struct blob *b = blob_new(data);
	bool good = raft_config_get(&r->members, index, b);

	blob_unref(b);
	if (good && r->members.level > FEATURE_LEVEL_MOST)
		return refuse_recovery_level("log", r->members.level);
	if (!good && raft_members_of(data).later) {
		log_errorx("the cluster membership was written by a later version; recover this node with "
			   "that version index=%" PRIu64,
		    index);
		return ERR_VERSION;
	}
	if (!good)
		log_errorx("the cluster membership cannot be read index=%" PRIu64, index);
	return good ? ERR_OK : ERR_DAMAGED;
}

/* Uses the last configuration that this node has received, committed or not: it names everybody who may still
 * be running. */
static enum err find_members(struct recovery *r)
{
	struct buf told = { 0 };
	struct entries one = { 0 };
	uint64_t index = 0;
	enum err e;

	if (r->again)
		return take_members(r, blob_bytes(r->plan.others), 0);
	if (r->found.config_count > 0)
		index = r->found.configs[r->found.config_count - 1];
	e = index > 0 ? wal_read(r->wal, index, 1, &one) : kv_members(r->kv, &index, &told);
	if (e == ERR_OK)
		e = take_members(r, one.count > 0 ? blob_bytes(one.data[0].data) : buf_bytes(&told), index);
	entries_free(&one);
	buf_free(&told);
	return e;
}

static enum err look_at_node(struct recovery *r)
{
	bool aside;
	enum err e;

	if ((e = is_set_aside(r, &aside)) != ERR_OK || (e = open_old_state(r)) != ERR_OK)
		return e;
	if (!aside && (e = open_old_log(r)) != ERR_OK)
		return e;
	/* The note only adds a warning, so a damaged one must not prevent the recovery. */
	(void)repair_note_read(&r->note, r->o->disk);
	return find_members(r);
}

/* --- what is done --- */

static char *date_suffix(void)
{
	char text[64];
	time_t now = time(NULL);
	struct tm tm;

	gmtime_r(&now, &tm);
	strftime(text, sizeof(text), "before-recovery-%Y%m%dT%H%M%SZ", &tm);
	return xstrdup(text);
}

static void plan(struct recovery *r)
{
	const struct conf *c = r->o->conf;
	struct raft_member me;

	if (r->again)
		return;
	if (c->etcd_peer_urls[0] != '\0' && raft_config_find(&r->members, r->identity.incarnation, &me))
		r->plan = new_cluster_plan_for(NEW_CLUSTER_RECOVER, c->node_id, &me);
	else
		r->plan = new_cluster_plan(NEW_CLUSTER_RECOVER, c->node_id, c->peer_advertise, r->o->http);
	r->plan.aside = date_suffix();
	r->plan.others = blob_ref(r->members.data);
}

/* The level is that of the members, because the state may not have applied its rise yet. */
static struct old_cluster old_cluster_of_node(const struct recovery *r)
{
	return (struct old_cluster){ r->found.last.index, r->members.level };
}

/* Until the state has moved, the base follows the clock: a backup may have been restored since an earlier try. */
static int choose_recovery_base(struct recovery *r)
{
	uint64_t base, term = MAX(r->found.last.term, r->found.hard.term);
	int status;

	r->moved = r->again && (r->wal == NULL || new_cluster_has_moved(&r->plan, r->kv));
	if (r->moved && r->o->revision_floor > r->plan.base.index)
		return recovery_refuse(EX_USAGE,
		    "the interrupted recovery has already chosen a revision below --revision-floor: "
		    "complete it without that flag, then take a backup and restore it with the flag");
	if (r->moved && r->o->revision_base != 0 && r->o->revision_base != r->plan.base.index)
		return recovery_refuse(EX_USAGE, "the interrupted recovery has already chosen a revision "
						 "other than --revision-base: complete it without that flag");
	if (r->moved)
		return EX_OK;
	if ((status = base_choose(r->o, old_cluster_of_node(r), &base)) == EX_OK)
		new_cluster_begin_at(&r->plan, base, base_choose_term(term, base), r->found.last_time_ms);
	return status;
}

/* Applies about READ_BYTES of the log as one transaction. */
static enum err apply_some(struct recovery *r, struct kv_changes *changes, struct buf *result)
{
	struct entries entries = { 0 };
	enum err e = wal_read(r->wal, kv_meta(r->kv)->applied_index + 1, READ_BYTES, &entries);

	for (size_t i = 0; e == ERR_OK && i < entries.count; i++) {
		buf_clear(result);
		e = apply_entry(r->kv, &entries.data[i], changes, result);
	}
	entries_free(&entries);
	return e != ERR_OK ? e : kv_commit(r->kv);
}

static enum err apply_all(struct recovery *r)
{
	struct kv_changes *changes = kv_changes_new();
	struct buf result = { 0 };
	enum err e = ERR_OK;

	while (e == ERR_OK && kv_meta(r->kv)->applied_index < r->found.last.index)
		e = apply_some(r, changes, &result);
	buf_free(&result);
	kv_changes_free(changes);
	return e;
}

/* The log may go only when the state is durable at the position where the new cluster begins. */
static enum err move_state(struct recovery *r)
{
	char *aside = aside_path("log", r->plan.aside);
	enum err e;

	if ((e = apply_all(r)) != ERR_OK || (e = new_cluster_move_state(&r->plan, r->kv)) != ERR_OK ||
	    (e = kv_date_move(r->kv, base_time_ms())) != ERR_OK || (e = table_flush(r->table)) != ERR_OK)
		goto out;
	wal_close(r->wal);
	r->wal = NULL;
	if ((e = disk_rename(r->o->disk, "log", aside)) == ERR_OK)
		e = disk_sync_dir(r->o->disk, "");
out:
	free(aside);
	return e;
}

static enum err keep_identity(struct recovery *r)
{
	char *aside = aside_path("identity", r->plan.aside);
	struct buf file = { 0 };
	enum err e = disk_read_whole(r->o->disk, "identity", IDENTITY_BYTES_MAX, &file);

	if (e == ERR_OK)
		e = disk_replace(r->o->disk, "", aside, buf_bytes(&file));
	buf_free(&file);
	free(aside);
	return e;
}

static enum err carry_out_recovery(struct recovery *r)
{
	enum err e;

	assert(r->plan.next.cluster != r->identity.cluster &&
	       r->plan.next.incarnation != r->identity.incarnation);
	r->plan.parent = r->identity.cluster;
	if (!r->moved && (e = new_cluster_note(&r->plan, r->o->disk)) != ERR_OK)
		return e;
	if (r->wal != NULL && (e = move_state(r)) != ERR_OK)
		return e;
	if ((e = lost_writes_note_remove(r->o->disk)) != ERR_OK)
		return e;
	/* A pending repair would wait for members of the old cluster. */
	e = repair_note_forget(r->o->disk);
	return e == ERR_OK || e == ERR_NOT_FOUND ? keep_identity(r) : e;
}

static int end_recovery(struct recovery *r, enum err e)
{
	if (e == ERR_OK)
		e = new_cluster_finish(&r->plan, r->o->disk, r->o->conf->log_segment);
	if (e == ERR_OK) {
		/* Once the old log is set aside, only the base itself is known. */
		base_report(r->o,
		    r->found.last.index != 0 ? old_cluster_of_node(r)
					     : (struct old_cluster){ .last = r->plan.base.index },
		    r->plan.base.index);
		recovery_show_end(r);
		return EX_OK;
	}
	log_errorx("the recovery was interrupted: %s; run it again to continue", err_text(e));
	return worker_status(e);
}

/* etcd's --force-new-cluster may be given at any start, also at the first. */
static bool has_no_cluster(struct disk *d)
{
	struct identity i;
	enum err e = identity_read(&i, d);
	bool none = e == ERR_NOT_FOUND || (e == ERR_OK && i.phase < IDENTITY_FORMED);

	identity_free(&i);
	return none;
}

static bool is_only_member(const struct recovery *r)
{
	return !r->again && r->members.count == 1 && r->members.members[0] == r->identity.incarnation;
}

static int recover(struct recovery *r, bool yes)
{
	int status;
	enum err e;

	if (etcd_mode_has(r->o->conf, ETCD_MODE_NEEDLESS_RECOVERY) && has_no_cluster(r->o->disk))
		return EX_OK;
	if ((status = read_identity(r)) != EX_OK)
		return status;
	/* The new identity is written last, so only the plan remains to be removed. */
	if (r->again && r->identity.incarnation == r->plan.next.incarnation)
		return end_recovery(r, ERR_OK);
	if ((e = tables_sweep(r->o->tables, look_at_node(r))) != ERR_OK) {
		if (e == ERR_NO_SPACE)
			log_errorx("the disk of %s is full: free some space, and run this command again",
			    r->o->conf->node_data);
		else
			log_errorx("cannot recover from this node: %s", err_text(e));
		return worker_status(e);
	}
	if (etcd_mode_has(r->o->conf, ETCD_MODE_NEEDLESS_RECOVERY) && is_only_member(r))
		return EX_OK;
	plan(r);
	recovery_show(r);
	if ((status = recovery_check_others(r)) != EX_OK || (status = choose_recovery_base(r)) != EX_OK)
		return status;
	recovery_explain(r);
	/* The question may stay open for hours, so the base is chosen again. */
	if ((status = recovery_ask(yes)) != EX_OK || (status = choose_recovery_base(r)) != EX_OK)
		return status;
	return end_recovery(r, carry_out_recovery(r));
}

int recover_alone(struct offline *o, bool yes)
{
	struct recovery r = { .o = o };
	int status = recover(&r, yes);

	repair_note_free(&r.note);
	raft_config_free(&r.members);
	wal_found_free(&r.found);
	wal_close(r.wal);
	kv_close(r.kv);
	tables_close(o->tables, r.table);
	new_cluster_free(&r.plan);
	identity_free(&r.identity);
	return status;
}
