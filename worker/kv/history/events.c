#include "worker/kv/history/events.h"

#include "common/threshold.h"
#include "common/soft_assert.h"
#include "worker/kv/history/watch_filter.h"
#include "worker/kv/record.h"
#include "worker/kv/txn/slice.h"

/* Of a piece from the window. With one more event of any size, it is still a possible result. */
#define PIECE_BYTES_MAX threshold((size_t)256 * 1024, 256)
/* Writes wait while the window is searched. A piece takes no further revision after this many comparisons of keys. */
#define COMPARISONS_MAX 10000
/* Nor after this much was read from the archive, as window_read_bytes() counts it. The probe before it may read as much. */
#define ARCHIVE_BYTES_MAX ((uint64_t)2 * 1024 * 1024)
/* With more ranges than this, a watch_filter is worth its making. */
#define LINEAR_RANGES_MAX 4
#define WORK_OF_RANGE 15 /* for slice.h: a comparison of a key with a range */
/* A probe gives up after this many ranges and keys, or bytes of records. */
#define PROBE_VISITS_MAX 64
#define PROBE_BYTES_MAX ((size_t)2 * 1024 * 1024)

static bool are_keys_valid(const struct kv_keys *k)
{
	return k->scope <= SCOPE_INTERVAL && (k->scope != SCOPE_KEY || k->key.size > 0) &&
	       k->key.size <= KV_KEY_BYTES_MAX &&
	       k->to.size <= (k->scope == SCOPE_INTERVAL ? KV_KEY_BYTES_MAX : 0);
}

size_t watch_count_ranges(const struct kv_watch *w)
{
	struct kv_keys k;
	size_t count = 0;

	for (struct reader r = reader_of(w->keys); r.left > 0; count++)
		if (!kv_keys_get(&r, &k) || !are_keys_valid(&k))
			return 0;
	return count;
}

bool watch_is_valid(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_watch w;

	kv_watch_get(&r, &w);
	if (!reader_done(&r) || (w.flags & WATCH_READABLE) != 0)
		return false;
	if (w.revision == 0 && (w.part != 0 || (w.flags & WATCH_RESUMED) != 0))
		return false;
	return watch_count_ranges(&w) > 0 && watch_count_ranges(&w) <= KV_WATCH_RANGES_MAX;
}

static enum kv_table watched_table(const struct kv_watch *w)
{
	return (w->flags & WATCH_LOCKS) != 0 ? TABLE_LOCKS : TABLE_KEYS;
}

unsigned watch_level(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_watch w;

	kv_watch_get(&r, &w);
	return watched_table(&w) == TABLE_LOCKS ? FEATURE_LEVEL_LEASES : FEATURE_LEVEL_REVISIONS;
}

static bool is_among(const struct kv_keys *k, struct bytes key)
{
	if (k->scope == SCOPE_INTERVAL)
		return range_has((struct range){ k->key, k->to }, key);
	return k->scope == SCOPE_KEY ? bytes_equal(key, k->key) : bytes_begins(key, k->key);
}

static bool wants_change(const struct kv_watch *w, struct bytes key, bool deletes)
{
	struct kv_keys k;

	if ((w->flags & (deletes ? WATCH_DELETES : WATCH_PUTS)) == 0)
		return false;
	for (struct reader r = reader_of(w->keys); r.left > 0 && kv_keys_get(&r, &k);)
		if (is_among(&k, key))
			return true;
	return false;
}

/* --- pieces --- */

struct event_piece piece_begin(
    const struct kv_watch *watch, size_t bytes, struct audience *to, struct buf *out)
{
	buf_extend(out, PIECE_HEAD_BYTES);
	return (struct event_piece){
		.watch = *watch, .audience = to, .out = out, .start = out->size, .bytes = bytes
	};
}

bool piece_offer(
    struct event_piece *p, uint64_t revision, enum kv_table table, struct bytes key, bool deletes)
{
	if (table != watched_table(&p->watch))
		return false;
	if (revision <= p->watch.revision || !wants_change(&p->watch, key, deletes))
		return false;
	soft_assert(!p->full && revision >= p->revision);
	p->number = revision == p->revision ? p->number + 1 : 1;
	p->revision = revision;
	if (revision == p->watch.revision + 1 && p->number <= p->watch.part)
		return false;
	/* Only an event that is due can end a piece. So a position inside a revision always has another event behind it. */
	p->full = p->out->size - p->start >= p->bytes;
	return !p->full;
}

static enum err tell_in_piece(struct event_piece *p, struct bytes key, struct bytes row)
{
	bool key_only = (p->watch.flags & WATCH_KEYS_ONLY) != 0;

	return p->values == NULL || key_only
		   ? record_tell(key, row, key_only, p->audience, p->out)
		   : values_tell_with_placeholder(p->values, key, row, p->placeholders, p->audience, p->out);
}

enum err piece_add(struct event_piece *p, const struct kv_change *c)
{
	struct kv_event head = { p->number,
		(p->watch.flags & WATCH_PREVIOUS) != 0 && c->old_record.size > 0 && p->revision > p->floor };
	const struct audience audience = *p->audience;
	size_t before = p->out->size;
	enum err e = ERR_OK;

	kv_event_put(p->out, &head);
	if (c->new_record.size == 0)
		record_tell_deletion(c->key, p->revision,
		    c->table == TABLE_KEYS ? p->byline : bytes_of(NULL, 0), p->audience, p->out);
	else
		e = tell_in_piece(p, c->key, c->new_record);
	if (e == ERR_OK && head.has_previous)
		e = tell_in_piece(p, c->key, c->old_record);
	if (e != ERR_OK) {
		p->out->size = before;
		*p->audience = audience;
		placeholders_cut(p->placeholders, before);
		p->full = true;
	}
	return e;
}

void piece_end(struct event_piece *p, uint64_t revision)
{
	uint8_t *head = p->out->data + p->start - PIECE_HEAD_BYTES;
	uint32_t part = 0;

	if (p->full) {
		revision = p->revision - 1;
		part = p->number - 1;
	} else if (revision <= p->watch.revision) {
		/* The watcher may come from a node that is ahead of this one. */
		revision = p->watch.revision;
		part = p->watch.part;
	}
	wire_store_u64(head, revision);
	wire_store_u32(head + 8, part);
	wire_store_u32(head + 12, (uint32_t)(p->out->size - p->start));
}

/* --- from the window --- */

/* For a record that neither its own revision nor the archive has replaced. */
static enum err find_lasting_record(struct view *v, uint64_t revision, struct kv_change *c)
{
	uint64_t recent_base = window_extent(v->window).recent_base;
	enum err e = view_get(v, TABLE_KEYS, c->key, &c->new_record);

	if (revision > recent_base || (e != ERR_OK && e != ERR_NOT_FOUND))
		return e;
	return window_rewind(v->window, recent_base, c->key, &c->new_record, &v->undos);
}

/* ERR_COMPACTED as in window_rewind(): a corrupt state lacks the record. */
static enum err find_new_record(struct view *v, uint64_t revision, size_t end, struct kv_change *c)
{
	struct record record;
	enum err e = window_find_written(v->window, revision, c->key, end, &c->new_record);

	if (e == ERR_NOT_FOUND)
		e = find_lasting_record(v, revision, c);
	if (e == ERR_OK)
		e = c->new_record.size == 0 ? ERR_NOT_FOUND : record_get(c->new_record, &record);
	return e == ERR_NOT_FOUND || (e == ERR_OK && record.modify != revision) ? ERR_COMPACTED : e;
}

/* A position within a revision counts events, and cannot say how many other changes were passed. So a piece pauses there. */
struct events_place {
	uint64_t done; /* the changes up to this revision were offered */
	size_t offset; /* and those before this offset in the next one */
	size_t start; /* of the events in the run's result */
	uint64_t revision; /* this and the next: those of the piece */
	uint32_t number;
};

struct events_search {
	struct run *run;
	struct event_piece piece;
	struct events_place place;
	size_t range_count;
	struct watch_filter filter;
};

/* If the piece begins within the next revision, skips changes that the watch is known to have. Else returns NULL. */
static struct cursor *resume_revision(struct events_search *s)
{
	struct event_piece *p = &s->piece;
	struct cursor *c;

	if (s->place.done != p->watch.revision || p->watch.part == 0)
		return NULL;
	c = cursors_seek(&s->run->view->cursors, &p->watch);
	if (c->offset > s->place.offset) {
		s->place.offset = c->offset;
		p->revision = s->place.done + 1;
		p->number = c->part;
	}
	return c;
}

static enum err offer_change(struct events_search *s, const struct window_change *kept)
{
	struct kv_change c = { kept->kind == WINDOW_LOCK ? TABLE_LOCKS : TABLE_KEYS, kept->key,
		kept->old_record, kept->new_record, false };
	struct view *v = s->run->view;
	uint64_t revision = s->place.done + 1;
	bool complete = kept->kind != WINDOW_PUT;
	enum err e = ERR_OK;

	v->undos++;
	if (!watch_filter_admits(&s->filter, c.key))
		return e;
	v->work += WORK_OF_RANGE * s->range_count;
	if (!piece_offer(&s->piece, revision, c.table, c.key, complete && c.new_record.size == 0))
		return e;
	if (complete || (e = find_new_record(v, revision, s->place.offset, &c)) == ERR_OK)
		return piece_add(&s->piece, &c);
	/* The slice goes on, to find the other pages that it lacks. */
	return e == ERR_COMPACTED && slice_has_missed(s->run) ? ERR_OK : e;
}

static enum err offer_revision(struct events_search *s)
{
	struct window_revision found = { 0 };
	enum err e = slice_read_revision(s->run, s->place.done + 1, &found);
	const struct bytes all = found.changes;
	struct cursor *cursor = resume_revision(s);
	struct event_piece *p = &s->piece;
	struct reader r = reader_of(all);
	struct window_change kept;

	if (e != ERR_OK)
		return e;
	p->byline = window_first_change(all).byline;
	wire_get_raw(&r, s->place.offset);
	while (e == ERR_OK && !p->full && r.left > 0 && window_change_get(&r, &kept)) {
		s->place.offset = all.size - r.left;
		e = offer_change(s, &kept);
		/* Not beyond the beginning of the piece, which may be read again. */
		if (cursor != NULL && p->number <= p->watch.part) {
			cursor->part = p->number;
			cursor->offset = s->place.offset;
		}
		if (e == ERR_OK && !p->full && r.left > 0 && slice_is_over(s->run))
			return ERR_BUSY;
	}
	s->place.done++;
	s->place.offset = 0;
	return e;
}

/* Asks the keys of a watch when they changed next. Most watches have few keys that seldom change. When thousands of them come
 * from a dead node, each would otherwise search all changes since its last progress mark. */
struct probe {
	const struct window *window;
	struct range range;
	uint64_t since, until; /* no key has changed between these */
	size_t visits, bytes;
};

static bool probe_goes_on(struct probe *p)
{
	if (++p->visits > PROBE_VISITS_MAX || p->bytes > PROBE_BYTES_MAX)
		p->until = p->since;
	return p->until > p->since;
}

static bool probe_key(void *arg, struct bytes key, struct bytes record)
{
	struct probe *p = arg;
	uint64_t until;

	p->bytes += record.size - (row_record_bytes(record) - row_bytes_without_byline(record));
	if (!range_has(p->range, key))
		return false;
	if ((until = window_unchanged_until(p->window, p->since, key, record)) < p->until)
		p->until = until;
	return probe_goes_on(p);
}

static void probe_deleted(struct probe *p, struct buf *room)
{
	const struct bytes none = { NULL, 0 };
	struct bytes key = none;

	while (window_find_lately_deleted(p->window, range_after(p->range, key, false, room), &key))
		if (!probe_key(p, key, none))
			return;
}

/* Raises *revision over revisions that certainly have nothing for the watch. */
static enum err skip_unchanged(struct view *v, const struct kv_watch *w, uint64_t *revision)
{
	struct probe p = {
		.window = v->window, .since = *revision, .until = window_extent(v->window).newest
	};
	struct reader r = reader_of(w->keys);
	struct buf end = { 0 };
	struct kv_keys k;
	enum err e = ERR_OK;

	while (e == ERR_OK && kv_keys_get(&r, &k) && probe_goes_on(&p)) {
		p.range = range_of((enum kv_scope)k.scope, k.key, k.to, &end);
		e = table_scan(v->table, TABLE_KEYS, p.range.from, probe_key, &p);
		probe_deleted(&p, &v->room);
	}
	v->scanned_bytes += p.bytes;
	if (p.until > *revision)
		*revision = p.until;
	buf_free(&end);
	return e;
}

/* Likewise in the archive, segment by segment. A client that resumes after its last event may be a day behind. */
static enum err skip_archived(struct run *run, const struct kv_watch *w, uint64_t *revision)
{
	struct view *v = run->view;
	uint64_t read_most = window_read_bytes(v->window) + ARCHIVE_BYTES_MAX;
	uint64_t recent_base = window_extent(v->window).recent_base;
	enum err e = ERR_OK;

	while (*revision < recent_base && window_read_bytes(v->window) < read_most && !slice_is_over(run)) {
		struct reader r = reader_of(w->keys);
		uint64_t until = recent_base;
		struct kv_keys k;

		while (e == ERR_OK && until > *revision && r.left > 0 && kv_keys_get(&r, &k))
			e = window_probe_archive(v->window, *revision,
			    range_of((enum kv_scope)k.scope, k.key, k.to, &v->room), &until);
		if (e != ERR_OK || until == *revision)
			break;
		*revision = until;
	}
	return e;
}

static enum err skip_without_events(struct run *r, const struct kv_watch *w, uint64_t *revision)
{
	enum err e = skip_archived(r, w, revision);

	if (e == ERR_OK && *revision >= window_extent(r->view->window).recent_base)
		e = skip_unchanged(r->view, w, revision);
	/* An earlier slice may have fixed the run's revision. */
	if (*revision > r->revision)
		*revision = r->revision;
	return e;
}

static enum err offer_revisions(struct events_search *s)
{
	const struct view *v = s->run->view;
	/* A piece that has paused ends with that revision. */
	uint64_t undos_most = v->undos + (s->place.offset > 0 ? 0 : COMPARISONS_MAX / s->range_count);
	uint64_t read_most = window_read_bytes(v->window) + ARCHIVE_BYTES_MAX;
	enum err e = ERR_OK;

	if (s->range_count > LINEAR_RANGES_MAX)
		watch_filter_init(&s->filter, s->piece.watch.keys, s->range_count);
	do
		e = offer_revision(s);
	while (e == ERR_OK && !s->piece.full && s->place.done < s->run->revision && v->undos < undos_most &&
	       window_read_bytes(v->window) < read_most && !slice_is_over(s->run));
	watch_filter_fini(&s->filter);
	return e;
}

/* The lowest position from which the watch can go on. */
static uint64_t least_position(struct kv *kv, const struct kv_watch *w)
{
	uint64_t floor = kv_floor(kv);

	/* A compaction and aging leave the changes of the floor's own revision in the window. */
	if ((w->flags & WATCH_AT_COMPACTION) != 0 && window_extent(kv->window).base < floor)
		return floor - 1;
	return floor;
}

enum err events_read(struct run *r, struct bytes encoded, size_t bytes)
{
	struct events_search s = { .run = r };
	struct reader reader = reader_of(encoded);
	struct kv_watch watch;
	enum err e = ERR_OK;

	kv_watch_get(&reader, &watch);
	if (watch.revision == 0)
		watch.revision = r->revision;
	if (watch.revision < least_position(r->kv, &watch))
		return ERR_COMPACTED;
	s.range_count = watch_count_ranges(&watch);
	s.piece = piece_begin(
	    &watch, bytes < PIECE_BYTES_MAX ? bytes : PIECE_BYTES_MAX, &r->budget.audience, r->out);
	s.piece.values = r->view->values;
	s.piece.placeholders = slice_placeholders(r);
	s.piece.floor = kv_floor(r->kv);
	s.place = (struct events_place){ .done = watch.revision, .start = r->out->size - r->out_start };
	if (slice_resume(r, &s.place, sizeof(s.place))) {
		/* The piece has its head already. */
		r->out->size -= PIECE_HEAD_BYTES;
		s.piece.start = r->out_start + s.place.start;
		s.piece.revision = s.place.revision;
		s.piece.number = s.place.number;
	} else if (bytes > 0 && watched_table(&watch) == TABLE_KEYS) {
		e = skip_without_events(r, &watch, &s.place.done);
	}
	if (e == ERR_OK && bytes > 0 && s.place.done < r->revision)
		e = offer_revisions(&s);
	piece_end(&s.piece, s.place.done);
	s.place.revision = s.piece.revision;
	s.place.number = s.piece.number;
	return slice_pause(r, e, bytes_of(&s.place, sizeof(s.place)));
}
