#include "worker/replica/requests/watches/watch_state.h"

#include <stdlib.h>

#include "common/soft_assert.h"
#include "worker/kv/access/identify.h"
#include "worker/kv/history/events.h"
#include "worker/replica/requests/pending.h"

/* Events stop when this fraction of the budget for results waits for their HTTP worker. */
#define BACKLOG_PART 16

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
	soft_assert(w->stage != WATCH_READING || all->reading > 0);
	TAILQ_REMOVE(&all->stages[w->stage], w, in_stage);
	all->reading -= w->stage == WATCH_READING;
}

void watch_move(struct watches *all, struct watch *w, enum watch_stage stage)
{
	soft_assert(stage != WATCH_LIVE || w->in_tree);
	unlink_watch(all, w);
	w->stage = stage;
	TAILQ_INSERT_TAIL(&all->stages[stage], w, in_stage);
	all->reading += stage == WATCH_READING;
	watch_group_release(&w->member);
	watch_group_set_waiting(&w->member, stage == WATCH_QUEUED);
}

/* The seam between window and feed: a watch need not read the revisions whose feeds had nothing for it. */
void watch_continue(struct replica *r, struct watch *w)
{
	struct watches *all = r->watches;

	enter_tree(all, w);
	watch_move(all, w, w->wants.revision >= w->quiet_after ? WATCH_LIVE : WATCH_QUEUED);
	watch_answer_mark(r, w);
}

/* The watch leaves the tree, so that it costs the next feeds nothing. */
void watch_fall_behind(struct replica *r, struct watch *w)
{
	watch_leave_tree(r->watches, w);
	if (w->stage != WATCH_LIVE)
		return;
	watch_update_position(r->watches, w);
	watch_move(r->watches, w, WATCH_QUEUED);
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
	watch_group_leave(&w->member);
	watch_topics_leave(&all->topics, &w->follower);
	TAILQ_REMOVE(&all->by_sweep, w, in_sweep);
	if (--all->count == 0)
		piece_cache_clear(&all->cache);
	all->with_previous -= (w->wants.flags & WATCH_PREVIOUS) != 0;
	soft_assert(all->reading <= all->count && all->with_previous <= all->count);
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
	struct ipc_answer a;

	watch_drop_read(r, w);
	w->stream.revision = r->meta.revision;
	a = answer_stream_error(&w->stream, e, why);
	a.token_expired =
	    e == ERR_UNAUTHENTICATED && principals_know_expired(r->principals, blob_bytes(w->credential));
	answer_stream_end(r, &w->stream, a);
	watch_free(r->watches, w);
}

/* --- sending --- */

struct unsent watch_unsent(const struct replica *r, const struct watch *w)
{
	struct unsent u = { 0 };

	if (r->env.unsent != NULL)
		r->env.unsent(r->env.arg, watch_client(w), &u);
	return u;
}

/* Credit alone is no bound: thousands of watches may want the same large value. */
bool watch_is_backed_up(const struct replica *r, const struct watch *w)
{
	struct unsent u = watch_unsent(r, w);

	return u.watches_full || u.here > r->o.result_bytes / BACKLOG_PART;
}

static void send_to_watcher(struct replica *r, struct watch *w, struct bytes piece)
{
	w->sent = r->now;
	if (w->stream.revision < r->meta.revision)
		w->stream.revision = r->meta.revision;
	if (w->stream.begun)
		answer_stream_send(r, &w->stream, piece, false);
	else
		answer_stream_begin_with(
		    r, &w->stream, (struct ipc_answer){ .result = piece, .floor = r->meta.compacted });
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
	uint32_t reserved = w->stage == WATCH_READING ? PIECE_HEAD_BYTES : 0;

	watch_update_position(r->watches, w);
	if (w->stream.begun && watch_group_credit(&w->member) > reserved && w->wants.part == 0)
		watch_send_position(r, w);
}

void watch_answer_mark(struct replica *r, struct watch *w)
{
	if (!w->mark_requested || w->stage != WATCH_LIVE)
		return;
	watch_group_set_waiting(&w->member, watch_group_credit(&w->member) == 0);
	if (w->member.waits)
		return;
	watch_update_position(r->watches, w);
	/* The watch's client has resumed it inside a revision that this node has not applied yet. */
	if (w->wants.part != 0)
		return;
	w->mark_requested = false;
	w->stream.requested = true;
	watch_send_position(r, w);
}

void watch_deliver(struct replica *r, struct watch *w, const struct piece *piece)
{
	w->wants.revision = piece->revision;
	w->wants.part = piece->part;
	metric_add(r->metrics->watch_events_total, piece->events);
	w->stream.shared = piece->shared;
	if (piece->events > 0 || !w->stream.begun)
		send_to_watcher(r, w, piece->encoded);
}
