#include "tests/sim/etcd_watchers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "tests/sim/etcd_laws.h"
#include "tests/sim/etcd_watch_laws.h"
#include "tests/sim/grpc_calls.h"
#include "tests/sim/http_workers.h"
#include "tests/sim/results.h"
#include "tests/sim/universe.h"

#define ETCD_WATCHERS 2
#define WATCHES_MOST 4

enum watch_phase { WATCH_IDLE, WATCH_ASKED, WATCH_OPEN, WATCH_CANCELING };

struct client_watch {
	struct etcd_wish wish;
	bool notifies;
	enum watch_phase phase;
	uint64_t turn; /* among the requests to create one */
	uint64_t known; /* the highest revision that anybody was told of at that time */
	struct instant asked;
	int64_t id;
};

struct etcd_watcher {
	struct sim_call *call;
	struct random dice;
	struct client_watch watches[WATCHES_MOST];
	size_t count;

	/* its stream */
	bool needs_leader;
	uint64_t asked, created; /* watches */
	uint64_t wanted; /* requests for progress that may still get an answer */
	uint64_t progress; /* the last answer, if no watch was created since */
};

static const struct event_kind etcd_whim_kind;

static bool one_in(struct etcd_watcher *s, uint64_t n)
{
	return random_below(&s->dice, n) == 0;
}

/* ---- requests ---- */

static void draw_etcd_wish(struct universe *u, struct etcd_watcher *s, struct client_watch *w)
{
	struct etcd_wish *wish = &w->wish;

	*wish = (struct etcd_wish){ .key = txns_key(&s->dice) };
	if (one_in(s, 2)) {
		wish->key = bytes_text(TXNS_PREFIX);
		wish->range_end = bytes_of("", 1);
	} else if (one_in(s, 3)) {
		wish->key = bytes_text("r/");
		wish->range_end = bytes_text("r0");
	}
	wish->no_puts = one_in(s, 6);
	wish->no_deletes = one_in(s, 6);
	wish->previous = one_in(s, 2);
	/* In the end it must not spend its time on one compacted position after the other. */
	wish->at = u->healed || one_in(s, 3) ? 0 : txns_revision(u, &s->dice);
	w->notifies = one_in(s, 2);
}

static void create_watch(struct universe *u, struct etcd_watcher *s, struct client_watch *w)
{
	Etcd__WatchCreateRequest create = ETCD__WATCH_CREATE_REQUEST__INIT;
	Etcd__WatchRequest q = ETCD__WATCH_REQUEST__INIT;
	int32_t filters[2];

	create.key = proto_data(w->wish.key);
	create.range_end = proto_data(w->wish.range_end);
	create.start_revision = w->wish.at == 0 ? 0 : (int64_t)w->wish.at + 1;
	create.prev_kv = w->wish.previous;
	create.progress_notify = w->notifies;
	create.filters = filters;
	if (w->wish.no_puts)
		filters[create.n_filters++] = ETCD__FILTER__NOPUT;
	if (w->wish.no_deletes)
		filters[create.n_filters++] = ETCD__FILTER__NODELETE;
	q.request_case = ETCD__WATCH_REQUEST__REQUEST_CREATE;
	q.create = &create;
	w->phase = WATCH_ASKED;
	w->turn = s->asked++;
	w->asked = u->now;
	w->known = s->needs_leader ? u->history.told : 1;
	sim_call_send(s->call, &q.base);
}

static void cancel_watch(struct etcd_watcher *s, struct client_watch *w)
{
	Etcd__WatchCancelRequest cancel = ETCD__WATCH_CANCEL_REQUEST__INIT;
	Etcd__WatchRequest q = ETCD__WATCH_REQUEST__INIT;

	if (w->phase != WATCH_OPEN)
		return;
	cancel.watch_id = w->id;
	q.request_case = ETCD__WATCH_REQUEST__REQUEST_CANCEL;
	q.cancel = &cancel;
	w->phase = WATCH_CANCELING;
	sim_call_send(s->call, &q.base);
}

static void ask_for_progress(struct etcd_watcher *s)
{
	Etcd__WatchRequest q = ETCD__WATCH_REQUEST__INIT;
	Etcd__Empty empty = ETCD__EMPTY__INIT;

	q.request_case = ETCD__WATCH_REQUEST__REQUEST_PROGRESS;
	q.progress = &empty;
	s->wanted++;
	sim_call_send(s->call, &q.base);
}

static void open_watch_stream(struct universe *u, struct etcd_watcher *s, struct node *n)
{
	s->needs_leader = one_in(s, 2);
	s->asked = s->created = s->wanted = s->progress = 0;
	story_note(
	    u, n->number, "gets the stream of etcd's watcher %" PRIu64, (uint64_t[6]){ s->call->owner });
	for (size_t i = 0; i < s->count; i++) {
		u->deeds.cases[CASE_ETCD_RESUMED] += s->watches[i].phase == WATCH_OPEN;
		s->watches[i].phase = WATCH_IDLE;
	}
	sim_call_begin(s->call, n, "/etcdserverpb.Watch/Watch", s->needs_leader, NULL);
}

static void disturb_stream(struct universe *u, struct etcd_watcher *s)
{
	struct node *n = s->call->node;

	if (one_in(s, 30)) {
		sim_call_cancel(s->call);
	} else if (one_in(s, 30) && node_up(n) && instant_passed(n->paused_until, u->now)) {
		sim_http_reconnect(n);
		node_touch(n);
	} else if (one_in(s, 8)) {
		cancel_watch(s, &s->watches[random_below(&s->dice, s->count)]);
	}
}

/* After the healing a stream stays on a member, because a new one would hide one that is stuck. */
static void on_etcd_whim(struct universe *u, const struct event *e)
{
	struct etcd_watcher *s = &u->etcd_watchers[e->a];
	struct node *n = s->call->node;

	universe_add(
	    u, dice_span_skewed(&s->dice, span_ms(10), span_ms(600)), &etcd_whim_kind, NOBODY, e->a, 0, NULL);
	if (n == NULL && (n = grpc_calls_choose(s->call)) != NULL)
		open_watch_stream(u, s, n);
	if (n == NULL)
		return;
	for (struct client_watch *w = s->watches; w < s->watches + s->count; w++) {
		if (w->phase == WATCH_IDLE)
			create_watch(u, s, w);
		/* A start in the future would keep the progress away for good. */
		else if (u->healed && w->wish.at > model_last(&u->model)->revision)
			cancel_watch(s, w);
	}
	if (one_in(s, 2))
		ask_for_progress(s);
	if (!u->healed)
		disturb_stream(u, s);
	else if (!laws_member(u, n))
		sim_call_cancel(s->call);
}

static const struct event_kind etcd_whim_kind = { "etcd watcher", on_etcd_whim };

/* ---- responses ---- */

static bool is_open(const struct client_watch *w)
{
	return w->phase == WATCH_OPEN || w->phase == WATCH_CANCELING;
}

static void take_creation(struct universe *u, struct etcd_watcher *s, const Etcd__WatchResponse *r)
{
	struct client_watch *w = s->watches;

	while (w < s->watches + s->count && (w->phase != WATCH_ASKED || w->turn != s->created))
		w++;
	etcd_law(u, w < s->watches + s->count, "a watch is created that nobody has asked for");
	s->created++;
	s->progress = 0;
	w->phase = r->canceled ? WATCH_IDLE : WATCH_OPEN;
	w->id = r->watch_id;
	if (r->canceled) {
		etcd_law(u, strstr(r->cancel_reason, "too many requests") != NULL, r->cancel_reason);
	} else if (w->wish.at == 0) {
		w->wish.at = (uint64_t)r->header->revision;
		etcd_law(u, w->wish.at >= w->known && w->wish.at <= model_last(&u->model)->revision,
		    "from now: a watch begins before a revision that was known, or in the future");
	}
}

/* A client may resume at the revision that it is told, so that must skip no event that the node has. */
static void check_compact_revision(
    struct universe *u, const struct node *n, const struct client_watch *w, uint64_t told)
{
	const uint64_t next = w->wish.at + 1;
	/* The replica may have died, or have been repaired, while its HTTP worker still had the answer. */
	const bool was_unfit =
	    !node_up(n) || replica_view(n->replica).quarantined || instant_passed(w->asked, n->relayed);

	etcd_law(u, told > next || (told == next && was_unfit),
	    "compacted: the watch could not have started earlier than it is told");
	etcd_law(u, told <= MAX(next, model_last(&u->model)->revision + 1),
	    "compacted: the watch is told to skip a revision that does not exist yet");
	if (told == next + 1)
		results_check_refused_events(u, n, w->asked, next);
}

static void take_cancellation(
    struct universe *u, struct etcd_watcher *s, struct client_watch *w, const Etcd__WatchResponse *r)
{
	if (r->compact_revision != 0) {
		check_compact_revision(u, s->call->node, w, (uint64_t)r->compact_revision);
		u->deeds.cases[CASE_ETCD_COMPACTED]++;
	} else {
		etcd_law(u, w->phase == WATCH_CANCELING && r->cancel_reason[0] == '\0',
		    "a watch is canceled for good");
	}
	w->phase = WATCH_IDLE;
	if (r->compact_revision != 0 || u->healed || one_in(s, 2))
		draw_etcd_wish(u, s, w);
}

static void take_stream_progress(struct universe *u, struct etcd_watcher *s, uint64_t revision)
{
	size_t open = 0;

	etcd_law(u, s->wanted-- > 0, "requested: a progress was not asked for");
	for (struct client_watch *w = s->watches; w < s->watches + s->count; w++) {
		if (is_open(w))
			etcd_watch_laws_on_progress(u, &w->wish, revision);
		open += is_open(w);
	}
	s->progress = revision;
	u->deeds.cases[open > 1 ? CASE_ETCD_PROGRESS_SHARED : CASE_ETCD_PROGRESS]++;
}

static void take_watch_response(struct universe *u, struct etcd_watcher *s, const Etcd__WatchResponse *r)
{
	struct client_watch *w = s->watches;

	while (w < s->watches + s->count && (!is_open(w) || w->id != r->watch_id))
		w++;
	etcd_law(u, w < s->watches + s->count, "a response is for a watch that is not open");
	if (r->canceled) {
		take_cancellation(u, s, w, r);
	} else if (r->n_events > 0) {
		etcd_watch_laws_on_events(u, &w->wish, r);
	} else {
		etcd_law(u, w->notifies, "a watch gets a periodic progress that it has not asked for");
		etcd_watch_laws_on_progress(u, &w->wish, (uint64_t)r->header->revision);
		u->deeds.cases[CASE_ETCD_NOTIFIED]++;
	}
}

static void on_watch_response(struct universe *u, struct sim_call *call, struct bytes message)
{
	struct etcd_watcher *s = &u->etcd_watchers[call->owner];
	struct proto_memory memory = { 0 };
	const Etcd__WatchResponse *r =
	    etcd_laws_unpack(u, &memory, &etcd__watch_response__descriptor, message);

	story_note(u, call->node->number,
	    "tells etcd's watcher %" PRIu64 " about watch %" PRId64 " at %" PRIu64 ": %" PRIu64
	    " events, created %" PRIu64 ", canceled %" PRIu64,
	    (uint64_t[6]){ call->owner, (uint64_t)r->watch_id, (uint64_t)r->header->revision, r->n_events,
		(uint64_t)r->created, (uint64_t)r->canceled });
	if (r->created)
		take_creation(u, s, r);
	else if (r->watch_id == -1)
		take_stream_progress(u, s, (uint64_t)r->header->revision);
	else
		take_watch_response(u, s, r);
	proto_memory_free(&memory);
}

/* etcd's client resumes only after Unavailable, and gives up on "no leader". */
static void on_watch_stream_end(
    struct universe *u, struct sim_call *call, enum grpc_code code, const char *why)
{
	bool leaderless = strcmp(why, "etcdserver: no leader") == 0;

	etcd_law(u, code == GRPC_UNAVAILABLE && (!leaderless || u->etcd_watchers[call->owner].needs_leader),
	    "a stream of watches ends in a way from which its client does not resume");
	u->deeds.cases[CASE_ETCD_NO_LEADER] += leaderless;
}

/* ---- beginning and end ---- */

void etcd_watchers_start(struct universe *u)
{
	static const struct sim_call_handlers handlers = { on_watch_response, on_watch_stream_end };

	u->etcd_watchers = xcalloc(ETCD_WATCHERS, sizeof(*u->etcd_watchers));
	for (size_t i = 0; i < ETCD_WATCHERS; i++) {
		struct etcd_watcher *s = &u->etcd_watchers[i];

		s->call = grpc_calls_new(u, &handlers, i);
		s->dice = dice_fork(&s->call->dice);
		s->count = (size_t)dice_between(&s->dice, 1 + i, WATCHES_MOST);
		for (size_t k = 0; k < s->count; k++)
			draw_etcd_wish(u, s, &s->watches[k]);
		universe_add(u, span_ms(100), &etcd_whim_kind, NOBODY, i, 0, NULL);
	}
}

bool etcd_watchers_are_current(struct universe *u)
{
	if (u->etcd_watchers == NULL || users_await_admin(u))
		return true;
	for (size_t i = 0; i < ETCD_WATCHERS; i++) {
		const struct etcd_watcher *s = &u->etcd_watchers[i];

		if (s->call->node == NULL || s->progress < model_last(&u->model)->revision)
			return false;
		for (size_t k = 0; k < s->count; k++)
			if (s->watches[k].phase != WATCH_OPEN)
				return false;
	}
	return true;
}

uint64_t etcd_watchers_slowest(const struct universe *u)
{
	uint64_t slowest = model_last(&u->model)->revision;

	for (size_t i = 0; u->etcd_watchers != NULL && i < ETCD_WATCHERS; i++) {
		const struct etcd_watcher *s = &u->etcd_watchers[i];

		for (const struct client_watch *w = s->watches; w < s->watches + s->count; w++)
			if (w->phase == WATCH_OPEN && w->wish.at != 0 && w->wish.at < slowest)
				slowest = w->wish.at;
	}
	return slowest;
}

void etcd_watchers_fini(struct universe *u)
{
	free(u->etcd_watchers);
}
