#include "common/soft_assert.h"
#include "worker/replica/requests/watches/watch.h"
#include "worker/replica/requests/watches/watch_state.h"

/* Hands the changes that were just applied to the live watches. */

/* The loop must stay responsive. Watches that would need more comparisons than this for one feed read the window instead. */
#define FEED_COMPARISONS_MAX 1000000

struct handout {
	STAILQ_HEAD(, watch) touched;
	size_t at; /* the change that is being matched */
	size_t comparisons;
	struct kv_watch made_for; /* the watch for which the last piece was made, as it was then */
	struct piece piece; /* that piece, which is in watches.piece */
};

static void touch_watch(void *arg, void *owner)
{
	struct handout *h = arg;
	struct watch *w = owner;

	if (!w->touched) {
		w->touched = true;
		w->first = h->at;
		STAILQ_INSERT_TAIL(&h->touched, w, in_touched);
	}
	w->last = h->at;
}

/* Watches of the same keys are neighbours in the tree, so it is enough to remember one piece. */
static bool has_piece_for(const struct handout *h, const struct watch *w, const struct feed *f)
{
	const struct kv_watch *a = &h->made_for, *b = &w->wants;

	return h->piece.revision == f->last && h->piece.encoded.size <= watch_group_credit(&w->member) &&
	       a->revision == b->revision && a->part == b->part && piece_suits_both(a, b) &&
	       h->piece.hides_authors == w->hides_authors;
}

static bool make_piece_for(
    struct watches *all, struct handout *h, const struct watch *w, const struct feed *f)
{
	buf_clear(&all->piece);
	feed_read(
	    f, w->first, w->last, &w->wants, w->hides_authors, watch_group_credit(&w->member), &all->piece);
	h->made_for = w->wants;
	return piece_check(buf_bytes(&all->piece), w->hides_authors, &h->piece);
}

/* Returns false if the watch has to read the window instead. */
static bool hand_to_watch(struct replica *r, struct watch *w, const struct feed *f, struct handout *h)
{
	struct watches *all = r->watches;

	if (w->stage != WATCH_LIVE || watch_is_backed_up(r, w))
		return false;
	watch_update_position(all, w);
	if (has_piece_for(h, w, f)) {
		piece_share(&all->cache, &h->piece);
	} else {
		h->comparisons += (w->last - w->first + 1) * w->range_count;
		if (h->comparisons > FEED_COMPARISONS_MAX || !make_piece_for(all, h, w, f))
			return false;
	}
	soft_assert(w->in_tree && h->piece.revision >= w->wants.revision);
	watch_deliver(r, w, &h->piece);
	return w->wants.revision >= f->last;
}

static void hand_to_touched(struct replica *r, const struct feed *f, struct handout *h)
{
	struct watch *w;

	STAILQ_FOREACH (w, &h->touched, in_touched) {
		w->touched = false;
		if (!hand_to_watch(r, w, f, h))
			watch_fall_behind(r, w);
	}
	STAILQ_INIT(&h->touched);
}

static void hand_out_feed(struct replica *r, const struct feed *f)
{
	struct handout h = { .touched = STAILQ_HEAD_INITIALIZER(h.touched) };

	for (; h.at < f->count; h.at++) {
		h.comparisons += range_tree_find(&r->watches->tree, feed_key(f, h.at), touch_watch, &h);
		/* From now on a watch falls behind at its first change, so the rest of the feed is cheap to match. */
		if (h.comparisons > FEED_COMPARISONS_MAX)
			hand_to_touched(r, f, &h);
	}
	hand_to_touched(r, f, &h);
}

void watches_feed(struct replica *r, const struct feed *f)
{
	struct watches *all = r->watches;

	if (f->first == all->revision + 1 && f->last == r->meta.revision && r->quarantined == NULL)
		hand_out_feed(r, f);
	else if (all->revision != r->meta.revision)
		watches_visit(r, watch_fall_behind);
	all->revision = r->meta.revision;
}
