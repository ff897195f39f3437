#include "worker/consensus/clients/etcd_snapshots.h"

#include <stdlib.h>
#include <uthash.h>

#include "common/limits/limit.h"
#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "worker/etcdfile/export.h"

/* Each takes memory for every key, and may have a temporary file of the state's size. */
#define CONVERSIONS_MAX 2
#define PIECE_BYTES ((uint32_t)512 * 1024)

struct conversion {
	struct job job;
	UT_hash_handle hh;
	uint64_t key[2]; /* client and id */
	uint64_t revision;
	int64_t credit;
	struct buf frames; /* for the next job */
	bool begun, busy, dropped;

	/* The rest belongs to the lane while it is busy. */
	enum conversion_step { CONVERSION_OPEN, CONVERSION_PUT, CONVERSION_READ, CONVERSION_CLOSE } step;
	struct file_work work;
	struct exporter *exporter;
	struct buf piece;
	bool is_last;
	bool waits; /* for frames */
	bool has_planned; /* in the last step */
	struct buf again; /* the keys that it needs a second time */
};

struct etcd_snapshots {
	struct worker *worker;
	struct replica *replica;
	void (*send)(void *arg, uint32_t client, const struct ipc_answer *a);
	void *arg;
	char *directory;
	uint64_t reserve; /* the free space below which the node would give up its past */
	struct lane *lane; /* NULL until it is needed */
	struct conversion *open;
	unsigned begun;
};

/* --- on the lane --- */

static void convert_piece(const struct etcd_snapshots *all, struct conversion *c)
{
	if (c->step == CONVERSION_OPEN)
		c->exporter = exporter_new(&c->work, all->directory, all->reserve);
	c->has_planned =
	    c->step == CONVERSION_PUT && exporter_put(c->exporter, buf_bytes(&c->piece), &c->again);
	if (c->step == CONVERSION_READ)
		c->is_last = !exporter_read(c->exporter, PIECE_BYTES, &c->piece);
	c->waits = exporter_waits(c->exporter);
}

static void run_conversions(void *arg, struct jobs *jobs)
{
	const struct etcd_snapshots *all = arg;
	struct job *job;

	STAILQ_FOREACH (job, jobs, link) {
		struct conversion *c = (struct conversion *)job;

		if (c->step == CONVERSION_CLOSE)
			exporter_free(c->exporter);
		else
			convert_piece(all, c);
	}
}

/* --- on the loop --- */

static void advance_conversion(struct etcd_snapshots *all, struct conversion *c)
{
	if (c->busy)
		return;
	if (c->dropped)
		c->step = CONVERSION_CLOSE;
	else if (c->begun && c->exporter == NULL)
		c->step = CONVERSION_OPEN;
	else if (c->waits && c->frames.size > 0)
		c->step = CONVERSION_PUT;
	else if (c->begun && !c->waits && c->credit > 0)
		c->step = CONVERSION_READ;
	else
		return;
	buf_free(&c->piece);
	if (c->step != CONVERSION_READ) {
		c->piece = c->frames;
		c->frames = (struct buf){ 0 };
	}
	c->busy = true;
	lane_submit(all->lane, &c->job);
}

static void drop_conversion(struct etcd_snapshots *all, struct conversion *c)
{
	HASH_DEL(all->open, c);
	c->dropped = true;
	advance_conversion(all, c);
}

static void pass_converted(struct etcd_snapshots *all, struct conversion *c)
{
	struct ipc_answer a = { .id = c->key[1], .revision = c->revision, .more = !c->is_last };
	const uint32_t client = (uint32_t)c->key[0];

	if (c->work.error != ERR_OK) {
		a = (struct ipc_answer){ .id = a.id, .error = ERR_BUSY, .text = buf_bytes(&c->work.why) };
		replica_cancel(all->replica, client, a.id);
	} else if (c->step == CONVERSION_READ) {
		a.result = buf_bytes(&c->piece);
		c->credit -= (int64_t)a.result.size;
	} else if (c->step == CONVERSION_OPEN) {
		replica_hold_backup(all->replica, client, a.id);
		replica_credit(all->replica, client, a.id, 4 * PIECE_BYTES);
	} else {
		replica_credit(all->replica, client, a.id, (uint32_t)c->piece.size);
		if (c->has_planned && exporter_lacks_root(c->exporter))
			log_warnx(
			    "this snapshot has access control on but no user root, so etcd would not be "
			    "healthy on it, and may have no admin; before you roll back to etcd, run etcdctl "
			    "user add root and etcdctl user grant-role root root, and save a new snapshot");
		if (c->has_planned)
			replica_repeat_backup(all->replica, client, a.id, c->again);
		c->again = (struct buf){ 0 };
	}
	all->send(all->arg, client, &a);
	if (!a.more)
		drop_conversion(all, c);
}

static void on_converted(void *arg, struct job *job)
{
	struct conversion *c = (struct conversion *)job;
	struct etcd_snapshots *all = arg;

	if (c->step == CONVERSION_CLOSE) {
		all->begun -= c->begun;
		buf_free(&c->piece);
		buf_free(&c->again);
		buf_free(&c->work.why);
		free(c);
		return;
	}
	if (!c->dropped)
		pass_converted(all, c);
	c->busy = false;
	advance_conversion(all, c);
}

static struct conversion *find_conversion(const struct etcd_snapshots *all, uint32_t client, uint64_t id)
{
	const uint64_t key[2] = { client, id };
	struct conversion *c;

	/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): all bytes of the key are set */
	HASH_FIND(hh, all->open, key, sizeof(key), c);
	return c;
}

struct etcd_snapshots *etcd_snapshots_new(struct worker *w, struct replica *r,
    void (*send)(void *arg, uint32_t client, const struct ipc_answer *a), void *arg)
{
	struct etcd_snapshots *all = xmalloc(sizeof(*all));

	*all = (struct etcd_snapshots){ w, r, send, arg, xstrdup(w->conf->node_data),
		.reserve = 2 * replica_free_mark_bytes(w->conf->log_segment) };
	return all;
}

void etcd_snapshots_request(struct etcd_snapshots *all, uint32_t client, const struct ipc_request *q)
{
	struct conversion *c;

	if (all->begun >= CONVERSIONS_MAX) {
		metric_add(all->worker->metrics->backup_refusals_total, 1);
		all->send(all->arg, client,
		    &(struct ipc_answer){ .id = q->id,
			.error = ERR_BUSY,
			.refused_by = LIMIT_ADMIN_JOBS,
			.text = bytes_text("this node is sending two snapshots; repeat it later") });
		return;
	}
	if (all->lane == NULL)
		all->lane = lane_thread_new(
		    all->worker->loop, "snapshot", (struct lane_work){ run_conversions, on_converted, all });
	c = xmalloc(sizeof(*c));
	*c = (struct conversion){ .key = { client, q->id } };
	HASH_ADD(hh, all->open, key, sizeof(c->key), c);
	replica_request(all->replica, client, q, loop_now(all->worker->loop));
}

bool etcd_snapshots_answer(struct etcd_snapshots *all, uint32_t client, const struct ipc_answer *a)
{
	struct conversion *c = find_conversion(all, client, a->id);

	if (c == NULL)
		return false;
	if (a->error != ERR_OK) {
		all->send(all->arg, client, a);
		drop_conversion(all, c);
	} else if (!c->begun) {
		all->send(all->arg, client, a);
		all->begun++;
		c->begun = true;
		c->revision = a->revision;
	} else {
		buf_append(&c->frames, a->result);
	}
	advance_conversion(all, c);
	return true;
}

bool etcd_snapshots_credit(struct etcd_snapshots *all, uint32_t client, const struct ipc_credit *m)
{
	struct conversion *c = find_conversion(all, client, m->id);

	if (c == NULL)
		return false;
	c->credit += m->bytes;
	advance_conversion(all, c);
	return true;
}

void etcd_snapshots_cancel(struct etcd_snapshots *all, uint32_t client, uint64_t id)
{
	struct conversion *c = find_conversion(all, client, id);

	if (c != NULL)
		drop_conversion(all, c);
}

void etcd_snapshots_forget(struct etcd_snapshots *all, uint32_t client)
{
	struct conversion *c, *next;

	HASH_ITER (hh, all->open, c, next)
		if (c->key[0] == client)
			drop_conversion(all, c);
}
