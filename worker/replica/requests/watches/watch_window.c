#include "worker/replica/requests/watches/watch_window.h"

#include <stdlib.h>

#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/reads/read_accounts.h"
#include "worker/replica/requests/request.h"

/* The most watches that read the window at a time. */
#define READING_MAX 64

static void fail_watch_read(struct replica *r, struct watch *w, enum err e, struct bytes text)
{
	char *why = bytes_dup_text(text);

	/* ERR_FULL comes from a node that was asked as the leader, and has given that up. */
	if (w->stream.begun && (e == ERR_FULL || e == ERR_BUSY || e == ERR_TIMEOUT || e == ERR_NO_LEADER))
		watch_move(r->watches, w, WATCH_STALLED);
	else
		watch_end(r, w, e, why);
	free(why);
}

/* The result may come from another node, so nothing in it is taken for granted. */
static enum err handle_watch_result(struct replica *r, struct watch *w, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_step_result step;
	struct piece piece;
	struct kv_result result;

	if (kv_result_get(&reader, &result) && result.error == ERR_COMPACTED) {
		w->stream.floor = result.present;
		return ERR_COMPACTED;
	}
	w->stream.revision = result.revision;
	reader = reader_of(result.steps);
	if (!kv_step_result_get(&reader, &step) || !piece_check(step.records, step.hides_authors, &piece) ||
	    piece.revision < w->wants.revision)
		return ERR_INTERNAL;
	/* Beyond its own revision, this node does not know who else may see the events. */
	if (r->watches->count > 1 && piece.revision <= r->meta.revision)
		piece_cache_keep(&r->watches->cache, &w->wants, &piece);
	watch_deliver(r, w, &piece);
	return ERR_OK;
}

/* A piece that is much larger than was asked for has a large event. Another may just have many small ones. */
static void drop_watch_piece(struct watches *all, struct watch *w, size_t bytes)
{
	if ((w->large = bytes > w->member.reserved + READ_SMALL_BYTES / 2)) {
		buf_clear(&all->large);
		kv_watch_put(&all->large, &w->wants);
	}
	watch_move(all, w, WATCH_STALLED);
}

static void on_watch_read(struct replica *r, void *arg, const struct ipc_answer *a)
{
	struct watch *w = arg;
	enum err e;

	w->has_request = false;
	w->large = false;
	if (w->stage == WATCH_READING && a->result.size > READ_SMALL_BYTES &&
	    watch_unsent(r, w).watches_full) {
		drop_watch_piece(r->watches, w, a->result.size);
		return;
	}
	e = a->error != ERR_OK ? (enum err)a->error : handle_watch_result(r, w, a->result);
	if (e == ERR_OK)
		watch_continue(r, w);
	else
		fail_watch_read(r, w, e, a->text);
}

static void put_watch_read(const struct watch *w, uint32_t bytes, struct buf *txn)
{
	struct buf wants = { 0 }, steps = { 0 };
	struct kv_watch asked = w->wants;

	asked.flags &= (uint8_t)~WATCH_KEYS_ONLY;
	kv_watch_put(&wants, &asked);
	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&wants), .limit = bytes });
	kv_txn_put(txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	buf_free(&wants);
	buf_free(&steps);
}

/* This is an ordinary read: it waits for the client's share of memory, and asks the leader for what this node lacks. */
static void read_for_watch(struct replica *r, struct watch *w, struct ipc_request q, uint32_t bytes)
{
	struct buf txn = { 0 };

	put_watch_read(w, bytes, &txn);
	q.kind = REQUEST_READ;
	q.flow = w->flow;
	q.credential = blob_bytes(w->credential);
	q.operation = buf_bytes(&txn);
	w->has_request = true;
	request_make(r, watch_client(w), w->stream.key[1], &q, on_watch_read, w);
	buf_free(&txn);
}

/* A read would run behind the entries on the state lane. After a start, clients may have seen those already. */
bool watches_know_present(const struct replica *r)
{
	return r->submitted == r->meta.applied_index && takes_part(r) && r->quarantined == NULL &&
	       lag_now(r) == LAG_NONE && r->meta.level >= FEATURE_LEVEL_ETCD && gate_can_judge(r) &&
	       gate_is_current(r);
}

/* Only the state lane knows the floor, but that is never above the present. */
static bool needs_first_read(const struct replica *r, const struct watch *w)
{
	return w->level != LEVEL_STALE || (w->wants.revision != 0 && w->wants.revision < r->meta.revision) ||
	       !watches_know_present(r);
}

void watch_open(struct replica *r, struct watch *w)
{
	const bool has_position = w->stream.begun || (w->wants.flags & WATCH_RESUMED) != 0;
	struct ipc_request q = { .level = (uint8_t)w->level, .time_ms = w->time_ms };

	if ((has_position || !needs_first_read(r, w)) &&
	    gate_permits_watch(r, blob_bytes(w->credential), &w->wants)) {
		if (w->wants.revision == 0)
			w->wants.revision = r->meta.revision;
		if (!w->stream.begun)
			watch_send_position(r, w);
		watch_continue(r, w);
		return;
	}
	if (has_position)
		q = (struct ipc_request){ .level = LEVEL_LINEARIZABLE, .time_ms = request_regular_ms(r) };
	watch_move(r->watches, w, WATCH_OPENING);
	read_for_watch(r, w, q, 0);
}

/* Many watches often wait for the same large event, and each would read it in vain. */
static bool is_known_large(struct watches *all, const struct watch *w)
{
	if (w->large)
		return true;
	buf_clear(&all->piece);
	kv_watch_put(&all->piece, &w->wants);
	return bytes_equal(buf_bytes(&all->piece), buf_bytes(&all->large));
}

/* Watchers that have stopped reading must not hold up the small events of the others. */
static void read_next_piece(struct replica *r, struct watch *w)
{
	struct unsent u = watch_unsent(r, w);

	if (u.watches_overdrawn || (u.watches_full && is_known_large(r->watches, w))) {
		watch_move(r->watches, w, WATCH_STALLED);
		return;
	}
	watch_move(r->watches, w, WATCH_READING);
	read_for_watch(r, w, (struct ipc_request){ .level = LEVEL_STALE, .time_ms = request_regular_ms(r) },
	    watch_group_reserve(&w->member, u.watches_full ? READ_SMALL_BYTES / 2 : UINT32_MAX));
}

/* A watch that has lost its grants is still here if the read that should end it has failed. */
static bool take_cached_piece(struct replica *r, struct watch *w)
{
	const struct piece *p;

	if (w->wants.revision < r->meta.compacted || watch_is_backed_up(r, w) ||
	    (p = piece_cache_find(&r->watches->cache, &w->wants, w->hides_authors)) == NULL ||
	    !watch_group_affords(&w->member, p->encoded.size) ||
	    !gate_permits_watch(r, blob_bytes(w->credential), &w->wants))
		return false;
	watch_deliver(r, w, p);
	watch_continue(r, w);
	return true;
}

/* While an HTTP worker is full, the newest goes first: a crowd that came earlier may take seconds to try. */
static struct watch *next_to_serve(const struct replica *r)
{
	struct watches *all = r->watches;
	const struct watch *last = TAILQ_LAST(&all->stages[WATCH_QUEUED], watch_list);
	struct group_member *m;

	if (all->reading >= READING_MAX)
		return NULL;
	m = watch_groups_next(&all->groups, last != NULL && watch_unsent(r, last).watches_full);
	return m != NULL ? (struct watch *)((char *)m - offsetof(struct watch, member)) : NULL;
}

void watches_read(struct replica *r)
{
	struct watch *w;

	while ((w = next_to_serve(r)) != NULL) {
		if (w->stage == WATCH_LIVE)
			watch_answer_mark(r, w);
		else if (!take_cached_piece(r, w))
			read_next_piece(r, w);
	}
}
