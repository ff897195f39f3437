#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/kv/access/principals.h"
#include "worker/offline/backup_input.h"
#include "worker/offline/etcd_load.h"
#include "worker/offline/offline.h"
#include "worker/offline/target_input.h"
#include "worker/worker.h"

#define CLOCK_SLACK_S 60

/* Only a warning, because the clock of the file's server may be the wrong one. */
static void warn_of_future_backup(const char *name)
{
	struct stat st;

	if (fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode) && st.st_mtime > time(NULL) + CLOCK_SLACK_S)
		log_warnx(
		    "%s is dated later than this machine's clock: if the clock is behind, revisions may be "
		    "issued twice; in that case set the clock and restore again ahead_seconds=%lld",
		    backup_input_name(name), (long long)(st.st_mtime - time(NULL)));
}

struct restoration {
	struct offline *o;
	struct backup_input in;
	struct target_input *target; /* in place of that; or NULL */
	struct etcd_load etcd;
	bool keeps_revision;
	struct new_cluster plan;
	struct image_head head;
	uint64_t keys;
	bool has_old_node; /* the directory has an unused node, whose state is certainly still in force */
	int refusal; /* the status of base_choose() */
};

static struct old_cluster old_cluster_of_backup(const struct image_head *head)
{
	return (struct old_cluster){ head->index, head->level };
}

/* Moves the state to where the new cluster begins. */
static enum err move_ahead(struct restoration *r, struct table *t)
{
	struct kv *kv;
	uint64_t base;
	enum err e;

	/* The clock is read after the load, during which another cluster may have given out revisions. */
	if ((r->refusal = base_choose(r->o, old_cluster_of_backup(&r->head), &base)) != EX_OK)
		return ERR_CONFLICT;
	new_cluster_begin_at(&r->plan, base, r->head.term, r->head.time_ms);
	if ((e = kv_open(&kv, t)) != ERR_OK)
		return e;
	if ((e = new_cluster_move_state(&r->plan, kv)) == ERR_OK)
		e = kv_date_move(kv, base_time_ms());
	kv_close(kv);
	return e;
}

/* A snapshot that etcd has written goes on with its revision, as under etcdutl, so that watches resume. */
static enum err load_etcd_snapshot(struct restoration *r, struct table *t)
{
	const struct kv_meta *m = &r->etcd.meta;

	r->etcd.level = FEATURE_LEVEL_MOST;
	etcd_load_state(&r->etcd, &r->plan, t);
	r->head = (struct image_head){ .cluster = r->etcd.cluster,
		.term = m->applied_term,
		.index = m->applied_index,
		.revision = m->revision,
		.time_ms = m->time_ms,
		.level = r->etcd.is_own ? m->level : FEATURE_LEVEL_MOST };
	r->keeps_revision = !r->etcd.is_own && r->o->revision_floor == 0 && r->o->revision_base == 0;
	return r->in.work.error;
}

static enum err protect_restored_state(const struct restoration *r, struct table *t)
{
	struct kv *kv;
	enum err e = kv_open(&kv, t);

	if (e != ERR_OK)
		return e;
	e = offline_protect_state(r->o, kv, NULL);
	if (e == ERR_OK && principals_enforced(kv_principals(kv)) == 0)
		log_info("access control is off, as it was in the backup");
	kv_close(kv);
	return e;
}

static enum err fill(void *arg, struct table *t)
{
	struct restoration *r = arg;
	enum err e = r->target != NULL  ? target_input_load(r->target, t, &r->head)
		     : r->in.is_of_etcd ? load_etcd_snapshot(r, t)
					: backup_input_load(&r->in, t, &r->head);

	if (e == ERR_OK)
		e = r->keeps_revision
			? etcd_load_begin_cluster(&r->etcd, &r->plan, t, blob_bytes(r->plan.next.founding))
			: move_ahead(r, t);
	if (e == ERR_OK)
		e = protect_restored_state(r, t);
	if (e == ERR_OK &&
	    (e = table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &r->keys)) == ERR_OK)
		r->has_old_node = false;
	return e;
}

static enum err build_from_file(struct restoration *r, const char *name)
{
	const struct offline *o = r->o;
	enum err e;

	warn_of_future_backup(name);
	r->etcd = (struct etcd_load){ .db = &r->in.db, .disk = o->disk, .conf = o->conf };
	if ((e = backup_input_open(&r->in, name, o->conf)) == ERR_OK && r->in.is_of_etcd &&
	    !etcd_load_check(&r->etcd))
		e = r->in.work.error;
	if (e == ERR_OK)
		e = new_cluster_replace_state(o->tables, fill, r);
	backup_input_close(&r->in);
	return e;
}

static enum err build_from_target(struct restoration *r)
{
	enum err e;

	do
		e = new_cluster_replace_state(r->o->tables, fill, r);
	while (e != ERR_OK && target_input_fall_back(r->target));
	return e;
}

static enum err build(struct restoration *r, const char *name)
{
	const struct offline *o = r->o;
	enum err e = new_cluster_note(&r->plan, o->disk);

	if (e == ERR_OK)
		e = r->target != NULL ? build_from_target(r) : build_from_file(r, name);
	/* A snapshot of etcd may not name its cluster. Its index then tells copies of one file. */
	r->plan.parent = r->head.cluster != 0 ? r->head.cluster : r->head.index;
	assert(e != ERR_OK || (r->plan.base.index > 0 && !r->has_old_node));
	return e != ERR_OK ? e : new_cluster_finish(&r->plan, o->disk, o->conf->log_segment);
}

static void report_restore(const struct restoration *r)
{
	if (!r->keeps_revision)
		base_report(r->o, old_cluster_of_backup(&r->head), r->plan.base.index);
	printf("restored keys=%" PRIu64 " as of revision=%" PRIu64, r->keys, r->head.revision);
	if (r->in.is_of_etcd && !r->etcd.is_own)
		puts(" of etcd");
	else
		printf(" of the cluster %016" PRIx64 "\n", r->head.cluster);
	if (r->target != NULL)
		target_input_report(r->target);
	if (r->o->conf->access_first_admin[0] != '\0')
		puts("access control is on, with the admins of [access] first_admin and the principals of "
		     "the backup");
	printf("node %s is the new cluster %016" PRIx64 ", which goes on after revision=%" PRIu64 "\n",
	    r->o->conf->node_id, r->plan.next.cluster,
	    r->keeps_revision ? r->head.revision : r->plan.base.index);
	/* etcdutl is run on every member. */
	if (strchr(r->o->conf->etcd_initial_cluster, ',') != NULL)
		log_warnx("restore on this member only, or each one becomes a separate cluster; start it, "
			  "and add the others with etcdctl member add");
}

static int conclude_failed_restore(const struct restoration *r, enum err e)
{
	const char *cause = e == ERR_VERSION ? "this version cannot read that file" : err_text(e);
	bool has_note;

	if (e == ERR_DAMAGED)
		cause = "the backup is damaged";
	if (r->target != NULL && r->target->has_failed)
		cause = "see the previous line for the reason";
	if (r->in.age.error != ERR_OK)
		cause = "see the previous line for the reason";
	if (r->refusal != EX_OK)
		cause = "there is no safe revision to continue from";
	if (r->has_old_node && new_cluster_remove_note(r->o->disk) == ERR_OK)
		log_errorx(
		    "nothing was restored: %s; the node in %s is unchanged", cause, r->o->conf->node_data);
	else if (disk_find(r->o->disk, "", UNFINISHED_NOTE, &has_note) != ERR_OK || !has_note)
		log_errorx("the restore failed: %s; do not start a node in %s until a restore succeeds",
		    cause, r->o->conf->node_data);
	else
		log_errorx("nothing was restored: %s; no node can start in %s until a restore succeeds or "
			   "the directory is emptied",
		    cause, r->o->conf->node_data);
	if (r->refusal != EX_OK)
		return r->refusal;
	if (r->target != NULL && r->target->has_failed)
		return target_input_status(e);
	return e == ERR_DAMAGED || e == ERR_VERSION || e == ERR_TOO_LARGE ? EX_DATAERR : worker_status(e);
}

int restore(struct offline *o, const char *name, struct target_input *target)
{
	const struct conf *c = o->conf;
	struct restoration r = { .o = o, .target = target };
	int status = offline_check_empty(o, &r.has_old_node);
	uint64_t base;
	enum err e;

	/* A clock that is plainly wrong is refused before the long load. */
	if (status != EX_OK || (status = base_choose(o, (struct old_cluster){ 0 }, &base)) != EX_OK)
		return status;
	log_info("restoring %s into %s", backup_input_name(name), c->node_data);
	r.plan = new_cluster_plan(NEW_CLUSTER_RESTORE, c->node_id, c->peer_advertise, o->http);
	if ((e = build(&r, name)) == ERR_OK)
		report_restore(&r);
	else
		status = conclude_failed_restore(&r, e);
	new_cluster_free(&r.plan);
	return status;
}
