#include "worker/consensus/joining/etcd_takeover.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/conf/etcd_mode.h"
#include "common/report/log.h"
#include "worker/consensus/joining/etcd_outline.h"
#include "worker/consensus/joining/initial_cluster.h"
#include "worker/consensus/joining/membership_report.h"
#include "worker/offline/etcd_load.h"
#include "worker/offline/takeover_files.h"
#include "worker/signon/keyring.h"

/* Nodes that are started together have found each other by then. */
#define TELL_EVERY span_ms(3000)

struct etcd_takeover {
	struct takeover rule;
	struct takeover_files files;
	struct worker *worker;
	const char *path;
	struct file_work work;
	struct etcd_directory directory; /* stays open, so that etcd cannot change what was read */
	struct etcd_load load;
	struct raft_config members;
	struct buf outline, removed; /* the rule borrows them, also after the directory is closed */
	struct instant tell_at; /* 0: there has been no turn yet */
	char *told;
};

static void require_etcd_files(struct etcd_takeover *t)
{
	if (t->work.error != ERR_OK)
		fatalx(EX_IOERR, "cannot take over %s: %s; %s", t->path, buf_text(&t->work.why),
		    t->files.locked ? "etcd is locked out, but its files are unchanged"
				    : "nothing of etcd's was changed");
}

/* A node that has locked etcd out goes on, because no other program would start there. */
static void refuse_if_in_doubt(struct etcd_takeover *t)
{
	struct buf doubts = { 0 };

	t->load.conf = t->worker->conf;
	if (!etcd_load_has_room(&t->load, &doubts) && t->load.doubt != NULL)
		buf_append_text(&doubts, " ");
	buf_append_text(&doubts, t->load.doubt != NULL ? t->load.doubt : "");
	if (t->worker->conf->etcd_jwt_verify_only && keyring_etcd_settings(t->worker->conf) == 0 &&
	    !t->load.is_own)
		buf_printf(&doubts, "%s" ETCD_LOAD_VERIFY_ONLY, doubts.size > 0 ? " " : "");
	if (doubts.size > 0 && !t->files.locked)
		fatalx(EX_IOERR,
		    "cannot take over %s, and nothing of etcd's was changed. %s If a quorum has already "
		    "migrated, move this directory aside instead, and start with "
		    "--initial-cluster-state=existing",
		    t->path, buf_text(&doubts));
	if (doubts.size > 0)
		log_warnx("etcd is already locked out, so the migration continues despite this problem: %s",
		    buf_text(&doubts));
	buf_free(&doubts);
}

static enum err on_takeover_step(struct takeover *rule, struct bytes founders)
{
	struct etcd_takeover *t = (struct etcd_takeover *)rule;

	/* The node may have waited for days, while the disk has filled or etcd's files were removed. */
	if (!t->files.locked) {
		etcd_directory_is_still_there(&t->directory);
		require_etcd_files(t);
		refuse_if_in_doubt(t);
	}
	worker_must(takeover_files_lock(&t->files, rule->own.vote, buf_bytes(&rule->source), founders),
	    "lock etcd out of", t->path);
	log_info("etcd can no longer be started on %s vote=%" PRIx64, t->path,
	    rule->is_source ? rule->own.member : rule->own.vote);
	if (rule->is_source)
		membership_report_send(t->worker, MEMBERSHIP_IMPORTS, "");
	return ERR_OK;
}

static void on_etcd_progress(void *arg, const char *doing, uint64_t done, uint64_t total)
{
	worker_progress(arg, doing, done, total);
}

/* --- before the election --- */

static void keep_only_own_member(struct etcd_takeover *t)
{
	struct etcd_directory *d = &t->directory;

	if (!etcd_members_keep_only(&d->members, d->wal.member_id))
		work_fail(&t->work, ERR_CONFLICT, "its log does not list it as a member");
	buf_clear(&d->voter_sets);
}

/* Its directory may be an old copy, and its cluster may have grown since. But a restore or force asks for a new cluster. */
static bool is_like_lone_founder(const struct etcd_takeover *t)
{
	const struct etcd_directory *d = &t->directory;

	return d->voter_sets.size == 1 + sizeof(uint64_t) && !t->files.alone &&
	       d->wal.last.term != ETCD_RESTORED_TERM;
}

static void stand_for_election(struct etcd_takeover *t, struct initial_cluster *initial)
{
	const struct conf *c = t->worker->conf;
	struct etcd_directory *d = &t->directory;
	const struct etcd_member *own;

	if (c->etcd_take_over_alone)
		keep_only_own_member(t);
	blob_unref(initial->members);
	if (initial_cluster_of_etcd(c, d, initial))
		etcd_load_check(&t->load);
	require_etcd_files(t);
	refuse_if_in_doubt(t);
	if (d->v2_keys > 0)
		log_warnx("etcd's v2 keys will not be migrated; copy any that you need before a quorum runs "
			  "Holdfast keys=%" PRIu64,
		    d->v2_keys);
	raft_config_get(&t->members, 0, initial->members);
	own = etcd_members_find(&d->members, d->wal.member_id);
	t->rule = etcd_outline_files(&t->load, &t->outline);
	t->rule.own = (struct peer_takeover){ d->wal.cluster_id, d->wal.member_id, d->wal.last.term,
		d->wal.last.index, t->files.alone ? 0 : t->files.guard.vote, .locked = t->files.locked,
		.outline = t->rule.own.outline, .applied = t->rule.own.applied };
	t->rule.may_undo_restore &= c->etcd_initial_cluster_exists;
	t->rule.voter_sets = buf_bytes(&d->voter_sets);
	buf_append(&t->removed, bytes_of(d->members.removed.data, d->removed_bytes));
	t->rule.removed = buf_bytes(&t->removed);
	t->rule.listens_first = is_like_lone_founder(t);
	t->rule.is_voter = own != NULL && !own->learner;
	t->rule.save = on_takeover_step;
	initial->takeover = &t->rule;
	log_info("found etcd data in %s cluster=%" PRIx64 " member=%" PRIx64 " last=%" PRIu64 ".%" PRIu64
		 " members=%zu",
	    t->path, d->wal.cluster_id, d->wal.member_id, d->wal.last.term, d->wal.last.index,
	    d->members.count);
}

/* --- the source --- */

static enum err fill_from_etcd(void *arg, struct table *table)
{
	struct etcd_takeover *t = arg;
	struct takeover_files *f = &t->files;

	t->load.level = raft_members_of(buf_bytes(&f->guard.founders)).level;
	t->load.settings = keyring_etcd_settings(t->worker->conf);
	return etcd_load_state(&t->load, &f->plan, table)
		   ? etcd_load_begin_cluster(&t->load, &f->plan, table, buf_bytes(&f->guard.founders))
		   : t->work.error;
}

/* Returns a voter whose log the election has not heard, because this node is the only founder; or 0. */
static uint64_t find_overruled_voter(const struct etcd_takeover *t)
{
	const struct etcd_members *all = &t->directory.members;
	struct raft_members founders = raft_members_of(buf_bytes(&t->files.guard.founders));
	struct raft_member m;
	uint64_t found = 0;

	if (raft_members_next(&founders, &m) && raft_members_next(&founders, &m))
		return 0;
	for (const struct etcd_member *other = all->list; other < all->list + all->count; other++)
		if (!other->learner && other->id != t->directory.wal.member_id &&
		    (found == 0 || other->id == t->files.guard.vote))
			found = other->id;
	return found;
}

static void import_as_source(struct etcd_takeover *t, struct tables *tables)
{
	if ((t->load.overruled = find_overruled_voter(t)) != 0)
		log_warnx("this member is continuing alone, %s member %" PRIx64
			  ", so its files may lack writes that etcd acknowledged. Keep etcd's files on all "
			  "members, and see \"If the swap fails\" in docs/move/FROM-ETCD.md",
		    t->files.guard.vote != 0 ? "although it voted for" : "without having heard from",
		    t->load.overruled);
	else
		log_info("this member has etcd's newest data, and is importing it");
	t->files.heeds_late_call = is_like_lone_founder(t);
	work_ok(&t->work,
	    takeover_files_import(&t->files, tables, fill_from_etcd, t, t->worker->conf->log_segment));
	require_etcd_files(t);
	log_info("imported etcd's data revision=%" PRIu64, t->load.meta.revision);
}

/* --- the start --- */

static struct disk *open_etcd_disk(const char *path)
{
	struct disk *d = disk_posix_new_for_owner(path);

	if (d == NULL)
		fatalx(worker_status(ERR_IO), "cannot open %s: %s", path, err_text(ERR_IO));
	return d;
}

/* Ends the process if the guard and the node's own files do not fit together. */
static enum takeover_stage resume_takeover(struct etcd_takeover *t)
{
	const char *data = t->worker->conf->node_data;
	enum takeover_stage stage;

	worker_must(takeover_files_open(&t->files, &stage), "read the migration's files in", t->path);
	if (stage == TAKEOVER_MIXED)
		fatalx(EX_CONFIG,
		    "%s contains both etcd and Holdfast data. Remove %s to migrate etcd's data, or "
		    "member/wal and member/snap to keep Holdfast's",
		    t->path, data);
	if (stage == TAKEOVER_ABANDONED)
		fatalx(EX_CONFIG,
		    "this node has not finished an earlier migration; to start over with etcd's data, remove "
		    "%s",
		    data);
	if (stage == TAKEOVER_EMPTIED)
		fatalx(EX_CONFIG,
		    "%s was emptied during the migration; see docs/move/FROM-ETCD.md for how to start over",
		    data);
	return stage;
}

static struct etcd_takeover *take_over_etcd(
    struct worker *w, struct disk *disk, struct tables *tables, struct initial_cluster *initial)
{
	const struct conf *c = w->conf;
	const char *wal_dir = c->etcd_wal_dir[0] != '\0' ? c->etcd_wal_dir : NULL;
	struct etcd_takeover *t = xmalloc(sizeof(*t));
	enum takeover_stage stage;

	if (!etcd_mode_has(c, ETCD_MODE_MIGRATION) || c->etcd_peer_urls[0] == '\0')
		fatalx(EX_CONFIG, "[etcd] take_over needs process and peer_urls");
	*t = (struct etcd_takeover){
		.files = { disk, open_etcd_disk(c->etcd_take_over),
		    wal_dir != NULL ? open_etcd_disk(wal_dir) : NULL, .alone = c->etcd_take_over_alone },
		.worker = w,
		.path = xstrdup(c->etcd_take_over),
		.work = { .progress = on_etcd_progress, .arg = w },
		.load = { &t->directory.db, &t->directory, disk, .conf = c },
	};
	/* A locked node must be able to vote and to finish on a full disk. */
	t->files.etcd->relief = disk->relief;
	stage = resume_takeover(t);
	*metric_board_taking_over(w->board) = !t->files.guard.done;
	if (stage == TAKEOVER_CLUSTER)
		return t;
	etcd_directory_open(&t->directory, &t->work, t->path, c->etcd_max_learners, wal_dir);
	require_etcd_files(t);
	if (stage == TAKEOVER_IMPORT)
		import_as_source(t, tables);
	else
		stand_for_election(t, initial);
	worker_progress_end(w);
	return t;
}

struct etcd_takeover *etcd_takeover_begin(
    struct worker *w, struct disk *disk, struct tables *tables, struct initial_cluster *initial)
{
	static struct buf source;
	struct etcd_takeover *t =
	    w->conf->etcd_take_over[0] != '\0' ? take_over_etcd(w, disk, tables, initial) : NULL;

	takeover_files_read_source(disk, &source);
	initial->etcd_source = buf_bytes(&source);
	return t;
}

const struct raft_config *etcd_takeover_members(const struct etcd_takeover *t)
{
	return t != NULL && t->members.count > 0 ? &t->members : NULL;
}

/* --- turns --- */

static void tell_takeover_wait(struct etcd_takeover *t, const struct replica *r)
{
	char *text = replica_describe_wait(r);

	t->tell_at = instant_add(loop_now(t->worker->loop), TELL_EVERY);
	/* Bitnami's trial start ends only at one of etcd's phrases, and the others wait for this member to be replaced. */
	if (t->told == NULL)
		log_info("this member is up; start scripts that watch etcd's log need this phrase: "
			 "\"established TCP streaming connection with remote peer\"");
	if (t->told == NULL || strcmp(text, t->told) != 0) {
		log_info("%s", text);
		membership_report_send(
		    t->worker, t->rule.lacks_members ? MEMBERSHIP_WAITS : MEMBERSHIP_PENDING, text);
	}
	free(t->told);
	t->told = text;
}

void etcd_takeover_turn(struct etcd_takeover *t, const struct replica *r)
{
	if (t == NULL || t->files.guard.done)
		return;
	if (t->tell_at.ns == 0)
		t->tell_at = instant_add(clock_now(), TELL_EVERY);
	if (replica_is_established(r)) {
		worker_must(takeover_files_finish(&t->files), "write " ETCD_GUARD_PATH " in", t->path);
		etcd_directory_close(&t->directory);
		*metric_board_taking_over(t->worker->board) = false;
		log_info(
		    "this node has taken over from etcd; in %s, keep member/snap and member/wal/0* until "
		    "holdfastctl doctor advises removing them",
		    t->path);
	} else if (replica_view(r).cluster == 0 && instant_passed(t->tell_at, loop_now(t->worker->loop))) {
		tell_takeover_wait(t, r);
	}
}
