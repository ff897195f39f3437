#include "worker/kv/history/change_list.h"

#include <sys/param.h>

#include "worker/kv/history/events.h"
#include "worker/kv/history/versions.h"
#include "worker/kv/txn/slice.h"

/* Writes wait while the window is searched. A page takes no further revision after this many changes, wanted or not. */
#define SEARCHED_CHANGES_MAX 50000
/* A page also ends after this much was read from the archive, as window_read_bytes() counts it. */
#define SEARCHED_BYTES_MAX ((uint64_t)4 * 1024 * 1024)
/* After this many revisions without a wanted change, asking the archive's index is cheaper than reading on. */
#define QUIET_REVISIONS 16

/* What a walk keeps when it pauses. */
struct change_place {
	uint64_t revision; /* the walk has listed all later ones */
	uint32_t part; /* and this many changes of this one */
	size_t offset; /* the search of that revision has come this far; 0: it has not begun */
	uint32_t passed; /* the wanted changes before `offset` */
	size_t count;
	unsigned quiet; /* revisions in a row without a wanted change */
	uint64_t undos_most, read_bytes; /* the latter is what earlier slices have read */
};

struct change_walk {
	struct run *run;
	struct view *view;
	struct kv_watch wants;
	struct bytes author; /* empty: anybody, or nobody */
	struct range range;
	uint64_t floor;
	struct change_place at;
	struct buf listed; /* kv_listed_change */
	size_t count_most, bytes_most;
	uint64_t read_before; /* window_read_bytes(), less at.read_bytes */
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

static void list_change(
    struct change_walk *w, const struct window_change *c, uint64_t wall_ms, struct bytes byline)
{
	/* A page counts as full only when one more change is wanted. So if it ends inside a revision, that has a further change. */
	w->full = w->at.count == w->count_most || w->listed.size >= w->bytes_most;
	if (w->full)
		return;
	kv_listed_change_put(
	    &w->listed, &(struct kv_listed_change){ .revision = w->at.revision,
			    .wall_ms = wall_ms,
			    .flags = (uint8_t)((c->old_record.size > 0 ? LISTED_EXISTED : 0) |
					       (byline.size > 0 ? LISTED_BYLINE : 0)),
			    .exists = c->kind != WINDOW_DELETE,
			    .key = c->key,
			    .byline = byline_shown(byline, w->run->permit.hides_authors) });
	w->at.count++;
	w->at.quiet = 0;
	w->view->work += SLICE_WORK_OF_BYTE * c->key.size;
	w->at.part++;
}

/* A revision may have a million changes, so a further page in it begins at a cursor. A watch with the same keys and flags
 * counts changes in the same way, and can share the cursor. */
static struct cursor *find_change_cursor(struct change_walk *w)
{
	struct kv_watch before = w->wants;

	before.revision = w->at.revision - 1;
	before.part = w->at.part;
	return cursors_seek(&w->view->cursors, &before);
}

static void leave_revision(struct change_walk *w)
{
	w->at.revision--;
	w->at.part = w->at.passed = 0;
	w->at.offset = 0;
}

/* Lists the wanted changes of w->at.revision that are still due. Unless the page becomes full, it moves to the revision before. */
static enum err list_revision(struct change_walk *w)
{
	const struct window *window = w->view->window;
	struct window_revision all = { 0 };
	enum err e = slice_read_revision(w->run, w->at.revision, &all);
	const uint64_t wall_ms = w->at.revision >= window_timed_from(window) ? all.wall_ms : 0;
	struct cursor *cursor = w->at.passed < w->at.part ? find_change_cursor(w) : NULL;
	struct reader r = reader_of(all.changes);
	struct window_change c;
	struct bytes byline;

	if (e != ERR_OK)
		return e;
	byline = window_first_change(all.changes).byline;
	w->at.quiet += w->at.offset == 0;
	if (w->author.size > 0 && !bytes_equal(byline_of(byline).author, w->author)) {
		w->view->undos++;
		leave_revision(w);
		return ERR_OK;
	}
	if (cursor != NULL && cursor->offset > w->at.offset) {
		w->at.offset = cursor->offset;
		w->at.passed = cursor->part;
	}
	wire_get_raw(&r, w->at.offset);
	while (!w->full && r.left > 0 && window_change_get(&r, &c)) {
		w->view->undos++;
		w->at.offset = all.changes.size - r.left;
		if (is_change_wanted(w, &c) && w->at.passed++ == w->at.part) {
			list_change(w, &c, wall_ms, byline);
			cursor = NULL;
		} else if (cursor != NULL) {
			cursor->part = w->at.passed;
			cursor->offset = w->at.offset;
		}
		if (!w->full && r.left > 0 && slice_is_over(w->run))
			return ERR_BUSY;
	}
	if (!w->full)
		leave_revision(w);
	return ERR_OK;
}

static bool may_search_on(const struct change_walk *w)
{
	return w->view->undos < w->at.undos_most &&
	       window_read_bytes(w->view->window) - w->read_before < SEARCHED_BYTES_MAX;
}

/* Sets *quiet if the archive is certain that the range has no change after `from`, up to w->at.revision. */
static enum err probe_span(const struct change_walk *w, uint64_t from, bool *quiet)
{
	enum err e = ERR_OK;

	/* Each probe looks at one segment. */
	for (uint64_t known = 0; e == ERR_OK && known < from && from < w->at.revision && may_search_on(w) &&
				 !slice_is_over(w->run);) {
		known = from;
		from = w->at.revision;
		e = window_probe_archive(w->view->window, known, w->range, &from);
	}
	*quiet = e == ERR_OK && from == w->at.revision;
	return e;
}

/* The archive's index looks only forward. So this tries ever longer spans that end at the walk's position. */
static enum err skip_quiet_revisions(struct change_walk *w)
{
	bool quiet = w->at.revision <= window_extent(w->view->window).recent_base;
	enum err e = ERR_OK;

	for (uint64_t span = QUIET_REVISIONS; quiet && w->at.revision > w->floor; span *= 2) {
		uint64_t from = w->at.revision - MIN(span, w->at.revision - w->floor);

		if ((e = probe_span(w, from, &quiet)) == ERR_OK && quiet)
			w->at.revision = from;
	}
	return e;
}

/* A revision that was begun is finished, whatever the bounds of the search. */
static enum err walk_revisions(struct change_walk *w)
{
	bool has_progressed = false;
	enum err e = ERR_OK;

	while (
	    e == ERR_OK && !w->full && w->at.revision > w->floor && (w->at.offset > 0 || may_search_on(w))) {
		if (has_progressed && slice_is_over(w->run))
			return ERR_BUSY;
		has_progressed = true;
		if ((e = list_revision(w)) == ERR_OK && !w->full && w->at.quiet == QUIET_REVISIONS) {
			w->at.quiet = 0;
			e = skip_quiet_revisions(w);
		}
	}
	return e;
}

static struct change_walk begin_change_walk(struct run *r, const struct kv_step *s)
{
	struct change_walk w = { .run = r,
		.view = r->view,
		.author = s->key,
		.floor = kv_floor(r->kv),
		.at = { .revision = r->revision, .undos_most = r->view->undos + SEARCHED_CHANGES_MAX },
		.count_most = run_page_keys(r, s),
		.bytes_most = r->limits->page_bytes };
	struct reader reader = reader_of(s->value);
	struct kv_keys keys;

	kv_watch_get(&reader, &w.wants);
	reader = reader_of(w.wants.keys);
	kv_keys_get(&reader, &keys);
	w.range = range_of((enum kv_scope)keys.scope, keys.key, keys.to, &r->kv->range_end);
	if (w.wants.revision != 0) {
		w.at.revision = w.wants.revision;
		w.at.part = w.wants.part;
	}
	if (slice_resume(r, &w.at, sizeof(w.at)))
		buf_append(&w.listed, slice_resume_bytes(r));
	w.read_before = window_read_bytes(r->view->window) - w.at.read_bytes;
	return w;
}

enum err step_list_changes(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct change_walk w = begin_change_walk(r, s);
	enum err e;

	/* A further page may come to a node that lags. To begin lower would leave changes out. */
	if (w.at.revision > r->revision)
		e = ERR_FUTURE;
	else if (w.at.revision < w.floor)
		e = ERR_COMPACTED;
	else if ((e = walk_revisions(&w)) == ERR_OK) {
		result->count = w.at.count;
		result->hides_authors = r->permit.hides_authors;
		result->more = w.at.revision > w.floor;
		reach_put(r->kv, !result->more, r->out);
		kv_events_put(r->out, &(struct kv_events){ w.at.revision, w.at.part, buf_bytes(&w.listed) });
	}
	w.at.read_bytes = window_read_bytes(r->view->window) - w.read_before;
	(void)slice_pause(r, e, buf_bytes(&w.listed));
	buf_free(&w.listed);
	return slice_pause(r, e, bytes_of(&w.at, sizeof(w.at)));
}
