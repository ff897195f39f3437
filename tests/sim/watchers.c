#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/http_workers.h"
#include "tests/sim/universe.h"
#include "tests/sim/watch_laws.h"
#include "worker/replica/base/context.h"
#include "worker/kv/history/events.h"
#include "worker/replica/base/slow_disk.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/snapshot/image_receive.h"

/* A node looks at the times of its watches this often. */
#define SWEEP span_ms(100)

static const struct event_kind whim_kind, connect_kind, grant_kind, mark_kind;

static bool once_in(struct universe *u, uint64_t n)
{
	return random_below(&u->watchers.dice, n) == 0;
}

static struct span up_to_ms(struct universe *u, int64_t ms)
{
	return dice_span_skewed(&u->watchers.dice, span_us(ms * 10), span_ms(ms));
}

static struct sim_watcher *find_watcher(struct universe *u, uint64_t id)
{
	for (size_t i = 0; i < u->watchers.count; i++)
		if (u->watchers.list[i].id == id && u->watchers.list[i].node != NULL)
			return &u->watchers.list[i];
	return NULL;
}

/* ---- what to watch ---- */

static struct kv_keys draw_watched_range(struct universe *u)
{
	static const char *const others[] = { "r/", "r/00", "r/01", "", "u/0000" };
	struct random *r = &u->watchers.dice;
	struct kv_keys k = { .scope = (uint8_t)dice_between(r, SCOPE_KEY, SCOPE_INTERVAL) };
	/* A state rots in its unique keys. Their events are wrong until the node is found out. */
	bool rots = u->drawn.faults[FAULT_ROT];

	if (once_in(u, 3)) {
		k.key = bytes_text(others[random_below(r, rots ? 3 : 5)]);
		if (k.scope == SCOPE_KEY ? k.key.size == 0 : rots)
			k.scope = SCOPE_PREFIX;
	} else {
		k.key = once_in(u, 3) ? bytes_text(TXNS_PREFIX) : txns_key(r);
	}
	if (k.scope == SCOPE_INTERVAL && !once_in(u, 3))
		k.to = txns_key(r);
	return k;
}

static struct watch_position draw_position(struct universe *u, const struct sim_watcher *w)
{
	struct watch_position at = { 0 };
	uint32_t events;

	/* In the end it must not spend its time on one compacted position after the other. */
	if (once_in(u, 3) || u->clients.stopped)
		return at;
	at.revision = txns_revision(u, &u->watchers.dice);
	if ((events = watch_laws_count(u, w, at.revision + 1)) > 0)
		at.part = (uint32_t)random_below(&u->watchers.dice, events);
	return at;
}

static void draw_watcher(struct universe *u, struct sim_watcher *w)
{
	struct random *r = &u->watchers.dice;

	*w = (struct sim_watcher){ .range_count = dice_between(r, 1, WATCHER_RANGES_MAX) };
	for (size_t i = 0; i < w->range_count; i++)
		w->ranges[i] = draw_watched_range(u);
	w->client = WATCH_CLIENT + (uint32_t)random_below(r, WATCH_CLIENTS);
	w->flags = once_in(u, 2) ? WATCH_PUTS | WATCH_DELETES : once_in(u, 2) ? WATCH_PUTS : WATCH_DELETES;
	w->flags |= once_in(u, 2) ? WATCH_PREVIOUS : 0;
	if (u->plan.tenants > 0 && model_last(&u->model)->level >= FEATURE_LEVEL_LEASES && once_in(u, 3)) {
		w->flags |= WATCH_LOCKS;
		w->ranges[0] =
		    (struct kv_keys){ .scope = SCOPE_KEY, .key = tenant_lock_name(random_below(r, LOCKS)) };
	}
	w->flags |= once_in(u, 2) ? WATCH_AT_COMPACTION : 0;
	w->level = (enum read_level)random_below(r, 3);
	w->progress = span_ms((int64_t)dice_skewed(r, 50, 2000));
	w->credit_most = dice_skewed(r, 32, 1 << 20);
	w->at = draw_position(u, w);
}

/* ---- credit ---- */

static void grant_later(struct universe *u, struct sim_watcher *w)
{
	if (w->credit > PIECE_HEAD_BYTES || w->credit_comes)
		return;
	w->credit_comes = true;
	universe_add(u, up_to_ms(u, !u->healed && once_in(u, 10) ? 5000 : 100), &grant_kind, w->node->number,
	    w->id, 0, NULL);
}

static void on_grant(struct universe *u, const struct event *e)
{
	struct sim_watcher *w = find_watcher(u, e->a);
	int64_t bytes;

	if (w == NULL)
		return;
	bytes = u->healed ? 1 << 24 : (int64_t)dice_between(&u->watchers.dice, 1, w->credit_most);
	if (w->credit < 0 && !once_in(u, 4))
		bytes -= w->credit;
	w->credit += bytes;
	w->credit_comes = false;
	w->silent_since = node_now(w->node);
	grant_later(u, w);
	replica_credit(w->node->replica, w->client, w->id, (uint32_t)bytes);
	node_touch(&u->nodes[e->node]);
}

static void spend_credit(struct universe *u, struct sim_watcher *w, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_events piece;
	struct watch_event e;
	size_t all, before_last = 0;

	kv_events_get(&reader, &piece);
	for (all = piece.events.size; kv_events_next(&piece, &e) && piece.events.size > 0;)
		before_last = all - piece.events.size;
	watch_law(u, w, w->credit > 0, "credit: a piece is sent without any");
	/* A piece is measured when its read begins, and progress marks may overtake it. */
	watch_law(u, w, (int64_t)before_last < w->credit + w->marks * PIECE_HEAD_BYTES,
	    "credit: a piece goes on beyond it");
	w->marks = all == 0 ? w->marks + 1 : 0;
	w->credit -= (int64_t)encoded.size;
}

bool watchers_use(uint32_t client)
{
	return client >= WATCH_CLIENT && client < WATCH_CLIENT + WATCH_CLIENTS;
}

size_t watchers_unsent(const struct node *n, uint32_t client)
{
	const struct watch_backlog *b = &n->universe->watchers.backlogs[n->number][client - WATCH_CLIENT];

	return instant_passed(b->until, n->universe->now) ? 0 : b->bytes;
}

/* ---- progress on request ---- */

static void on_mark_wanted(struct universe *u, const struct event *e)
{
	struct sim_watcher *w = find_watcher(u, e->a);

	if (w == NULL || w->mark_least != 0 || u->clients.stopped)
		return;
	w->mark_least = replica_view(w->node->replica).revision;
	replica_mark(w->node->replica, w->client, w->id);
	u->deeds.cases[CASE_WATCH_AWAITED] += w->mark_least != 0;
	node_touch(&u->nodes[e->node]);
}

/* That it is not ahead of an event is the law "bookmarkable". */
static void check_requested_mark(struct universe *u, struct sim_watcher *w, size_t events)
{
	watch_law(u, w, w->mark_least != 0 && events == 0, "requested: a mark was not asked for");
	watch_law(
	    u, w, w->at.revision >= w->mark_least, "requested: a mark is below the present of its request");
	w->mark_least = 0;
	u->deeds.cases[CASE_WATCH_REQUESTED]++;
}

/* ---- coming and going ---- */

static void connect_later(struct universe *u, struct sim_watcher *w)
{
	w->node = NULL;
	universe_add(u, up_to_ms(u, 500), &connect_kind, NOBODY, (uint64_t)(w - u->watchers.list), 0, NULL);
}

void watchers_on_loss(struct universe *u, const struct node *n)
{
	for (size_t i = 0; i < u->watchers.count; i++)
		if (u->watchers.list[i].node == n)
			connect_later(u, &u->watchers.list[i]);
}

static void request_watch(struct universe *u, struct sim_watcher *w, bool resumed)
{
	struct ipc_request q = { .id = w->id,
		.kind = REQUEST_WATCH,
		.level = (uint8_t)w->level,
		.time_ms = (uint32_t)span_to_ms(u->plan.request) };
	struct buf keys = { 0 }, operation = { 0 };

	for (size_t i = 0; i < w->range_count; i++)
		kv_keys_put(&keys, &w->ranges[i]);
	kv_watch_put(&operation, &(struct kv_watch){ .revision = w->at.revision,
				     .part = w->at.part,
				     .flags = w->flags | (resumed ? WATCH_RESUMED : 0),
				     .progress_ms = (uint32_t)span_to_ms(w->progress),
				     .keys = buf_bytes(&keys) });
	q.operation = buf_bytes(&operation);
	story_note(u, w->node->number,
	    "is asked for watch %" PRIu64 " from %" PRIu64 "+%" PRIu64 ", level %" PRIu64
	    ", resumed %" PRIu64,
	    (uint64_t[6]){ w->id, w->at.revision, w->at.part, w->level, resumed });
	u->deeds.cases[CASE_WATCH_RESUMED] += resumed;
	q.credential = users_admin_credential(u);
	w->compacted = w->node->replica->meta.compacted;
	w->node->in_request = true;
	replica_request(w->node->replica, w->client, &q, node_now(w->node));
	w->node->in_request = false;
	buf_free(&keys);
	buf_free(&operation);
}

static bool is_awake(const struct node *n)
{
	return instant_passed(n->paused_until, n->universe->now);
}

/* The node applies the last compaction while the first read waits, and that read wants the very revision of it. */
static void aim_at_compaction(const struct universe *u, struct sim_watcher *w, const struct node *n)
{
	const uint64_t compacted = model_last(&u->model)->compacted;

	if (u->clients.stopped || compacted <= MAX(n->replica->meta.compacted, 1))
		return;
	w->flags |= WATCH_AT_COMPACTION;
	w->level = LEVEL_LINEARIZABLE;
	w->at = (struct watch_position){ .revision = compacted - 1 };
}

static void on_connect(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[random_below(&u->watchers.dice, (uint64_t)u->plan.nodes)];
	struct sim_watcher *w = &u->watchers.list[e->a];

	if (!node_serves(n) || !is_awake(n) ||
	    n->level_most <
		MAX(FEATURE_LEVEL_REVISIONS, u->plan.tenants > 0 ? model_last(&u->model)->level : 0) ||
	    (u->clients.stopped && !laws_member(u, n))) {
		connect_later(u, w);
		return;
	}
	if (w->range_count == 0) {
		draw_watcher(u, w);
		aim_at_compaction(u, w, n);
	}
	w->node = n;
	w->id = ++u->watchers.ids;
	w->present = w->level == LEVEL_LINEARIZABLE ? u->history.told
		     : w->level == LEVEL_STALE      ? replica_view(n->replica).revision
						    : 1;
	w->begun = w->outside = w->moved = w->credit_comes = false;
	w->credit = w->marks = 0;
	w->mark_least = 0;
	w->served = u->now;
	w->unled_since = w->frozen_since = INSTANT_NEVER;
	request_watch(u, w, w->accepted && once_in(u, 2));
	grant_later(u, w);
	node_touch(n);
}

static void cancel_watcher(struct universe *u, struct sim_watcher *w)
{
	struct replica *r = w->node->replica;

	connect_later(u, w);
	replica_cancel(r, w->client, w->id);
}

static void lose_http_worker(struct universe *u, struct node *n, uint32_t client)
{
	for (size_t i = 0; i < u->watchers.count; i++)
		if (u->watchers.list[i].node == n && u->watchers.list[i].client == client)
			connect_later(u, &u->watchers.list[i]);
	replica_forget(n->replica, client);
}

static void disturb_watcher(struct universe *u, struct sim_watcher *w)
{
	struct node *n = w->node;
	struct watch_backlog *b = &u->watchers.backlogs[n->number][w->client - WATCH_CLIENT];

	if (once_in(u, 10)) {
		lose_http_worker(u, n, w->client);
	} else if (once_in(u, 10)) {
		replica_suspend_watches(n->replica);
		watchers_on_loss(u, n);
		sim_http_reconnect(n);
	} else if (once_in(u, 3)) {
		b->bytes = n->replica->o.result_bytes >> random_below(&u->watchers.dice, 4);
		b->until = instant_add(u->now, up_to_ms(u, 2000));
	} else {
		cancel_watcher(u, w);
		if (once_in(u, 2))
			w->range_count = 0;
	}
}

/* After the healing a watcher stays on a member, because a new stream would hide one that is stuck. */
static void on_whim(struct universe *u, const struct event *e)
{
	struct sim_watcher *w = &u->watchers.list[e->a];
	struct node *n = w->node;

	universe_add(u, up_to_ms(u, u->healed ? 1000 : 8000), &whim_kind, NOBODY, e->a, 0, NULL);
	if (n == NULL || !is_awake(n))
		return;
	if (!u->healed)
		disturb_watcher(u, w);
	else if (u->clients.stopped && !laws_member(u, n))
		cancel_watcher(u, w);
	else
		return;
	node_touch(n);
}

static const struct event_kind whim_kind = { "whim", on_whim }, connect_kind = { "watcher", on_connect },
			       grant_kind = { "grant", on_grant }, mark_kind = { "mark", on_mark_wanted };

/* ---- answers ---- */

static bool has_leader(const struct node *n)
{
	struct raft_view v;

	if (replica_raft(n->replica) == NULL)
		return true;
	v = raft_view(replica_raft(n->replica));
	return v.role == RAFT_LEADER || (v.leader != 0 && v.heard.ns != 0 &&
					    span_to_ms(instant_between(v.heard, node_now(n))) <
						2 * span_to_ms(n->universe->plan.election));
}

static void check_compacted(struct universe *u, const struct sim_watcher *w, uint64_t floor)
{
	if (replica_view(w->node->replica).quarantined) {
		u->deeds.cases[CASE_WATCH_QUARANTINED]++;
		return;
	}
	watch_law(u, w,
	    w->at.revision != 0 && w->at.revision < floor && floor <= model_last(&u->model)->revision,
	    "compacted: the position is not below a possible floor");
	results_check_floor(u, w->node,
	    &(struct op){ .begun = w->served, .level = w->begun ? LEVEL_STALE : w->level }, floor);
	if ((w->flags & WATCH_AT_COMPACTION) != 0 && w->at.revision + 1 == floor)
		results_check_refused_events(u, w->node, w->served, floor);
	u->deeds.cases[w->begun ? CASE_WATCH_OVERTAKEN : CASE_WATCH_COMPACTED]++;
}

static bool may_end_watch(const struct universe *u, const struct sim_watcher *w, enum err e)
{
	switch (e) {
	case ERR_NO_LEADER:
	case ERR_BUSY:
	case ERR_TIMEOUT:
		return !w->begun;
	case ERR_FOREIGN:
		return node_is_outside(w->node) || joins_is_barred(w->node);
	case ERR_QUARANTINED:
		return !w->begun && replica_view(w->node->replica).quarantined;
	case ERR_FULL:
		return !w->begun && u->drawn.faults[FAULT_FULL];
	case ERR_DISPUTED:
		return u->drawn.faults[FAULT_ROT];
	case ERR_VERSION:
		return u->drawn.faults[FAULT_UPGRADE];
	default:
		return false;
	}
}

static bool may_get_stuck(const struct universe *u)
{
	for (int f = 0; f < FAULTS; f++)
		if (u->drawn.faults[f] && f != FAULT_KILL && f != FAULT_PAUSE && f != FAULT_TRANSFER)
			return true;
	return false;
}

static void take_watch_end(struct universe *u, struct sim_watcher *w, const struct ipc_answer *a)
{
	story_tell(u, w->node->number, "ends watch %" PRIu64 ": %s", w->id, err_name((enum err)a->error));
	if (a->error == ERR_COMPACTED) {
		check_compacted(u, w, a->floor);
		w->range_count = 0;
	} else if (bytes_equal(a->text, bytes_text(GATE_OUTDATED))) {
		watch_law(
		    u, w, u->plan.access_grace.ns > 0, "no leader: a grace ends without access control");
	} else if (a->error == ERR_NO_LEADER && w->begun && replica_view(w->node->replica).lags) {
		u->deeds.cases[CASE_WATCH_LAGGING]++;
	} else if (a->error == ERR_NO_LEADER && lag_is_stuck(w->node->replica)) {
		watch_law(u, w, may_get_stuck(u), "stuck: disks and network work");
	} else if (a->error == ERR_NO_LEADER && w->begun) {
		watch_law(u, w, w->level != LEVEL_STALE, "no leader: a stale stream is ended");
		watch_law(u, w, !has_leader(w->node), "no leader: the node has one");
		u->deeds.cases[CASE_WATCH_NO_LEADER]++;
	} else {
		watch_law(u, w, may_end_watch(u, w, (enum err)a->error), "a stream ends without a reason");
	}
	connect_later(u, w);
}

static void count_piece(
    struct universe *u, const struct sim_watcher *w, struct watch_position from, size_t events)
{
	uint64_t *cases = u->deeds.cases;

	if (!w->begun) {
		cases[CASE_WATCH_NOW] += from.revision == 0;
		cases[CASE_WATCH_FUTURE] += from.revision > replica_view(w->node->replica).revision;
		cases[CASE_WATCH_INSIDE] += from.part > 0;
	} else if (events == 0) {
		cases[CASE_WATCH_MARK]++;
	} else {
		cases[(w->flags & WATCH_LOCKS) != 0 ? CASE_WATCH_LOCK : CASE_WATCH_EVENT] += events;
		cases[CASE_WATCH_SPLIT] += w->at.part > 0;
		cases[CASE_WATCH_BACKED_UP] += watchers_unsent(w->node, w->client) > 0;
		cases[CASE_WATCH_IMAGE] += w->event.revision < w->node->window.image_revision;
	}
}

void watchers_on_answer(struct universe *u, struct node *n, const struct ipc_answer *a)
{
	struct sim_watcher *w = find_watcher(u, a->id);
	struct watch_position from;
	size_t events;

	if (w == NULL || w->node != n)
		universe_fail(u, "n%d goes on with watch %" PRIu64 ", which is over", n->number + 1, a->id);
	if (a->error != ERR_OK) {
		take_watch_end(u, w, a);
		return;
	}
	from = w->at;
	if ((events = watch_laws_on_piece(u, w, a)) > 0)
		w->served = u->now;
	count_piece(u, w, from, events);
	if (a->requested)
		check_requested_mark(u, w, events);
	else if (once_in(u, 4))
		universe_add(u, up_to_ms(u, 100), &mark_kind, n->number, w->id, 0, NULL);
	if (w->begun)
		spend_credit(u, w, a->result);
	w->begun = w->accepted = true;
	w->silent_since = node_now(n);
	grant_later(u, w);
}

/* ---- time ---- */

/* A stale stream does without a leader, but not on a node that is known to lag. */
static bool is_stranded(const struct sim_watcher *w)
{
	return w->level == LEVEL_STALE ? replica_view(w->node->replica).lags : !has_leader(w->node);
}

static void check_frozen(struct universe *u, struct sim_watcher *w, struct instant now)
{
	const struct replica *r = w->node->replica;
	struct replica_view v = replica_view(r);
	struct span patience = { MAX(20 * u->plan.election.ns, u->plan.request.ns) };
	bool is_frozen = v.applied < v.commit && v.applied == w->applied && v.term == w->term && !v.leads &&
			 has_leader(w->node) && !image_receive_is_on(r) &&
			 slow_disk_extension(r, patience).ns == 0;

	w->applied = v.applied;
	w->term = v.term;
	w->frozen_since = is_frozen ? instant_least(w->frozen_since, now) : INSTANT_NEVER;
	/* The node counts time by heartbeats, of which some are lost. */
	watch_law(u, w, now.ns - 2 * patience.ns <= w->frozen_since.ns, "stuck: the stream goes on");
}

static void check_times(struct universe *u, struct sim_watcher *w)
{
	struct instant now = node_now(w->node);

	/* A backup's client can give a stopped machine a turn. */
	if (!is_awake(w->node)) {
		w->silent_since = w->unled_since = w->frozen_since = INSTANT_NEVER;
		return;
	}
	if (w->credit > PIECE_HEAD_BYTES && w->at.part == 0)
		watch_law(u, w, now.ns - w->silent_since.ns <= w->progress.ns + SWEEP.ns,
		    "progress: a stream is silent for too long");
	w->unled_since = is_stranded(w) ? instant_least(w->unled_since, now) : INSTANT_NEVER;
	watch_law(u, w, now.ns - 2 * u->plan.election.ns - SWEEP.ns <= w->unled_since.ns,
	    "no leader: the stream goes on");
	check_frozen(u, w, now);
}

void watchers_on_turn(struct universe *u, struct node *n)
{
	for (struct sim_watcher *w = u->watchers.list; w < u->watchers.list + u->watchers.count; w++) {
		if (w->node != n || !w->begun)
			continue;
		/* The node may have learned of it late in a turn. Then the next turn ends the stream. */
		watch_law(u, w, !w->outside || !node_is_outside(n), "outside: the stream goes on");
		w->outside = node_is_outside(n);
		check_times(u, w);
	}
}

bool watchers_are_current(struct universe *u)
{
	for (const struct sim_watcher *w = u->watchers.list; w < u->watchers.list + u->watchers.count; w++)
		if (w->node == NULL || !w->begun || w->mark_least != 0 ||
		    w->at.revision < model_last(&u->model)->revision)
			return false;
	return true;
}

uint64_t watchers_slowest(const struct universe *u)
{
	uint64_t slowest = model_last(&u->model)->revision;

	for (const struct sim_watcher *w = u->watchers.list; w < u->watchers.list + u->watchers.count; w++)
		if (w->at.revision != 0)
			slowest = MIN(slowest, w->at.revision);
	return slowest;
}

void watchers_start(struct universe *u)
{
	struct watchers *all = &u->watchers;

	all->dice.state = u->plan.seed ^ 0x7761746368;
	/* A sabotage is there to try other laws. */
	all->count = u->sabotage != SABOTAGE_NONE || once_in(u, 2) ? 0 : (size_t)u->plan.nodes + 2;
	for (size_t i = 0; i < all->count; i++) {
		connect_later(u, &all->list[i]);
		universe_add(u, up_to_ms(u, 8000), &whim_kind, NOBODY, i, 0, NULL);
	}
}
