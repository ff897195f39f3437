#include "worker/replica/requests/watch.h"

#include <stdlib.h>

#include "worker/replica/base/answer_streams.h"
#include "worker/kv/history/events.h"
#include "worker/kv/history/range_tree.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/read_accounts.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/maintenance/space.h"

#define SWEEP_MS 100
/* The most watches that read the window at a time. */
#define READING_MAX 64
/* The loop must stay responsive. Watches that would need more comparisons than this for one feed read the window instead. */
#define FEED_COMPARISONS_MAX 1000000
/* Live events stop when this fraction of the budget for results waits for their HTTP worker. */
#define BACKLOG_PART 16
#define LEADERLESS_ELECTIONS 2

enum watch_stage {
	WATCH_NEW,
	WATCH_OPENING, /* its first read is under way */
	WATCH_LIVE, /* gets its events from the feed */
	WATCH_STALLED, /* behind; waits for credit, or for the next sweep if it could not read */
	WATCH_QUEUED, /* behind; waits for its turn to read */
	WATCH_READING, /* behind; a read is under way */
	WATCH_STAGES
};

struct watch {
	struct answer_stream stream;
	enum watch_stage stage;
	TAILQ_ENTRY(watch) in_stage;
	struct kv_watch wants; /* while it is live, update_position() brings the position up to date */
	enum read_level level;
	struct span time; /* for the first read */
	struct instant sent; /* when its last piece was */
	bool has_request; /* a read waits in r->pendings, under the client's id */
	uint32_t asked; /* bytes, by the read under way */
	bool large; /* its next piece was too large for an HTTP worker that is short of memory */
	bool in_tree; /* always while it is live; while it is behind, until a feed touches it */
	uint64_t quiet_after; /* behind and in the tree: no feed after this revision has touched it */
	/* While a feed is handed out: the first and the last change in its ranges. */
	bool touched;
	size_t first, last;
	STAILQ_ENTRY(watch) in_touched;
	struct blob *credential;
	struct blob *encoded; /* `wants` and the ranges borrow from it */
	size_t range_count;
	struct watched_range {
		struct range_node node;
		struct blob *end;
	} ranges[];
};

struct watches {
	TAILQ_HEAD(watch_list, watch) stages[WATCH_STAGES];
	size_t count, reading;
	size_t with_previous; /* those that want replaced records */
	struct range_tree tree;
	uint64_t revision; /* live watches have all events up to here */
	uint64_t slowest; /* the lowest position that the last sweep saw */
	struct instant sweep_at;
	struct instant led_at; /* when this node last had a leader that can send it entries */
	struct buf piece;
	struct buf large; /* the last kv_watch whose piece had a large event */
};

/* --- stages --- */

static void update_position(const struct watches *all, struct watch *w)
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

static void leave_tree(struct watches *all, struct watch *w)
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

static void move_watch(struct watches *all, struct watch *w, enum watch_stage stage)
{
	unlink_watch(all, w);
	w->stage = stage;
	TAILQ_INSERT_TAIL(&all->stages[stage], w, in_stage);
	all->reading += stage == WATCH_READING;
}

static void queue_watch(struct watches *all, struct watch *w)
{
	move_watch(all, w, w->stream.credit > 0 ? WATCH_QUEUED : WATCH_STALLED);
}

/* The seam between window and feed: a watch need not read the revisions whose feeds had nothing for it. */
static void continue_watch(struct watches *all, struct watch *w)
{
	enter_tree(all, w);
	if (w->wants.revision >= w->quiet_after)
		move_watch(all, w, WATCH_LIVE);
	else
		queue_watch(all, w);
}

/* The watch does not get the rest of this feed. It leaves the tree, so that it costs the next feeds nothing. */
static void fall_behind(struct replica *r, struct watch *w)
{
	leave_tree(r->watches, w);
	if (w->stage != WATCH_LIVE)
		return;
	update_position(r->watches, w);
	queue_watch(r->watches, w);
	metric_add(r->metrics->watch_returns_total, 1);
}

/* `visit` may end the watch, or move it to another stage. */
static void visit_watches(struct replica *r, void (*visit)(struct replica *r, struct watch *w))
{
	struct watch *w, *next;

	for (int stage = 0; stage < WATCH_STAGES; stage++)
		for (w = TAILQ_FIRST(&r->watches->stages[stage]); w != NULL; w = next) {
			next = TAILQ_NEXT(w, in_stage);
			visit(r, w);
		}
}

/* --- beginning and end --- */

static void free_watch(struct watches *all, struct watch *w)
{
	unlink_watch(all, w);
	leave_tree(all, w);
	all->count--;
	all->with_previous -= (w->wants.flags & WATCH_PREVIOUS) != 0;
	for (size_t i = 0; i < w->range_count; i++)
		blob_unref(w->ranges[i].end);
	blob_unref(w->encoded);
	blob_unref(w->credential);
	free(w);
}

static uint32_t client_of(const struct watch *w)
{
	return (uint32_t)w->stream.key[0];
}

static void drop_watch_read(struct replica *r, const struct watch *w)
{
	if (w->has_request)
		pending_free(r->pendings, pending_find_client(r->pendings, client_of(w), w->stream.key[1]));
}

static void end_watch(struct replica *r, struct watch *w, enum err e, const char *why)
{
	drop_watch_read(r, w);
	w->stream.revision = r->meta.revision;
	answer_stream_break(r, &w->stream, e, why);
	free_watch(r->watches, w);
}

static void on_watch_credit(struct replica *r, struct answer_stream *s)
{
	struct watch *w = (struct watch *)s;

	if (w->stage == WATCH_STALLED)
		queue_watch(r->watches, w);
}

/* Its read was cancelled with it, because both have the same id. */
static void on_watch_cancelled(struct replica *r, struct answer_stream *s)
{
	free_watch(r->watches, (struct watch *)s);
}

static const struct answer_stream_kind watch_stream = { on_watch_credit, on_watch_cancelled };

static struct watch *new_watch(struct bytes operation)
{
	struct blob *encoded = blob_new(operation);
	struct reader reader = reader_of(blob_bytes(encoded));
	struct buf room = { 0 };
	struct kv_watch wants;
	struct kv_keys k;
	struct watch *w;

	kv_watch_get(&reader, &wants);
	w = xcalloc(1, sizeof(*w) + watch_count_ranges(&wants) * sizeof(w->ranges[0]));
	w->encoded = encoded;
	w->wants = wants;
	for (reader = reader_of(wants.keys); kv_keys_get(&reader, &k);) {
		struct watched_range *range = &w->ranges[w->range_count++];

		range->end = blob_new(range_of((enum kv_scope)k.scope, k.key, k.to, &room).to);
		range->node = (struct range_node){ .range = { k.key, blob_bytes(range->end) }, .owner = w };
	}
	buf_free(&room);
	return w;
}

enum err watches_ask(struct replica *r, uint32_t client, const struct ipc_request *q)
{
	struct watches *all = r->watches;
	struct watch *w;

	if (!watch_is_valid(q->operation))
		return ERR_BAD_REQUEST;
	w = new_watch(q->operation);
	w->credential = blob_new(q->credential);
	w->level = (enum read_level)q->level;
	w->time = span_ms(q->time_ms);
	answer_stream_open(r, &w->stream, &watch_stream, client, q->id);
	TAILQ_INSERT_TAIL(&all->stages[WATCH_NEW], w, in_stage);
	all->with_previous += (w->wants.flags & WATCH_PREVIOUS) != 0;
	if (all->count++ == 0) {
		all->revision = r->meta.revision;
		all->led_at = r->now;
	}
	return ERR_OK;
}

void watches_init(struct replica *r)
{
	r->watches = xcalloc(1, sizeof(*r->watches));
	r->watches->tree.serial = r->env.seed;
	for (int i = 0; i < WATCH_STAGES; i++)
		TAILQ_INIT(&r->watches->stages[i]);
}

void watches_fini(struct replica *r)
{
	struct watch *w;

	for (int i = 0; i < WATCH_STAGES; i++)
		while ((w = TAILQ_FIRST(&r->watches->stages[i])) != NULL)
			free_watch(r->watches, w);
	buf_free(&r->watches->piece);
	buf_free(&r->watches->large);
	free(r->watches);
}

size_t watches_count(const struct replica *r)
{
	return r->watches->count;
}

bool watches_want_previous(const struct replica *r)
{
	return r->watches->with_previous > 0;
}

/* --- sending --- */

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

static void send_position(struct replica *r, struct watch *w)
{
	struct buf *piece = &r->watches->piece;

	buf_clear(piece);
	kv_events_put(piece, &(struct kv_events){ .revision = w->wants.revision, .part = w->wants.part });
	send_to_watcher(r, w, buf_bytes(piece));
}

static void mark_progress(struct replica *r, struct watch *w)
{
	/* The piece that is being read needs some credit too. */
	int64_t reserved = w->stage == WATCH_READING ? PIECE_HEAD_BYTES : 0;

	update_position(r->watches, w);
	if (w->stream.begun && w->stream.credit > reserved && w->wants.part == 0)
		send_position(r, w);
}

/* Moves the watch behind an encoded kv_events, and sends it unless it says nothing else. False: it is malformed. */
static bool deliver_piece(struct replica *r, struct watch *w, struct bytes encoded)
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

/* --- from the window --- */

static struct unsent unsent_for(const struct replica *r, const struct watch *w)
{
	struct unsent u = { 0 };

	if (r->env.unsent != NULL)
		r->env.unsent(r->env.arg, client_of(w), &u);
	return u;
}

static void fail_watch_read(struct replica *r, struct watch *w, enum err e, struct bytes text)
{
	char *why = bytes_dup_text(text);

	/* ERR_FULL comes from a node that was asked as the leader, and has given that up. */
	if (w->stream.begun && (e == ERR_FULL || e == ERR_BUSY || e == ERR_TIMEOUT || e == ERR_NO_LEADER))
		move_watch(r->watches, w, WATCH_STALLED);
	else
		end_watch(r, w, e, why);
	free(why);
}

/* The result may come from another node, so nothing in it is taken for granted. */
static enum err take_watch_result(struct replica *r, struct watch *w, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_step_result step;
	struct kv_result result;

	if (kv_result_get(&reader, &result) && result.error == ERR_COMPACTED) {
		w->stream.floor = result.present;
		return ERR_COMPACTED;
	}
	w->stream.revision = result.revision;
	reader = reader_of(result.steps);
	return kv_step_result_get(&reader, &step) && deliver_piece(r, w, step.records) ? ERR_OK
										       : ERR_INTERNAL;
}

/* A piece that is much larger than was asked for has a large event. Another may just have many small ones. */
static void drop_watch_piece(struct watches *all, struct watch *w, size_t bytes)
{
	if ((w->large = bytes > w->asked + READ_SMALL_BYTES / 2)) {
		buf_clear(&all->large);
		kv_watch_put(&all->large, &w->wants);
	}
	move_watch(all, w, WATCH_STALLED);
}

static void take_watch_read(struct replica *r, void *arg, const struct ipc_answer *a)
{
	struct watch *w = arg;
	enum err e;

	w->has_request = false;
	w->large = false;
	if (w->stage == WATCH_READING && a->result.size > READ_SMALL_BYTES && unsent_for(r, w).watches_full) {
		drop_watch_piece(r->watches, w, a->result.size);
		return;
	}
	e = a->error != ERR_OK ? (enum err)a->error : take_watch_result(r, w, a->result);
	if (e == ERR_OK)
		continue_watch(r->watches, w);
	else
		fail_watch_read(r, w, e, a->text);
}

static void put_watch_read(const struct watch *w, uint32_t bytes, struct buf *txn)
{
	struct buf wants = { 0 }, steps = { 0 };

	kv_watch_put(&wants, &w->wants);
	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&wants), .limit = bytes });
	kv_txn_put(txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	buf_free(&wants);
	buf_free(&steps);
}

/* As an ordinary read, it waits for the client's share of memory, and asks the leader for what this node lacks. */
static void read_for_watch(struct replica *r, struct watch *w, struct request q, uint32_t bytes)
{
	struct buf txn = { 0 };

	put_watch_read(w, bytes, &txn);
	q.kind = REQUEST_READ;
	q.credential = blob_bytes(w->credential);
	q.operation = buf_bytes(&txn);
	w->has_request = true;
	request_make(r, client_of(w), w->stream.key[1], &q, take_watch_read, w);
	buf_free(&txn);
}

static void open_watch(struct replica *r, struct watch *w)
{
	bool resumed = (w->wants.flags & WATCH_RESUMED) != 0;
	struct request q = { .level = w->level, .time = w->time };

	if (resumed || w->stream.begun)
		q = (struct request){ .level = LEVEL_LINEARIZABLE, .time = r->o.request };
	if (resumed && !w->stream.begun && gate_permits_watch(r, blob_bytes(w->credential), &w->wants)) {
		send_position(r, w);
		continue_watch(r->watches, w);
	} else {
		move_watch(r->watches, w, WATCH_OPENING);
		read_for_watch(r, w, q, 0);
	}
}

static uint32_t credit_of(const struct watch *w)
{
	return w->stream.credit <= 0           ? 0
	       : w->stream.credit < UINT32_MAX ? (uint32_t)w->stream.credit
					       : UINT32_MAX;
}

/* A crowd often waits for the same event, and each would read it in vain. */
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
	struct unsent u = unsent_for(r, w);
	uint32_t bytes = credit_of(w);

	if (u.watches_overdrawn || (u.watches_full && is_known_large(r->watches, w))) {
		move_watch(r->watches, w, WATCH_STALLED);
		return;
	}
	if (u.watches_full && bytes > READ_SMALL_BYTES / 2)
		bytes = READ_SMALL_BYTES / 2;
	w->asked = bytes;
	move_watch(r->watches, w, WATCH_READING);
	read_for_watch(r, w, (struct request){ .level = LEVEL_STALE, .time = r->o.request }, bytes);
}

/* While an HTTP worker is full, the newest goes first: a crowd that came earlier may take seconds to try. */
static struct watch *next_to_read(const struct replica *r)
{
	const struct watch_list *queue = &r->watches->stages[WATCH_QUEUED];
	struct watch *last;

	if (r->watches->reading >= READING_MAX || TAILQ_EMPTY(queue))
		return NULL;
	last = TAILQ_LAST(queue, watch_list);
	return unsent_for(r, last).watches_full ? last : TAILQ_FIRST(queue);
}

/* --- from the feed --- */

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
	struct unsent u = unsent_for(r, w);

	return u.watches_full || u.here > r->o.result_bytes / BACKLOG_PART;
}

static void hand_to_watch(struct replica *r, struct watch *w, const struct feed *f, struct handout *h)
{
	struct watches *all = r->watches;

	if (w->stage == WATCH_LIVE)
		h->comparisons += (w->last - w->first + 1) * w->range_count;
	if (w->stage != WATCH_LIVE || h->comparisons > FEED_COMPARISONS_MAX || is_backed_up(r, w)) {
		fall_behind(r, w);
		return;
	}
	update_position(all, w);
	buf_clear(&all->piece);
	feed_read(f, w->first, w->last, &w->wants, credit_of(w), &all->piece);
	deliver_piece(r, w, buf_bytes(&all->piece));
	if (w->wants.revision < f->last)
		fall_behind(r, w);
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
		visit_watches(r, fall_behind);
	all->revision = r->meta.revision;
}

/* --- all watches --- */

static void suspend_watch(struct replica *r, struct watch *w)
{
	mark_progress(r, w);
	drop_watch_read(r, w);
	answer_streams_cancel(r, client_of(w), w->stream.key[1]);
}

void watches_suspend(struct replica *r)
{
	visit_watches(r, suspend_watch);
}

/* The watch gets no more events, and begins again with a linearizable read. That read ends it, unless this node only lags. */
static void recheck_watch(struct replica *r, struct watch *w)
{
	if (w->stage == WATCH_NEW || gate_permits_watch(r, blob_bytes(w->credential), &w->wants))
		return;
	update_position(r->watches, w);
	leave_tree(r->watches, w);
	drop_watch_read(r, w);
	w->has_request = false;
	move_watch(r->watches, w, WATCH_NEW);
}

void watches_recheck(struct replica *r)
{
	visit_watches(r, recheck_watch);
}

/* Events from a corrupt state may have been wrong, so the client must not build on them. */
static void end_quarantined(struct replica *r, struct watch *w)
{
	bool has_events = w->stream.begun || (w->wants.flags & WATCH_RESUMED) != 0;

	w->stream.floor = r->meta.revision;
	end_watch(r, w, has_events ? ERR_COMPACTED : ERR_QUARANTINED,
	    "this node's state is not trusted (see /v1/status): read the keys and watch them on another "
	    "node");
}

static void end_outside(struct replica *r, struct watch *w)
{
	end_watch(r, w, ERR_FOREIGN,
	    "this node is no member of the cluster, so it learns of no changes: watch on a member");
}

/* A node without a cluster misses nothing. A follower with a full disk gets no entries. */
static bool is_led(const struct replica *r)
{
	if (r->raft == NULL || leads(r))
		return true;
	return raft_view(r->raft).leader != 0 && space_of(r)->left == RAFT_SPACE_ENOUGH &&
	       leader_age_ms(r) < LEADERLESS_ELECTIONS * (uint64_t)span_to_ms(r->o.election);
}

static void sweep_watch(struct replica *r, struct watch *w)
{
	struct watches *all = r->watches;
	bool cut_off =
	    instant_passed(instant_add(all->led_at, span_times(r->o.election, LEADERLESS_ELECTIONS)), r->now);

	if (!w->stream.begun)
		return;
	if (cut_off && w->level != LEVEL_STALE) {
		end_watch(r, w, ERR_NO_LEADER,
		    "this node has no leader, or no disk space for its entries: resume on another node");
		return;
	}
	if (gate_ends_watches(r)) {
		end_watch(r, w, ERR_NO_LEADER, GATE_OUTDATED);
		return;
	}
	if (instant_passed(instant_add(w->sent, span_ms(w->wants.progress_ms)), r->now))
		mark_progress(r, w);
	if (w->stage != WATCH_LIVE && w->wants.revision < all->slowest)
		all->slowest = w->wants.revision;
	if (w->stage == WATCH_STALLED && w->stream.credit > 0)
		queue_watch(all, w);
}

static void sweep_watches(struct replica *r)
{
	struct watches *all = r->watches;

	if (all->count > 0 && is_led(r))
		all->led_at = r->now;
	all->slowest = all->revision;
	visit_watches(r, sweep_watch);
	metric_set(r->metrics->watch_lag_revisions, all->revision - all->slowest);
	all->sweep_at = instant_add(r->now, span_ms(SWEEP_MS));
}

void watches_turn(struct replica *r)
{
	struct watches *all = r->watches;
	struct watch *w;

	if (r->quarantined != NULL)
		visit_watches(r, end_quarantined);
	if (r->removed != NULL || r->visits_why != NULL)
		visit_watches(r, end_outside);
	while ((w = TAILQ_FIRST(&all->stages[WATCH_NEW])) != NULL)
		open_watch(r, w);
	if (instant_passed(all->sweep_at, r->now))
		sweep_watches(r);
	while ((w = next_to_read(r)) != NULL)
		read_next_piece(r, w);
	metric_set(r->metrics->watches, all->count);
}

struct instant watches_deadline(const struct replica *r)
{
	return r->watches->count == 0 ? INSTANT_NEVER : r->watches->sweep_at;
}
