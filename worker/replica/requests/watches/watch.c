#include "worker/replica/requests/watches/watch.h"

#include <sys/param.h>

#include "worker/kv/access/principals.h"
#include "worker/kv/history/events.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/watches/watch_state.h"
#include "worker/replica/requests/watches/watch_window.h"

#define SWEEP_MS 100
#define SWEEP_WATCHES_MAX 1000 /* in one turn of the loop */
#define LEADERLESS_ELECTIONS 2

/* --- beginning and end --- */

static void on_watch_credit(struct replica *r, struct answer_stream *s)
{
	(void)r;
	watch_group_note_credit(&((struct watch *)s)->member);
}

/* Its read was cancelled with it, because both have the same id. */
static void on_watch_cancelled(struct replica *r, struct answer_stream *s)
{
	watch_free(r->watches, (struct watch *)s);
}

static const struct answer_stream_kind watch_stream = { on_watch_credit, on_watch_cancelled };

/* Takes the blob. */
static struct watch *new_watch(struct blob *encoded)
{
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
	struct blob *narrowed = gate_narrow_watch(r, q->credential, q->operation);
	struct watch *w;

	if (narrowed == NULL && !watch_is_valid(q->operation))
		return ERR_BAD_REQUEST;
	w = new_watch(narrowed != NULL ? narrowed : blob_new(q->operation));
	w->unnarrowed = narrowed != NULL ? blob_new(q->operation) : NULL;
	w->credential = q->credential.size > 0 ? blob_new(q->credential) : NULL;
	w->hides_authors = gate_hides_authors(r, q->credential);
	w->follower.owner = w;
	watch_topics_follow(&all->topics, &w->follower, r->principals, q->credential);
	w->flow = q->flow;
	w->level = (enum read_level)q->level;
	w->time_ms = q->time_ms;
	answer_stream_open(r, &w->stream, &watch_stream, client, q->id);
	if (q->begun_at != 0) {
		w->wants.revision = q->begun_at;
		w->stream.begun = true;
		w->sent = r->now;
	}
	watch_group_join(r, &all->groups, &w->member, &w->stream, q->group);
	TAILQ_INSERT_TAIL(&all->stages[WATCH_NEW], w, in_stage);
	TAILQ_INSERT_TAIL(&all->by_sweep, w, in_sweep);
	all->with_previous += (w->wants.flags & WATCH_PREVIOUS) != 0;
	if (all->count++ == 0) {
		all->revision = r->meta.revision;
		all->led_at = r->now;
	}
	return ERR_OK;
}

/* A series begins with watches that are opened here, so a node without any can save itself the other tests. */
uint64_t watches_open_revision(const struct replica *r)
{
	if (r->watches->count == 0 || principals_enforced(r->principals) != 0 || !watches_know_present(r))
		return 0;
	return r->meta.revision;
}

void watches_init(struct replica *r)
{
	r->watches = xcalloc(1, sizeof(*r->watches));
	r->watches->tree.serial = r->env.seed;
	watch_groups_init(&r->watches->groups);
	TAILQ_INIT(&r->watches->by_sweep);
	for (int i = 0; i < WATCH_STAGES; i++)
		TAILQ_INIT(&r->watches->stages[i]);
}

void watches_fini(struct replica *r)
{
	struct watch *w;

	for (int i = 0; i < WATCH_STAGES; i++)
		while ((w = TAILQ_FIRST(&r->watches->stages[i])) != NULL)
			watch_free(r->watches, w);
	watch_groups_fini(&r->watches->groups);
	buf_free(&r->watches->topics.scratch);
	buf_free(&r->watches->piece);
	buf_free(&r->watches->large);
}

size_t watches_count(const struct replica *r)
{
	return r->watches->count;
}

size_t watches_count_streams(const struct replica *r)
{
	return r->watches->count + r->watches->groups.named_count;
}

bool watches_want_previous(const struct replica *r)
{
	return r->watches->with_previous > 0;
}

/* --- messages of clients --- */

static struct watch *find_watch(const struct replica *r, uint32_t client, uint64_t id)
{
	struct answer_stream *s = answer_streams_find(r, client, id);

	return s != NULL && s->kind == &watch_stream ? (struct watch *)s : NULL;
}

void watches_mark(struct replica *r, uint32_t client, uint64_t id)
{
	struct watch *w = find_watch(r, client, id);

	if (w == NULL)
		return;
	w->mark_requested = true;
	watch_answer_mark(r, w);
}

/* --- all watches --- */

static void suspend_watch(struct replica *r, struct watch *w)
{
	watch_mark_progress(r, w);
	watch_drop_read(r, w);
	answer_streams_cancel(r, watch_client(w), w->stream.key[1]);
}

void watches_suspend(struct replica *r)
{
	watches_visit(r, suspend_watch);
}

static bool has_other_readable_part(struct replica *r, const struct watch *w)
{
	struct blob *now = gate_narrow_watch(r, blob_bytes(w->credential), blob_bytes(w->unnarrowed));
	bool differs = !bytes_equal(blob_bytes(now), blob_bytes(w->encoded));

	blob_unref(now);
	return differs;
}

/* The watch gets no more events, and begins again with a linearizable read. That read ends it, unless this node only lags. */
static void recheck_watch(struct replica *r, struct watch *w)
{
	watch_topics_follow(&r->watches->topics, &w->follower, r->principals, blob_bytes(w->credential));
	w->hides_authors = gate_hides_authors(r, blob_bytes(w->credential));
	if (w->unnarrowed != NULL && has_other_readable_part(r, w)) {
		watch_end(r, w, ERR_RESTARTED, "the grants have changed");
		return;
	}
	if (w->stage == WATCH_NEW || gate_permits_watch(r, blob_bytes(w->credential), &w->wants))
		return;
	watch_update_position(r->watches, w);
	watch_leave_tree(r->watches, w);
	watch_drop_read(r, w);
	w->has_request = false;
	watch_move(r->watches, w, WATCH_NEW);
}

void watches_recheck(struct replica *r)
{
	const bool concerns_all = watch_topics_spread(&r->watches->topics, r->principals);
	struct watch *w;

	while ((w = watch_topics_next(&r->watches->topics)) != NULL)
		recheck_watch(r, w);
	if (concerns_all)
		watches_visit(r, recheck_watch);
}

/* Events from a corrupt state may have been wrong, so the client must not build on them. */
static void end_quarantined(struct replica *r, struct watch *w)
{
	bool has_events = w->stream.begun || (w->wants.flags & WATCH_RESUMED) != 0;

	w->stream.floor = r->meta.revision;
	watch_end(r, w, has_events ? ERR_COMPACTED : ERR_QUARANTINED,
	    "this node's state is not trusted (see /v1/status): read the keys and watch them on another "
	    "node");
}

static void end_outside(struct replica *r, struct watch *w)
{
	watch_end(r, w, ERR_FOREIGN,
	    "this node is no member of the cluster, so it learns of no changes: watch on a member");
}

/* No event would come, so a watch of any level must go elsewhere. */
static void end_lagging(struct replica *r, struct watch *w)
{
	if (lag_now(r) == LAG_NEW)
		watch_end(r, w, ERR_NO_LEADER,
		    "this node has not caught up with its cluster yet: watch on another node");
	else
		watch_end(r, w, w->stream.begun ? ERR_NO_LEADER : ERR_FULL,
		    "this node has no disk space for the latest writes: watch on another node");
}

static void end_stuck(struct replica *r, struct watch *w)
{
	watch_end(
	    r, w, ERR_NO_LEADER, "this node hears its leader but makes no progress: watch on another node");
}

/* A node without a cluster misses nothing. */
static bool is_led(const struct replica *r)
{
	if (r->raft == NULL || leads(r))
		return true;
	return raft_view(r->raft).leader != 0 &&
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
		watch_end(r, w, ERR_NO_LEADER, "this node has no leader: resume on another node");
		return;
	}
	if (gate_ends_watches(r)) {
		watch_end(r, w, ERR_NO_LEADER, GATE_OUTDATED);
		return;
	}
	watch_answer_mark(r, w);
	if (instant_passed(instant_add(w->sent, span_ms(w->wants.progress_ms)), r->now))
		watch_mark_progress(r, w);
	if (w->stage != WATCH_LIVE && w->wants.revision < all->revision) {
		all->slowest = MIN(all->slowest, w->wants.revision);
		all->behind++;
	}
	if (w->stage == WATCH_STALLED)
		watch_move(all, w, WATCH_QUEUED);
}

static void begin_sweep(struct replica *r)
{
	struct watches *all = r->watches;

	if (all->count > 0 && is_led(r))
		all->led_at = r->now;
	piece_cache_sweep(&all->cache);
	all->slowest = all->revision;
	all->behind = 0;
	all->unswept = all->count;
	all->sweep_at = instant_add(r->now, span_ms(SWEEP_MS));
}

static void sweep_watches(struct replica *r)
{
	struct watches *all = r->watches;
	struct watch *w;

	if (all->unswept == 0)
		begin_sweep(r);
	for (size_t i = 0; i < SWEEP_WATCHES_MAX && all->unswept > 0; i++) {
		all->unswept--;
		if ((w = TAILQ_FIRST(&all->by_sweep)) == NULL)
			continue;
		TAILQ_REMOVE(&all->by_sweep, w, in_sweep);
		TAILQ_INSERT_TAIL(&all->by_sweep, w, in_sweep);
		sweep_watch(r, w);
	}
	if (all->unswept > 0)
		return;
	metric_set(r->metrics->etcd_debugging_mvcc_slow_watcher_total, all->behind);
	metric_set(r->metrics->watch_lag_revisions, all->revision - MIN(all->slowest, all->revision));
}

void watches_turn(struct replica *r)
{
	struct watches *all = r->watches;
	struct watch *w;

	if (r->quarantined != NULL)
		watches_visit(r, end_quarantined);
	if (formation_passes_on(r) || formation_is_barred(r))
		watches_visit(r, end_outside);
	if (lag_lasting(r) != LAG_NONE)
		watches_visit(r, end_lagging);
	if (lag_is_stuck(r))
		watches_visit(r, end_stuck);
	while ((w = TAILQ_FIRST(&all->stages[WATCH_NEW])) != NULL)
		watch_open(r, w);
	if (instant_passed(watches_deadline(r), r->now))
		sweep_watches(r);
	watches_read(r);
	metric_set(r->metrics->watches, all->count);
}

struct instant watches_deadline(const struct replica *r)
{
	if (r->watches->unswept > 0)
		return r->now;
	/* The sweeps after the last watch clear what it has left behind. */
	if (r->watches->count == 0 && r->metrics->watch_lag_revisions->value == 0 &&
	    piece_cache_is_empty(&r->watches->cache))
		return INSTANT_NEVER;
	return r->watches->sweep_at;
}
