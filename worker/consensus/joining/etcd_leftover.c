#include "worker/consensus/joining/etcd_leftover.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format/etcd_guard.h"
#include "common/os/lane_thread.h"
#include "worker/etcdfile/bolt_reader.h"
#include "worker/etcdfile/schema.h"

#define LOOK_EVERY span_ms(500)

static struct etcd_leftover {
	struct job job;
	struct worker *worker;
	char *root, *path; /* etcd's data directory, and its database */
	struct lane *lane;
	struct loop_timer *timer;
	struct timespec changed; /* the file, before it was last read */
	uint64_t bytes; /* at the last look; 0: there is no such file, or it has no data */
} leftover;

static void stop_at_first_row(void *work, struct bytes key, struct bytes value)
{
	(void)key;
	(void)value;
	work_fail(work, ERR_EXISTS, "it has data");
}

/* etcd makes an empty database whenever it is started by mistake. One that cannot be read may have anything. */
static bool has_etcd_data(const char *path)
{
	static const enum bucket buckets[] = { BUCKET_KEY, BUCKET_LEASE, BUCKET_USERS, BUCKET_ROLES };
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct file_work work = { 0 };
	struct bolt db;
	bool is_empty = fd != -1 && bolt_open(&db, &work, fd);

	for (size_t i = 0; is_empty && i < sizeof(buckets) / sizeof(buckets[0]); i++)
		is_empty = bolt_walk(&db, bucket_names[buckets[i]], stop_at_first_row, &work);
	if (fd != -1)
		close(fd);
	buf_free(&work.why);
	return !is_empty;
}

static void look_for_leftover(void *arg, struct jobs *jobs)
{
	struct etcd_leftover *l = arg;
	struct stat st;

	(void)jobs;
	if (stat(l->path, &st) == -1 || !S_ISREG(st.st_mode)) {
		l->bytes = 0;
	} else if (st.st_ctim.tv_sec != l->changed.tv_sec || st.st_ctim.tv_nsec != l->changed.tv_nsec) {
		l->changed = st.st_ctim;
		l->bytes = has_etcd_data(l->path) ? (uint64_t)st.st_size : 0;
	}
}

static void on_leftover_seen(void *arg, struct job *job)
{
	struct etcd_leftover *l = arg;
	struct metrics *m = l->worker->metrics;

	(void)job;
	if (l->bytes > 0 && m->etcd_leftover_bytes->value == 0)
		log_warnx("%s is etcd's old database, which gets no writes: a job that copies it saves old "
			  "data. Make backups with "
			  "etcdctl snapshot save. When all is well, remove member/snap and member/wal/0* "
			  "from %s, and 0* from any --wal-dir. Keep the file ffff*",
		    l->path, l->root);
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
void etcd_leftover_watch(struct worker *w)
{
	struct etcd_leftover *l = &leftover;
	char *data = xstrdup(w->conf->node_data), *root = dirname(dirname(data));
	char *path = xasprintf("%s/member/snap/db", root), *guard = xasprintf("%s/" ETCD_GUARD_PATH, root);

	if (access(path, F_OK) == 0 && (w->conf->etcd_process || access(guard, F_OK) == 0)) {
		*l = (struct etcd_leftover){ .worker = w, .root = xstrdup(root), .path = xstrdup(path) };
		l->lane = lane_thread_new(
		    w->loop, "leftover", (struct lane_work){ look_for_leftover, on_leftover_seen, l });
		l->timer = loop_timer_new(w->loop, on_leftover_due, l);
		on_leftover_due(l);
	}
	free(guard);
	free(path);
	free(data);
}
