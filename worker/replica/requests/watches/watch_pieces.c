#include "worker/replica/requests/watches/watch_pieces.h"

/* --- pieces --- */

bool piece_check(struct bytes encoded, bool hides_authors, struct piece *out)
{
	struct reader reader = reader_of(encoded);
	struct watch_event event;
	struct kv_events all;
	uint64_t count = 0;

	*out = (struct piece){ 0 };
	if (!kv_events_get(&reader, &all) || all.revision == 0)
		return false;
	while (kv_events_next(&all, &event))
		count++;
	if (all.events.size > 0)
		return false;
	*out = (struct piece){ .encoded = encoded,
		.revision = all.revision,
		.part = all.part,
		.events = count,
		.hides_authors = hides_authors };
	return true;
}

bool piece_suits_both(const struct kv_watch *a, const struct kv_watch *b)
{
	return (a->flags | WATCH_RESUMED) == (b->flags | WATCH_RESUMED) && bytes_equal(a->keys, b->keys);
}

void piece_share(struct piece_cache *c, struct piece *p)
{
	if (p->shared == 0 && p->events > 0 && p->encoded.size <= PIECE_SHARED_BYTES_MAX)
		p->shared = ++c->shared;
}

/* --- the cache --- */

static struct cached_piece *least_used_piece(struct piece_cache *c)
{
	struct cached_piece *least = c->entries;

	for (size_t i = 1; i < PIECE_CACHE_ENTRIES; i++)
		if (c->entries[i].used < least->used)
			least = &c->entries[i];
	return least;
}

static struct cached_piece *store_piece(
    struct piece_cache *c, const struct kv_watch *w, const struct piece *p)
{
	struct cached_piece *entry = least_used_piece(c),
			    fresh = { .read_for = *w, .piece = *p, .used = ++c->uses };

	buf_reserve(&fresh.bytes, w->keys.size + p->encoded.size);
	buf_append(&fresh.bytes, w->keys);
	buf_append(&fresh.bytes, p->encoded);
	fresh.read_for.keys.data = fresh.bytes.data;
	fresh.piece.encoded.data = fresh.bytes.data + w->keys.size;
	buf_free(&entry->bytes);
	*entry = fresh;
	return entry;
}

void piece_cache_keep(struct piece_cache *c, const struct kv_watch *read_for, const struct piece *p)
{
	if (read_for->part == 0 && p->part == 0 && p->events > 0 &&
	    read_for->keys.size + p->encoded.size <= PIECE_SHARED_BYTES_MAX)
		store_piece(c, read_for, p);
}

/* Watches that have fallen behind at different revisions meet at the end of the piece this way. */
static struct cached_piece *store_rest_of_piece(
    struct piece_cache *c, const struct kv_watch *w, const struct piece *whole)
{
	struct reader reader = reader_of(whole->encoded);
	struct piece rest = {
		.revision = whole->revision, .events = whole->events, .hides_authors = whole->hides_authors
	};
	struct cached_piece *entry;
	struct kv_events left, ahead;
	struct buf encoded = { 0 };
	struct watch_event e;

	kv_events_get(&reader, &left);
	for (ahead = left; kv_events_next(&ahead, &e) && e.record.modify <= w->revision; left = ahead)
		rest.events--;
	kv_events_put(&encoded, &left);
	rest.encoded = buf_bytes(&encoded);
	entry = store_piece(c, w, &rest);
	buf_free(&encoded);
	return entry;
}

static bool continues_watch(const struct cached_piece *entry, const struct kv_watch *w)
{
	return entry->read_for.revision <= w->revision && w->revision < entry->piece.revision &&
	       w->part == 0 && piece_suits_both(&entry->read_for, w);
}

static bool is_better_piece(const struct cached_piece *a, const struct cached_piece *b)
{
	return a->piece.revision != b->piece.revision ? a->piece.revision > b->piece.revision
						      : a->read_for.revision > b->read_for.revision;
}

const struct piece *piece_cache_find(struct piece_cache *c, const struct kv_watch *w, bool hides_authors)
{
	struct cached_piece *best = NULL;

	for (struct cached_piece *entry = c->entries; entry < c->entries + PIECE_CACHE_ENTRIES; entry++)
		if (continues_watch(entry, w) && entry->piece.hides_authors == hides_authors &&
		    (best == NULL || is_better_piece(entry, best)))
			best = entry;
	if (best == NULL)
		return NULL;
	best->used = ++c->uses;
	if (best->read_for.revision < w->revision)
		best = store_rest_of_piece(c, w, &best->piece);
	piece_share(c, &best->piece);
	return &best->piece;
}

bool piece_cache_is_empty(const struct piece_cache *c)
{
	for (size_t i = 0; i < PIECE_CACHE_ENTRIES; i++)
		if (c->entries[i].bytes.size > 0)
			return false;
	return true;
}

void piece_cache_sweep(struct piece_cache *c)
{
	for (struct cached_piece *entry = c->entries; entry < c->entries + PIECE_CACHE_ENTRIES; entry++) {
		if (entry->used > c->swept)
			continue;
		buf_free(&entry->bytes);
		*entry = (struct cached_piece){ 0 };
	}
	c->swept = c->uses;
}

void piece_cache_clear(struct piece_cache *c)
{
	c->swept = c->uses;
	piece_cache_sweep(c);
}
