#include "worker/replica/requests/watches/watch_state.h"

#include <stdlib.h>

#include "worker/kv/history/events.h"
#include "worker/replica/requests/pending.h"

/* --- stages --- */

void watch_update_position(const struct watches *all, struct watch *w)
{
	if (w->stage == WATCH_LIVE && w->wants.revision < all->revision) {
		w->wants.revision = all->revision;
		w->wants.part = 0;
	}
}

static void enter_tree(struct watches *all, struct watch *w)
{
	if (w->in_tree)
		return;
	for (size_t i = 0; i < w->range_count; i++)
		range_tree_add(&all->tree, &w->ranges[i].node);
	w->in_tree = true;
	w->quiet_after = all->revision;
}

void watch_leave_tree(struct watches *all, struct watch *w)
{
	for (size_t i = 0; w->in_tree && i < w->range_count; i++)
		range_tree_remove(&all->tree, &w->ranges[i].node);
	w->in_tree = false;
}

static void unlink_watch(struct watches *all, struct watch *w)
{
	TAILQ_REMOVE(&all->stages[w->stage], w, in_stage);
	all->reading -= w->stage == WATCH_READING;
}

void watch_move(struct watches *all, struct watch *w, enum watch_stage stage)
{
	unlink_watch(all, w);
	w->stage = stage;
	TAILQ_INSERT_TAIL(&all->stages[stage], w, in_stage);
	all->reading += stage == WATCH_READING;
}

void watch_queue(struct watches *all, struct watch *w)
{
	watch_move(all, w, w->stream.credit > 0 ? WATCH_QUEUED : WATCH_STALLED);
}

/* The seam between window and feed: a watch need not read the revisions whose feeds had nothing for it. */
void watch_continue(struct replica *r, struct watch *w)
{
	struct watches *all = r->watches;

	enter_tree(all, w);
	if (w->wants.revision >= w->quiet_after)
		watch_move(all, w, WATCH_LIVE);
	else
		watch_queue(all, w);
	watch_answer_mark(r, w);
}

/* The watch leaves the tree, so that it costs the next feeds nothing. */
void watch_fall_behind(struct replica *r, struct watch *w)
{
	watch_leave_tree(r->watches, w);
	if (w->stage != WATCH_LIVE)
		return;
	watch_update_position(r->watches, w);
	watch_queue(r->watches, w);
	metric_add(r->metrics->watch_returns_total, 1);
}

void watches_visit(struct replica *r, void (*visit)(struct replica *r, struct watch *w))
{
	struct watch *w, *next;

	for (int stage = 0; stage < WATCH_STAGES; stage++)
		for (w = TAILQ_FIRST(&r->watches->stages[stage]); w != NULL; w = next) {
			next = TAILQ_NEXT(w, in_stage);
			visit(r, w);
		}
}

/* --- the end --- */

void watch_free(struct watches *all, struct watch *w)
{
	unlink_watch(all, w);
	watch_leave_tree(all, w);
	TAILQ_REMOVE(&all->by_sweep, w, in_sweep);
	all->count--;
	all->with_previous -= (w->wants.flags & WATCH_PREVIOUS) != 0;
	for (size_t i = 0; i < w->range_count; i++)
		blob_unref(w->ranges[i].end);
	blob_unref(w->unnarrowed);
	blob_unref(w->encoded);
	blob_unref(w->credential);
	free(w);
}

uint32_t watch_client(const struct watch *w)
{
	return (uint32_t)w->stream.key[0];
}

void watch_drop_read(struct replica *r, const struct watch *w)
{
	if (w->has_request)
		pending_free(
		    r->pendings, pending_find_client(r->pendings, watch_client(w), w->stream.key[1]));
}

void watch_end(struct replica *r, struct watch *w, enum err e, const char *why)
{
	watch_drop_read(r, w);
	w->stream.revision = r->meta.revision;
	answer_stream_break(r, &w->stream, e, why);
	watch_free(r->watches, w);
}

/* --- sending --- */

uint32_t watch_credit(const struct watch *w)
{
	return w->stream.credit <= 0           ? 0
	       : w->stream.credit < UINT32_MAX ? (uint32_t)w->stream.credit
					       : UINT32_MAX;
}

struct unsent watch_unsent(const struct replica *r, const struct watch *w)
{
	struct unsent u = { 0 };

	if (r->env.unsent != NULL)
		r->env.unsent(r->env.arg, watch_client(w), &u);
	return u;
}

static void send_to_watcher(struct replica *r, struct watch *w, struct bytes piece)
{
	w->sent = r->now;
	if (w->stream.revision < r->meta.revision)
		w->stream.revision = r->meta.revision;
	if (w->stream.begun)
		answer_stream_send(r, &w->stream, piece, false);
	else
		answer_stream_begin(r, &w->stream, piece);
}

void watch_send_position(struct replica *r, struct watch *w)
{
	struct buf *piece = &r->watches->piece;

	buf_clear(piece);
	kv_events_put(piece, &(struct kv_events){ .revision = w->wants.revision, .part = w->wants.part });
	send_to_watcher(r, w, buf_bytes(piece));
}

void watch_mark_progress(struct replica *r, struct watch *w)
{
	/* The piece that is being read needs some credit too. */
	int64_t reserved = w->stage == WATCH_READING ? PIECE_HEAD_BYTES : 0;

	watch_update_position(r->watches, w);
	if (w->stream.begun && w->stream.credit > reserved && w->wants.part == 0)
		watch_send_position(r, w);
}

void watch_answer_mark(struct replica *r, struct watch *w)
{
	if (!w->mark_requested || w->stage != WATCH_LIVE || w->stream.credit <= 0)
		return;
	watch_update_position(r->watches, w);
	/* The watch's client has resumed it inside a revision that this node has not applied yet. */
	if (w->wants.part != 0)
		return;
	w->mark_requested = false;
	w->stream.requested = true;
	watch_send_position(r, w);
}

bool watch_deliver(struct replica *r, struct watch *w, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct watch_event event;
	struct kv_events piece;
	uint64_t count = 0;

	if (!kv_events_get(&reader, &piece) || piece.revision == 0 || piece.revision < w->wants.revision)
		return false;
	while (kv_events_next(&piece, &event))
		count++;
	if (piece.events.size > 0)
		return false;
	w->wants.revision = piece.revision;
	w->wants.part = piece.part;
	metric_add(r->metrics->watch_events_total, count);
	if (count > 0 || !w->stream.begun)
		send_to_watcher(r, w, encoded);
	return true;
}
