#include "worker/replica/requests/watches/watch.h"
#include "worker/replica/requests/watches/watch_state.h"

/* Hands the changes that were just applied to the live watches. */

/* The loop must stay responsive. Watches that would need more comparisons than this for one feed read the window instead. */
#define FEED_COMPARISONS_MAX 1000000
/* Live events stop when this fraction of the budget for results waits for their HTTP worker. */
#define BACKLOG_PART 16

struct handout {
	STAILQ_HEAD(, watch) touched;
	size_t at; /* the change that is being matched */
	size_t comparisons;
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

/* Credit alone is no bound: thousands of watches may want the same large value. */
static bool is_backed_up(const struct replica *r, const struct watch *w)
{
	struct unsent u = watch_unsent(r, w);

	return u.watches_full || u.here > r->o.result_bytes / BACKLOG_PART;
}

static void hand_to_watch(struct replica *r, struct watch *w, const struct feed *f, struct handout *h)
{
	struct watches *all = r->watches;

	if (w->stage == WATCH_LIVE)
		h->comparisons += (w->last - w->first + 1) * w->range_count;
	if (w->stage != WATCH_LIVE || h->comparisons > FEED_COMPARISONS_MAX || is_backed_up(r, w)) {
		watch_fall_behind(r, w);
		return;
	}
	watch_update_position(all, w);
	buf_clear(&all->piece);
	feed_read(f, w->first, w->last, &w->wants, watch_credit(w), &all->piece);
	watch_deliver(r, w, buf_bytes(&all->piece));
	if (w->wants.revision < f->last)
		watch_fall_behind(r, w);
}

static void hand_to_touched(struct replica *r, const struct feed *f, struct handout *h)
{
	struct watch *w;

	STAILQ_FOREACH (w, &h->touched, in_touched) {
		w->touched = false;
		hand_to_watch(r, w, f, h);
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
