#include "worker/replica/state/scan.h"

#include <assert.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "common/soft_assert.h"
#include "worker/kv/image/image.h"
#include "worker/kv/table/tables.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/prefetcher.h"
#include "worker/replica/state/queue.h"

/* The beginning and the end of a scan are barriers in the state's queue. So a scan sees exactly the entries that were submitted before it, and a scan has
 * ended before the next one begins. */

struct scan {
	struct scan_user *user; /* NULL: no scan is in progress */
	uint64_t number; /* of this scan; results of earlier ones are dropped */
	uint64_t index;
	size_t wanted; /* the size of the slice that was asked for, until its user has it; else 0 */
	bool busy; /* a slice is on the state lane, perhaps of an earlier scan */
	bool holds, is_held; /* it will wait after the image's end; it does */
	struct buf keys; /* of scan_repeat(), until the next slice takes them */
	struct prefetcher prefetcher;
	/* Used on the state lane only: */
	struct image_scan *image;
	struct table *aside;
};

struct scan_work {
	struct work work;
	uint64_t number, index; /* of the scan; the index that it sees */
	uint64_t revision; /* that it sees */
	uint64_t cluster; /* a copy, because a node without one may get one while the lane runs */
	size_t bytes; /* the size that was asked for */
	bool holds;
	struct buf keys; /* to repeat */
	struct buf frames;
	bool more; /* there is more to read */
	bool spoilt; /* the scan can't go on */
	struct table *aside; /* the table to drop */
};

/* ---- on the state lane ---- */

/* An error of the scratch table ends only the scan. It must not end the node. */
static enum err run_scan_begin(struct replica *r, struct work *work)
{
	struct scan_work *w = (struct scan_work *)work;
	struct scan *s = r->scan;
	enum err e = tables_scratch(r->env.tables, &s->aside);

	soft_assert(s->image == NULL);
	if ((w->spoilt = e != ERR_OK))
		return ERR_OK;
	w->revision = kv_meta(r->kv)->revision;
	e = image_scan_begin(&s->image, r->kv, s->aside, w->cluster);
	assert(e != ERR_OK || image_scan_index(s->image) == w->index);
	return e;
}

static enum err run_slice(struct replica *r, struct work *work)
{
	struct scan_work *w = (struct scan_work *)work;
	struct image_scan *s = r->scan->image;
	enum err e;

	/* run_scan_begin() has failed. */
	if (s == NULL)
		return ERR_OK;
	if (w->holds)
		image_scan_hold(s);
	if (w->keys.size > 0) {
		image_scan_repeat(s, w->keys);
		w->keys = (struct buf){ 0 };
	}
	prefetcher_begin_step(r, &r->scan->prefetcher);
	e = image_scan_read(s, w->bytes, &w->frames, &w->more);
	prefetcher_end_step(r, &r->scan->prefetcher);
	if (image_scan_differs(s)) {
		log_errorx("the state is damaged reason=\"the records of a backup or an image do not add up "
			   "to the state hash\"");
		metric_add(r->metrics->scrub_failures_total, 1);
		return ERR_DAMAGED;
	}
	w->spoilt = image_scan_is_spoilt(s);
	return w->spoilt ? ERR_OK : e;
}

/* Another lane drops the scratch table, because that may take long. */
static enum err run_end(struct replica *r, struct work *work)
{
	struct scan *s = r->scan;

	image_scan_end(s->image);
	((struct scan_work *)work)->aside = s->aside;
	s->image = NULL;
	s->aside = NULL;
	return ERR_OK;
}

/* ---- on the loop ---- */

/* Returns false if nobody needs the result any more, or if the scan can't go on. */
static bool is_good(struct replica *r, const struct scan_work *w)
{
	if (r->scan->user == NULL || w->number != r->scan->number)
		return false;
	if (w->spoilt)
		scan_break(r, "records that changed during the scan could not be saved");
	return !w->spoilt;
}

static void take_begin(struct replica *r, struct work *work)
{
	struct scan_work *w = (struct scan_work *)work;
	struct scan_user *u = r->scan->user;

	if (is_good(r, w) && u->begun != NULL)
		u->begun(r, u, w->revision);
}

static void take_slice(struct replica *r, struct work *work);

static void take_end(struct replica *r, struct work *work)
{
	struct scan_work *w = (struct scan_work *)work;

	maintenance_drop(r, w->aside);
	w->aside = NULL;
}

static void free_scan_work(struct replica *r, struct work *work)
{
	struct scan_work *w = (struct scan_work *)work;

	tables_drop(r->env.tables, w->aside);
	buf_free(&w->keys);
	buf_free(&w->frames);
	free(w);
}

static const struct work_kind begin_kind = { run_scan_begin, take_begin, free_scan_work, PART_STATE,
	"the state" };
static const struct work_kind slice_kind = { run_slice, take_slice, free_scan_work, PART_STATE, "the state" };
static const struct work_kind end_kind = { run_end, take_end, free_scan_work, PART_STATE, "the state" };

static void submit_scan(struct replica *r, const struct work_kind *kind, size_t bytes)
{
	struct scan_work *w = xcalloc(1, sizeof(*w));

	w->number = r->scan->number;
	w->index = r->scan->index;
	w->cluster = r->identity.cluster;
	w->bytes = bytes;
	w->holds = r->scan->holds;
	w->keys = r->scan->keys;
	r->scan->keys = (struct buf){ 0 };
	/* The beginning and the end have their exact places between the entries. */
	state_queue_submit(r, kind == &slice_kind ? STATE_LARGE_READ : STATE_BARRIER, kind, &w->work);
}

void scan_init(struct replica *r)
{
	r->scan = xcalloc(1, sizeof(*r->scan));
}

bool scan_begin(struct replica *r, struct scan_user *u)
{
	struct scan *s = r->scan;

	if (s->user != NULL)
		return false;
	s->user = u;
	s->number++;
	/* When the lane gets to this scan, it will have applied exactly these entries. */
	s->index = r->submitted;
	submit_scan(r, &begin_kind, 0);
	return true;
}

uint64_t scan_index(const struct replica *r)
{
	assert(r->scan->user != NULL);
	return r->scan->index;
}

void scan_turn(struct replica *r)
{
	struct scan *s = r->scan;

	if (s->wanted == 0 || s->busy || s->prefetcher.busy || s->is_held)
		return;
	s->busy = true;
	submit_scan(r, &slice_kind, s->wanted);
}

void scan_want(struct replica *r, struct scan_user *u, size_t bytes)
{
	assert(r->scan->user == u && bytes > 0);
	if (r->scan->wanted == 0)
		r->scan->wanted = bytes < SCAN_SLICE_BYTES ? bytes : SCAN_SLICE_BYTES;
	scan_turn(r);
}

void scan_hold(struct replica *r, const struct scan_user *u)
{
	assert(r->scan->user == u);
	r->scan->holds = true;
}

void scan_repeat(struct replica *r, const struct scan_user *u, struct buf keys)
{
	assert(r->scan->user == u && r->scan->is_held && keys.size > 0);
	r->scan->keys = keys;
	r->scan->holds = r->scan->is_held = false;
	scan_turn(r);
}

static void leave_scan(struct replica *r)
{
	submit_scan(r, &end_kind, 0);
	r->scan->user = NULL;
	r->scan->holds = r->scan->is_held = false;
	r->scan->wanted = 0;
}

void scan_end(struct replica *r, struct scan_user *u)
{
	if (r->scan->user == u)
		leave_scan(r);
}

void scan_break(struct replica *r, const char *why)
{
	struct scan_user *u = r->scan->user;

	if (u == NULL)
		return;
	/* Before broken() is called, which may begin another scan. */
	leave_scan(r);
	u->broken(r, u, why);
}

void scan_fini(struct replica *r)
{
	prefetcher_fini(&r->scan->prefetcher);
	image_scan_end(r->scan->image);
	tables_drop(r->env.tables, r->scan->aside);
	buf_free(&r->scan->keys);
	free(r->scan);
}

static void take_slice(struct replica *r, struct work *work)
{
	struct scan_work *w = (struct scan_work *)work;
	struct scan_user *u = r->scan->user;

	soft_assert(r->scan->busy);
	r->scan->busy = false;
	prefetcher_submit(r, &r->scan->prefetcher);
	/* Without frames, the slice is read again after its prefetch. */
	if (!is_good(r, w) || w->frames.size == 0)
		return;
	r->scan->wanted = 0;
	r->scan->is_held = !w->more && w->holds;
	w->more |= w->holds;
	/* Before slice() is called, which may begin the next scan. */
	if (!w->more)
		leave_scan(r);
	u->slice(r, u, buf_bytes(&w->frames), !w->more);
}
