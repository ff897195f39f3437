#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/report/log.h"
#include "common/text/shell.h"
#include "worker/offline/backup_input.h"
#include "worker/offline/etcd_load.h"
#include "worker/offline/offline.h"
#include "worker/worker.h"

#define CLOCK_SLACK_S 60

/* --- the directory --- */

struct directory_survey {
	struct buf names; /* of all that a new directory lacks */
	bool beyond_start; /* one of them is more than the first start of a node leaves */
};

/* The supervisor makes lock and run before this program starts, and a separate filesystem has lost+found. */
static void note_foreign_name(void *arg, const char *name)
{
	struct directory_survey *survey = arg;

	if (strcmp(name, "lock") == 0 || strcmp(name, "run") == 0 || strcmp(name, "lost+found") == 0)
		return;
	buf_printf(&survey->names, "%s%s", survey->names.size > 0 ? ", " : "", name);
	survey->beyond_start |= strcmp(name, "identity") != 0 && strcmp(name, "ballast") != 0 &&
				strcmp(name, "window") != 0 && strcmp(name, "state") != 0 &&
				strcmp(name, "state.0") != 0;
}

/* Has the node never had a cluster, nor keys? A package starts such a node when it is installed. */
static bool is_unused_node(const struct offline *o)
{
	struct identity identity;
	struct table *t;
	uint64_t keys;
	bool unused;

	if (identity_read(&identity, o->disk) != ERR_OK)
		return false;
	unused = identity.phase == IDENTITY_UNFORMED;
	identity_free(&identity);
	if (!unused || tables_open(o->tables, &t) != ERR_OK)
		return false;
	unused = table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &keys) == ERR_OK && keys == 0;
	tables_close(o->tables, t);
	return unused;
}

/* The advice moves the content, because the directory itself may be a mount point. */
static void refuse_used_directory(const char *path, const char *names)
{
	char *real = realpath(path, NULL), *word = shell_word(real != NULL ? real : path);

	log_errorx("a backup is restored into an empty directory only; in %s there is %s; to set that aside, "
		   "run as root: find %s -mindepth 1 -maxdepth 1 ! -name lost+found "
		   "-exec mv -t \"$(mktemp -d %s.old.XXXXXX)\" {} +",
	    path, names, word, word);
	free(word);
	free(real);
}

/* The directory must be empty, or have only an unused node, or the remains of an interrupted restore, which starts over. */
static int check_directory(const struct offline *o, bool *has_node)
{
	const char *path = o->conf->node_data;
	struct new_cluster before;
	struct directory_survey survey = { 0 };
	enum err e = new_cluster_read(&before, o->disk);
	bool again = e == ERR_OK && before.work == NEW_CLUSTER_RESTORE;
	int status = EX_OK;

	new_cluster_free(&before);
	if (again)
		log_info("an earlier restore into %s was interrupted; this one starts over", path);
	else if ((e = disk_list(o->disk, "", note_foreign_name, &survey)) != ERR_OK)
		status = worker_status(e);
	else if (survey.names.size > 0 && (survey.beyond_start || !is_unused_node(o))) {
		refuse_used_directory(path, buf_text(&survey.names));
		status = EX_CANTCREAT;
	}
	*has_node = survey.names.size > 0;
	buf_free(&survey.names);
	return status;
}

/* --- the state --- */

/* Only a warning, because the clock of the file's server may be the wrong one. */
static void warn_of_future_backup(const char *name)
{
	struct stat st;

	if (fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode) && st.st_mtime > time(NULL) + CLOCK_SLACK_S)
		log_warnx(
		    "%s is dated later than this machine's clock: if the clock is behind, revisions may be "
		    "given out twice; then set it, and restore again ahead_seconds=%lld",
		    backup_input_name(name), (long long)(st.st_mtime - time(NULL)));
}

struct restoration {
	struct offline *o;
	struct backup_input in;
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

static enum err fill(void *arg, struct table *t)
{
	struct restoration *r = arg;
	enum err e = r->in.is_of_etcd ? load_etcd_snapshot(r, t) : backup_input_load(&r->in, t, &r->head);

	if (e == ERR_OK)
		e = r->keeps_revision
			? etcd_load_begin_cluster(&r->etcd, &r->plan, t, blob_bytes(r->plan.next.founding))
			: move_ahead(r, t);
	if (e == ERR_OK &&
	    (e = table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &r->keys)) == ERR_OK)
		r->has_old_node = false;
	return e;
}

static enum err build(struct restoration *r, const char *name)
{
	const struct offline *o = r->o;
	enum err e = new_cluster_note(&r->plan, o->disk);

	if (e != ERR_OK)
		return e;
	r->etcd =
	    (struct etcd_load){ .db = &r->in.db, .disk = o->disk, .window_memory = o->conf->window_memory };
	if ((e = backup_input_open(&r->in, name, o->conf->node_data)) == ERR_OK && r->in.is_of_etcd &&
	    !etcd_load_check(&r->etcd))
		e = r->in.work.error;
	if (e == ERR_OK)
		e = new_cluster_replace_state(o->tables, fill, r);
	backup_input_close(&r->in);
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
	printf("node %s is the new cluster %016" PRIx64 ", which goes on after revision=%" PRIu64 "\n",
	    r->o->conf->node_id, r->plan.next.cluster,
	    r->keeps_revision ? r->head.revision : r->plan.base.index);
}

static int conclude_failed_restore(const struct restoration *r, enum err e)
{
	const char *cause = e == ERR_VERSION ? "this version cannot read that file" : err_text(e);

	if (r->refusal != EX_OK)
		cause = "there is no safe revision to go on with";
	if (r->has_old_node && new_cluster_remove_note(r->o->disk) == ERR_OK)
		log_errorx(
		    "nothing was restored: %s; the node in %s is as it was", cause, r->o->conf->node_data);
	else
		log_errorx("nothing was restored: %s; no node can start in %s until a restore succeeds or "
			   "the directory is emptied",
		    cause, r->o->conf->node_data);
	if (r->refusal != EX_OK)
		return r->refusal;
	return e == ERR_DAMAGED || e == ERR_VERSION || e == ERR_TOO_LARGE ? EX_DATAERR : worker_status(e);
}

int restore(struct offline *o, const char *name)
{
	const struct conf *c = o->conf;
	struct restoration r = { .o = o };
	int status = check_directory(o, &r.has_old_node);
	uint64_t base;
	enum err e;

	/* A clock that is plainly wrong is refused before the long load. */
	if (status != EX_OK || (status = base_choose(o, (struct old_cluster){ 0 }, &base)) != EX_OK)
		return status;
	log_info("restoring %s into %s", backup_input_name(name), c->node_data);
	warn_of_future_backup(name);
	r.plan = new_cluster_plan(NEW_CLUSTER_RESTORE, c->node_id, c->peer_advertise, o->http);
	if ((e = build(&r, name)) == ERR_OK)
		report_restore(&r);
	else
		status = conclude_failed_restore(&r, e);
	new_cluster_free(&r.plan);
	return status;
}
