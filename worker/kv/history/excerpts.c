#include "worker/kv/history/excerpts.h"

bool excerpts_position_is_valid(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct window_position p;

	return window_position_get(&r, &p) && r.left == 0 && p.revision > 1;
}

/* Appends the changes after the first `part`, with whole records, until `changes` has `bytes`. Sets x->more. */
static enum err copy_changes(
    struct view *v, struct bytes all, size_t bytes, struct window_excerpt *x, struct buf *changes)
{
	struct kv_watch position = { .revision = x->revision - 1, .part = x->part };
	struct cursor start = { 0 }, *cursor = x->part > 0 ? cursors_seek(&v->cursors, &position) : &start;
	struct reader r = reader_of(all);
	struct window_change c;
	enum err e;

	wire_get_raw(&r, cursor->offset);
	for (; cursor->part < x->part && window_change_get(&r, &c); cursor->part++)
		cursor->offset = all.size - r.left;
	/* The asker has the first changes from a window that differs from this one. */
	if (r.left == 0 || cursor->part < x->part)
		return ERR_COMPACTED;
	while (r.left > 0 && (changes->size == 0 || changes->size < bytes) && window_change_get(&r, &c)) {
		if (c.kind != WINDOW_LOCK && (e = values_load(v->values, c.key, &c.old_record)) != ERR_OK)
			return e;
		window_change_put(changes, &c);
	}
	x->more = r.left > 0;
	return ERR_OK;
}

static enum err put_excerpt(struct run *r, struct window_excerpt *x, size_t bytes, struct buf *changes)
{
	struct window_revision all;
	enum err e;

	if ((all = window_at(r->kv->window, x->revision)).changes.size == 0)
		return ERR_COMPACTED;
	buf_clear(changes);
	if ((e = copy_changes(r->view, all.changes, bytes, x, changes)) != ERR_OK)
		return e;
	/* This may put the page of the revision out of the cache, so it waits for the last part. */
	if (!x->more)
		x->base_wall_ms = window_wall_ms(r->kv->window, x->revision - 1);
	x->time_ms = all.time_ms;
	x->wall_ms = all.wall_ms;
	x->changes = buf_bytes(changes);
	window_excerpt_put(r->out, x);
	return ERR_OK;
}

enum err step_excerpts(struct run *r, const struct kv_step *s)
{
	struct reader reader = reader_of(s->value);
	size_t end = r->out->size + (s->limit > 0 ? s->limit : 1);
	struct window_excerpt x = { 0 };
	struct window_position p;
	struct buf changes = { 0 };
	enum err e = ERR_OK;

	window_position_get(&reader, &p);
	if (p.revision > r->revision)
		return ERR_FUTURE;
	if (p.revision <= kv_floor(r->kv))
		return ERR_COMPACTED;
	for (; e == ERR_OK && !x.more && r->out->size < end && p.revision > kv_floor(r->kv); p.revision--) {
		x = (struct window_excerpt){ .revision = p.revision, .part = p.part };
		e = put_excerpt(r, &x, end - r->out->size, &changes);
		p.part = 0;
	}
	buf_free(&changes);
	return e;
}
