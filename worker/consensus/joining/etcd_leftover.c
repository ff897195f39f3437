#include "worker/consensus/joining/etcd_leftover.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/conf/etcd_mode.h"
#include "common/format/etcd_guard.h"
#include "common/os/lane_thread.h"
#include "worker/consensus/joining/etcd_outline.h"
#include "worker/etcdfile/schema.h"

#define LOOK_EVERY span_ms(500)

static struct etcd_leftover {
	struct job job;
	struct worker *worker;
	const struct replica *replica;
	char *root, *path, *wal; /* etcd's data directory, its database, and its --wal-dir or NULL */
	struct lane *lane;
	struct loop_timer *timer;
	enum proof told; /* in the log */

	/* The lane sets these. */
	struct timespec changed; /* the database, before it was last read */
	bool is_newer; /* than the guard */
	uint64_t bytes; /* at the last look; 0: there is no such file, or it has no data */
	struct file_work work; /* of that reading */
	struct takeover files;
	struct buf outline;
} leftover;

/* --- on the lane --- */

static void stop_at_first_row(void *work, struct bytes key, struct bytes value)
{
	(void)key;
	(void)value;
	work_fail(work, ERR_EXISTS, "it has data");
}

/* etcd makes an empty database whenever it is started by mistake. One that cannot be read may have anything. */
static bool has_etcd_data(int fd)
{
	static const enum bucket buckets[] = { BUCKET_KEY, BUCKET_LEASE, BUCKET_USERS, BUCKET_ROLES };
	struct file_work work = { 0 };
	struct bolt db;
	bool is_empty = fd != -1 && bolt_open(&db, &work, fd);

	for (size_t i = 0; is_empty && i < countof(buckets); i++)
		is_empty = bolt_walk(&db, bucket_names[buckets[i]], stop_at_first_row, &work);
	buf_free(&work.why);
	return !is_empty;
}

static void forget_leftover_failure(struct etcd_leftover *l)
{
	l->work.error = ERR_OK;
	buf_clear(&l->work.why);
}

/* If etcd's log has been removed already, the database is all that is left to compare. */
static void read_leftover(struct etcd_leftover *l, int fd)
{
	struct etcd_directory d;
	struct etcd_load load = { &d.db, &d, .disk = NULL };

	forget_leftover_failure(l);
	if (!etcd_directory_peek(&d, &l->work, l->root, ETCD_MEMBERS_MAX, l->wal) && d.lacks_log) {
		forget_leftover_failure(l);
		load.directory = NULL;
		bolt_open(&d.db, &l->work, fd);
	}
	buf_clear(&l->outline);
	if (l->work.error == ERR_OK && etcd_load_check(&load))
		l->files = etcd_outline_files(&load, &l->outline);
	/* Leases and users count too. */
	l->files.has_data = true;
	free(load.doubt);
	etcd_directory_close(&d);
}

static bool is_newer_than_guard(const struct etcd_leftover *l, struct timespec written)
{
	char *guard = xasprintf("%s/" ETCD_GUARD_PATH, l->root);
	struct stat st;
	const bool found = stat(guard, &st) == 0;

	free(guard);
	return found && (written.tv_sec != st.st_mtim.tv_sec ? written.tv_sec > st.st_mtim.tv_sec
							     : written.tv_nsec > st.st_mtim.tv_nsec);
}

static void look_for_leftover(void *arg, struct jobs *jobs)
{
	struct etcd_leftover *l = arg;
	struct stat st;
	const int error = stat(l->path, &st) == -1 ? errno : 0;

	(void)jobs;
	if (error != 0 && error != ENOENT) {
		work_fail(&l->work, ERR_IO, "cannot stat %s: %s", l->path, strerror(error));
		l->changed = (struct timespec){ 0 };
		l->bytes = MAX(l->bytes, 1);
	} else if (error != 0 || !S_ISREG(st.st_mode)) {
		l->bytes = 0;
	} else if (st.st_ctim.tv_sec != l->changed.tv_sec || st.st_ctim.tv_nsec != l->changed.tv_nsec) {
		const int fd = open(l->path, O_RDONLY | O_CLOEXEC);

		l->changed = st.st_ctim;
		l->is_newer = is_newer_than_guard(l, st.st_mtim);
		if ((l->bytes = has_etcd_data(fd) ? (uint64_t)st.st_size : 0) > 0)
			read_leftover(l, fd);
		if (fd != -1)
			close(fd);
	}
}

/* --- on the loop --- */

/* The time alone proves nothing: a copy of the whole directory changes it, and so does an etcd that is started by mistake. */
static bool is_ignored_restore(const struct etcd_leftover *l, const struct peer_takeover *cluster)
{
	return l->work.error == ERR_OK && l->is_newer &&
	       !bytes_equal(l->files.own.outline, cluster->outline) &&
	       (l->files.committed.term == ETCD_RESTORED_TERM || l->files.written_by == cluster->own_cluster);
}

static void tell_proof(struct etcd_leftover *l, enum proof proof, const struct peer_takeover *cluster)
{
	struct buf why = { 0 };

	if (l->work.error != ERR_OK)
		buf_append(&why, buf_bytes(&l->work.why));
	else if (proof == PROOF_NOT_COMPARABLE)
		buf_append_text(
		    &why, kv_origin_of(cluster->origin).overruled != 0
			      ? "the import was forced, although another member may have had later data"
			      : "the cluster has no record of the import at their revision");
	else
		proof_describe_sides(&l->files, cluster, &why);
	if (is_ignored_restore(l, cluster))
		log_errorx("etcd's files in %s contradict the import: a restore was copied there, and was "
			   "not applied. This node serves the data that it had before. Stop all members, and "
			   "restore into empty directories. To keep the current data instead, remove "
			   "member/snap and member/wal/0*",
		    l->root);
	else if (proof == PROOF_CONTRADICTED)
		log_errorx(
		    "etcd's files in %s contradict the import, and may be the only correct copy: %s. Keep "
		    "them on all members, and see \"If the swap fails\" in docs/move/FROM-ETCD.md",
		    l->root, buf_text(&why));
	else if (proof == PROOF_NOT_COMPARABLE)
		log_warnx(
		    "etcd's files in %s cannot be compared with the import: %s", l->root, buf_text(&why));
	else
		log_info("etcd's files in %s %s the import: %s", l->root,
		    proof == PROOF_PROVEN ? "match" : "are behind", buf_text(&why));
	l->told = proof;
	buf_free(&why);
}

/* The verdict stands while the node cannot tell, as during a quarantine. */
static enum proof judge_leftover(struct etcd_leftover *l)
{
	struct peer_takeover cluster;
	struct buf origin = { 0 };

	if (replica_tell_origin(l->replica, &cluster, &origin)) {
		enum proof proof;

		/* This node is a member, with or without a leader. */
		cluster.leaderless = false;
		proof = l->work.error == ERR_OK ? proof_judge(&l->files, &cluster) : PROOF_NOT_COMPARABLE;
		if (is_ignored_restore(l, &cluster))
			proof = PROOF_CONTRADICTED;
		if (proof != l->told)
			tell_proof(l, proof, &cluster);
	}
	buf_free(&origin);
	return l->told;
}

static void on_leftover_seen(void *arg, struct job *job)
{
	struct etcd_leftover *l = arg;
	struct metrics *m = l->worker->metrics;

	(void)job;
	if (l->bytes > 0 && m->etcd_leftover_bytes->value == 0)
		log_warnx("%s is etcd's old database, which is no longer updated: any job that copies it "
			  "saves stale data. Make backups with etcdctl snapshot save. When holdfastctl "
			  "doctor advises it, remove member/snap and member/wal/0* from %s, and 0* from any "
			  "--wal-dir. Keep the file ffff*",
		    l->path, l->root);
	metric_set(m->etcd_leftover_proof, l->bytes > 0 ? judge_leftover(l) : PROOF_NO_FILES);
	metric_set(m->etcd_leftover_bytes, l->bytes);
	if (l->bytes > 0)
		loop_timer_set(l->timer, instant_add(loop_now(l->worker->loop), LOOK_EVERY));
}

static void on_leftover_due(void *arg)
{
	struct etcd_leftover *l = arg;

	/* Until the takeover is done, the database may be the only copy. */
	if (*metric_board_taking_over(l->worker->board))
		loop_timer_set(l->timer, instant_add(loop_now(l->worker->loop), LOOK_EVERY));
	else
		lane_submit(l->lane, &l->job);
}

/* The node's directory is member/holdfast in etcd's, also if holdfastd runs on it later. */
void etcd_leftover_watch(struct worker *w, const struct replica *r)
{
	struct etcd_leftover *l = &leftover;
	char *data = xstrdup(w->conf->node_data), *root = dirname(dirname(data));
	char *path = xasprintf("%s/member/snap/db", root), *guard = xasprintf("%s/" ETCD_GUARD_PATH, root);

	if ((access(path, F_OK) == 0 || errno == EIO) &&
	    (etcd_mode_has(w->conf, ETCD_MODE_LEFTOVER_DATABASE) || access(guard, F_OK) == 0)) {
		*l = (struct etcd_leftover){ .worker = w,
			.replica = r,
			.root = xstrdup(root),
			.path = xstrdup(path),
			.wal = w->conf->etcd_wal_dir[0] != '\0' ? xstrdup(w->conf->etcd_wal_dir) : NULL,
			.told = PROOF_PENDING };
		metric_set(w->metrics->etcd_leftover_proof, PROOF_PENDING);
		l->lane = lane_thread_new(
		    w->loop, "leftover", (struct lane_work){ look_for_leftover, on_leftover_seen, l });
		l->timer = loop_timer_new(w->loop, on_leftover_due, l);
		on_leftover_due(l);
	}
	free(guard);
	free(path);
	free(data);
}
