#include "worker/kv/history/change_list.h"

#include <sys/param.h>

#include "worker/kv/history/events.h"
#include "worker/kv/history/versions.h"

/* Writes wait while the window is searched. A page takes no further revision after this many changes, wanted or not. */
#define SEARCHED_CHANGES_MAX 50000
/* A page also ends after this much was read from the archive, as window_read_bytes() counts it. */
#define SEARCHED_BYTES_MAX ((uint64_t)4 * 1024 * 1024)
/* After this many revisions without a wanted change, asking the archive's index is cheaper than reading on. */
#define QUIET_REVISIONS 16

struct change_walk {
	struct view *view;
	struct kv_watch wants;
	struct range range;
	uint64_t floor;
	uint64_t revision; /* the walk has listed all later ones */
	uint32_t part; /* and this many changes of this one */
	struct buf listed; /* kv_listed_change */
	size_t count, count_most, bytes_most;
	uint64_t undos_most, read_most;
	bool full;
};

bool change_list_is_valid(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_watch w;

	return watch_is_valid(encoded) && kv_watch_get(&r, &w) && watch_count_ranges(&w) == 1 &&
	       (w.flags & ~(WATCH_PUTS | WATCH_DELETES)) == 0;
}

static bool is_change_wanted(const struct change_walk *w, const struct window_change *c)
{
	return c->kind != WINDOW_LOCK &&
	       (w->wants.flags & (c->kind == WINDOW_DELETE ? WATCH_DELETES : WATCH_PUTS)) != 0 &&
	       range_has(w->range, c->key);
}

static void list_change(struct change_walk *w, const struct window_change *c, uint64_t wall_ms)
{
	/* A page counts as full only when one more change is wanted. So if it ends inside a revision, that has a further change. */
	w->full = w->count == w->count_most || w->listed.size >= w->bytes_most;
	if (w->full)
		return;
	kv_listed_change_put(&w->listed, &(struct kv_listed_change){ .revision = w->revision,
					     .wall_ms = wall_ms,
					     .existed = c->old_record.size > 0,
					     .exists = c->kind != WINDOW_DELETE,
					     .key = c->key });
	w->count++;
	w->part++;
}

/* A revision may have a million changes, so a further page in it begins at a cursor. A watch with the same keys and flags
 * counts changes in the same way, and can share the cursor. */
static struct cursor *find_change_cursor(struct change_walk *w)
{
	struct kv_watch before = w->wants;

	before.revision = w->revision - 1;
	before.part = w->part;
	return cursors_seek(&w->view->cursors, &before);
}

/* Lists the wanted changes of w->revision that are still due. Unless the page becomes full, it moves to the revision before. */
static enum err list_revision(struct change_walk *w)
{
	const struct window *window = w->view->window;
	const struct window_revision all = window_at(window, w->revision);
	const uint64_t wall_ms = w->revision >= window_timed_from(window) ? all.wall_ms : 0;
	struct cursor start = { 0 }, *cursor = w->part > 0 ? find_change_cursor(w) : &start;
	const uint32_t skipped = w->part;
	struct reader r = reader_of(all.changes);
	struct window_change c;

	if (all.changes.size == 0)
		return ERR_COMPACTED;
	wire_get_raw(&r, cursor->offset);
	while (!w->full && r.left > 0 && window_change_get(&r, &c)) {
		w->view->undos++;
		if (!is_change_wanted(w, &c))
			continue;
		if (cursor->part == skipped) {
			list_change(w, &c, wall_ms);
		} else {
			cursor->part++;
			cursor->offset = all.changes.size - r.left;
		}
	}
	if (!w->full) {
		w->revision--;
		w->part = 0;
	}
	return ERR_OK;
}

static bool may_search_on(const struct change_walk *w)
{
	return w->view->undos < w->undos_most && window_read_bytes(w->view->window) < w->read_most;
}

/* Sets *quiet if the archive is certain that the range has no change after `from`, up to w->revision. */
static enum err probe_span(const struct change_walk *w, uint64_t from, bool *quiet)
{
	enum err e = ERR_OK;

	/* Each probe looks at one segment. */
	for (uint64_t known = 0; e == ERR_OK && known < from && from < w->revision && may_search_on(w);) {
		known = from;
		from = w->revision;
		e = window_probe_archive(w->view->window, known, w->range, &from);
	}
	*quiet = e == ERR_OK && from == w->revision;
	return e;
}

/* The archive's index looks only forward. So this tries ever longer spans that end at the walk's position. */
static enum err skip_quiet_revisions(struct change_walk *w)
{
	bool quiet = w->revision <= window_extent(w->view->window).recent_base;
	enum err e = ERR_OK;

	for (uint64_t span = QUIET_REVISIONS; quiet && w->revision > w->floor; span *= 2) {
		uint64_t from = w->revision - MIN(span, w->revision - w->floor);

		if ((e = probe_span(w, from, &quiet)) == ERR_OK && quiet)
			w->revision = from;
	}
	return e;
}

static enum err walk_revisions(struct change_walk *w)
{
	unsigned quiet = 0;
	enum err e = ERR_OK;

	while (e == ERR_OK && !w->full && w->revision > w->floor && may_search_on(w)) {
		size_t count = w->count;

		e = list_revision(w);
		quiet = w->full || w->count > count ? 0 : quiet + 1;
		if (e == ERR_OK && quiet == QUIET_REVISIONS) {
			quiet = 0;
			e = skip_quiet_revisions(w);
		}
	}
	return e;
}

static struct change_walk begin_change_walk(struct run *r, const struct kv_step *s)
{
	struct change_walk w = { .view = r->view,
		.floor = kv_floor(r->kv),
		.revision = r->revision,
		.count_most = run_page_keys(r, s),
		.bytes_most = r->limits->page_bytes,
		.undos_most = r->view->undos + SEARCHED_CHANGES_MAX,
		.read_most = window_read_bytes(r->view->window) + SEARCHED_BYTES_MAX };
	struct reader reader = reader_of(s->value);
	struct kv_keys keys;

	kv_watch_get(&reader, &w.wants);
	reader = reader_of(w.wants.keys);
	kv_keys_get(&reader, &keys);
	w.range = range_of((enum kv_scope)keys.scope, keys.key, keys.to, &r->kv->range_end);
	if (w.wants.revision != 0) {
		w.revision = w.wants.revision;
		w.part = w.wants.part;
	}
	return w;
}

enum err step_list_changes(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct change_walk w = begin_change_walk(r, s);
	enum err e;

	/* A further page may come to a node that lags. To begin lower would leave changes out. */
	if (w.revision > r->revision)
		return ERR_FUTURE;
	if (w.revision < w.floor)
		return ERR_COMPACTED;
	if ((e = walk_revisions(&w)) == ERR_OK) {
		result->count = w.count;
		result->more = w.revision > w.floor;
		reach_put(r->kv, !result->more, r->out);
		kv_events_put(r->out, &(struct kv_events){ w.revision, w.part, buf_bytes(&w.listed) });
	}
	buf_free(&w.listed);
	return e;
}
