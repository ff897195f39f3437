#include "worker/replica/requests/reads.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/kv/history/window.h"
#include "worker/replica/state/leader_clock.h"
#include "worker/replica/base/work.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/fetches.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/past.h"
#include "worker/replica/requests/proposal.h"
#include "worker/replica/requests/read_accounts.h"

/* The bound on results that the state lane has produced and the loop has not taken yet. Small ones may double it. */
#define LANE_BYTES_MAX ((size_t)4 * 1024 * 1024)
/* The most reads in a job of a slow kind. Those that the lane can't do come back. */
#define JOB_READS_MAX 64
/* A job begins no further read after big or dropped ones have taken this time, because writes wait behind it. */
#define JOB_MS 2
/* The most big reads that other nodes are asked for at a time. */
#define ASKS_MAX 16
/* Big reads are tried out of turn when the first has waited this long. */
#define TRIAL_MS 100

enum read_job { JOB_PROMPT, JOB_GETS, JOB_GETS_AGAIN, JOB_BIG, JOB_TRIAL, JOB_KINDS };

/* The result of one read: a slice of read_work.results. */
struct outcome {
	uint64_t number; /* the request's */
	struct kv_caller caller;
	struct blob *txn;
	enum read_queue queue; /* the one that it came from */
	size_t bytes_max; /* a larger result is dropped */
	size_t small_bytes; /* the same while the lane has no room for more */
	bool dropped;
	bool patient; /* it waits on the lane for values that are not cached */
	bool cold; /* it has gone to read_work.fetches instead */
	bool unreadable; /* a sound file of the past could not be opened */
	bool undone; /* not read, because there was no time, or no space for its result */
	size_t from, size;
};

struct read_work {
	struct work work;
	enum read_job job;
	struct leader_clock clock;
	struct outcome *outcomes;
	size_t count, cap;
	struct buf results;
	struct fetches *fetches;
	uint64_t misses; /* values that were not cached */
};

struct reads {
	struct read_accounts accounts;
	bool out[JOB_KINDS]; /* one is on the lane; for the kinds that have one at a time */
	size_t asks; /* big reads that may ask another node in this turn and have not done so yet */
	struct instant told; /* when another node answered last */
	atomic_size_t
	    lane_bytes; /* the size of results that the lane has produced and the loop has not taken */
};

void reads_init(struct replica *r)
{
	r->reads = xcalloc(1, sizeof(*r->reads));
	TAILQ_INIT(&r->reads->accounts);
	atomic_init(&r->reads->lane_bytes, 0);
}

void reads_fini(struct replica *r)
{
	read_accounts_clear(&r->reads->accounts);
	fetches_fini(r);
	free(r->reads);
}

void reads_forget(struct replica *r, uint32_t client)
{
	read_accounts_forget(&r->reads->accounts, client);
}

void reads_classify(struct pending *p)
{
	struct reader whole = reader_of(blob_bytes(p->data)), steps;
	struct kv_step first, last;
	struct kv_txn t;
	bool plain, single;

	kv_txn_get(&whole, &t);
	steps = reader_of(t.steps);
	plain = kv_step_get(&steps, &first) && t.guards.size == 0 && t.otherwise.size == 0;
	single = steps.left == 0;
	if (plain && single && (first.kind == STEP_GET || first.kind == STEP_LOOKUP) && first.revision == 0)
		return;
	if (plain && (first.kind == STEP_RENEW || first.kind == STEP_GET_LOCK))
		p->prompt =
		    single || (kv_step_get(&steps, &last) && last.kind == STEP_RENEW && steps.left == 0);
	p->big = !p->prompt;
	p->timed = kv_txn_is_timed(blob_bytes(p->data));
	if (p->timed)
		p->level = LEVEL_LINEARIZABLE;
}

/* --- queues --- */

static struct read_account *account_of(struct replica *r, const struct pending *p)
{
	return read_account_of(r, &r->reads->accounts, p);
}

static void enqueue(struct replica *r, struct pending *p, enum read_queue queue, bool first)
{
	struct pending_list *q = &account_of(r, p)->queues[queue];

	pending_move(r->pendings, p, STAGE_QUEUED);
	p->queued_in = q;
	if (first)
		TAILQ_INSERT_HEAD(q, p, in_queue);
	else
		TAILQ_INSERT_TAIL(q, p, in_queue);
}

/* Its result was dropped for its size. It is read again when there is room for any result. */
static void defer_large(struct replica *r, struct pending *p, enum read_queue queue)
{
	const struct pending *first = TAILQ_FIRST(&account_of(r, p)->queues[queue]);

	enqueue(r, p, queue, first != NULL && p->begun.ns < first->begun.ns);
	p->big = true;
}

static struct pending *oldest_of(const struct read_account *a, enum read_queue big, enum read_queue large)
{
	struct pending *b = TAILQ_FIRST(&a->queues[big]), *l = TAILQ_FIRST(&a->queues[large]);

	return l == NULL || (b != NULL && b->begun.ns < l->begun.ns) ? b : l;
}

/* The newest goes first, because a crowd that came earlier may take seconds to try. */
static struct pending *trial_of(
    const struct replica *r, const struct read_account *a, enum read_queue big, enum read_queue large)
{
	const struct pending *oldest = oldest_of(a, big, large);

	if (oldest == NULL || !a->takes_small ||
	    !(read_account_is_full(a) ||
		instant_passed(instant_add(oldest->begun, span_ms(TRIAL_MS)), r->now)))
		return NULL;
	return TAILQ_LAST(&a->queues[big], pending_list);
}

/* Returns the read of this account that may go now, or NULL. */
typedef struct pending *read_choice(const struct replica *r, const struct read_account *a);

/* Takes the accounts in turns, so that a busy one can't delay the others. Returns NULL if none may read now. */
static struct pending *next_of(struct replica *r, read_choice *choose)
{
	struct read_account *a;

	TAILQ_FOREACH (a, &r->reads->accounts, entry) {
		struct pending *p = choose(r, a);

		if (p == NULL)
			continue;
		/* The account goes to the end of the round. */
		TAILQ_REMOVE(&r->reads->accounts, a, entry);
		TAILQ_INSERT_TAIL(&r->reads->accounts, a, entry);
		return p;
	}
	return NULL;
}

void reads_refuse_waiting(struct replica *r, struct pending *p)
{
	const struct read_account *a = account_of(r, p);
	bool takes = p->big ? a->takes_big : a->takes_small;
	char text[256];

	if (takes)
		snprintf(text, sizeof(text),
		    "this read waited too long behind other large reads; together they may use %llu bytes "
		    "([limits] result_bytes); repeat it later",
		    (unsigned long long)r->o.result_bytes);
	else
		snprintf(text, sizeof(text),
		    "clients have not yet received earlier results of %zu bytes, and the limit for all is "
		    "%llu ([limits] result_bytes); repeat it later",
		    a->unsent, (unsigned long long)r->o.result_bytes);
	answer_error(r, p, ERR_BUSY, APPLIED_NO, text);
}

/* --- reads that other nodes answer --- */

static bool may_ask_more(const struct replica *r)
{
	return r->pendings->big_asked + r->reads->asks < ASKS_MAX;
}

static struct pending *choose_ask(const struct replica *r, const struct read_account *a)
{
	if (a->takes_small && !TAILQ_EMPTY(&a->queues[QUEUE_ASK_GET]))
		return TAILQ_FIRST(&a->queues[QUEUE_ASK_GET]);
	if (!may_ask_more(r))
		return NULL;
	if (a->takes_big)
		return oldest_of(a, QUEUE_ASK_BIG, QUEUE_ASK_LARGE);
	return read_account_is_full(a) ? trial_of(r, a, QUEUE_ASK_BIG, QUEUE_ASK_LARGE) : NULL;
}

void reads_begin_turn(struct replica *r)
{
	struct pending *p;

	read_accounts_judge(r, &r->reads->accounts);
	r->reads->asks = 0;
	while ((p = next_of(r, choose_ask)) != NULL) {
		r->reads->asks += p->big;
		/* They are routed again, because the leader may have changed while they waited. */
		pending_move(r->pendings, p, STAGE_NEW);
		p->may_ask = true;
	}
}

static bool may_ask_at_once(const struct replica *r, const struct read_account *a, const struct pending *p)
{
	if (!p->big)
		return a->takes_small && TAILQ_EMPTY(&a->queues[QUEUE_ASK_GET]);
	if (!may_ask_more(r))
		return false;
	/* Reads that queue already go first, else a steady stream of new ones would starve them. */
	if (a->takes_big)
		return oldest_of(a, QUEUE_ASK_BIG, QUEUE_ASK_LARGE) == NULL;
	return a->takes_small && read_account_is_full(a);
}

bool reads_may_ask(struct replica *r, struct pending *p)
{
	if (p->prompt || p->may_ask || may_ask_at_once(r, account_of(r, p), p)) {
		/* From now on it is counted by big_asked instead. */
		r->reads->asks -= p->may_ask && p->big;
		return true;
	}
	enqueue(r, p, p->big ? QUEUE_ASK_BIG : QUEUE_ASK_GET, false);
	return false;
}

bool reads_take_told(struct replica *r, struct pending *p, size_t bytes)
{
	struct read_account *a;

	if (p->prompt || bytes <= READ_SMALL_BYTES)
		return true;
	a = account_of(r, p);
	read_account_judge(r, a);
	/* Only a few big reads are asked at a time, but any number of gets. */
	if (!read_account_is_overdrawn(a) && (p->big || a->takes_big || bytes <= a->small_bytes))
		return true;
	pending_renumber(r->pendings, p);
	defer_large(r, p, QUEUE_ASK_LARGE);
	return false;
}

/* --- reads that this node's own state answers --- */

static void gather_ready(struct replica *r)
{
	struct pending *p, *next;

	for (p = pending_first(r->pendings, STAGE_APPLIED); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		/* Submitted is enough, it need not be applied: the lane works in order, so the read runs after those
		 * entries. But which revision they make is known only when they are applied. */
		if (p->index > r->submitted || p->min_revision > r->meta.revision)
			continue;
		enqueue(r, p, p->prompt ? QUEUE_PROMPT : p->big ? QUEUE_BIG : QUEUE_GET, false);
	}
}

/* ---- on the state lane ---- */

static bool has_lane_room(const struct replica *r, bool for_small)
{
	size_t most = (r->o.lane_bytes != 0 ? r->o.lane_bytes : LANE_BYTES_MAX) * (for_small ? 2 : 1);

	return atomic_load(&r->reads->lane_bytes) < most;
}

/* The room is checked before the read, not after: a result larger than the bound is kept when nothing else waits. */
static enum err read_outcome(struct replica *r, struct read_work *w, struct outcome *o)
{
	size_t most = has_lane_room(r, false) ? o->bytes_max : o->small_bytes;
	uint64_t failed_reads = window_failed_reads(kv_window(r->kv));
	enum err e;

	o->from = w->results.size;
	/* Also for a patient read, so that the device reads all that it lacks at once. */
	e = kv_read_cached(r->kv, o->caller, blob_bytes(o->txn), &w->results);
	if (e == ERR_BUSY && o->patient)
		e = kv_read(r->kv, o->caller, blob_bytes(o->txn), &w->results);
	if ((o->cold = e == ERR_BUSY)) {
		fetches_add(&w->fetches, o->number, kv_plan_fetch(r->kv));
		return ERR_OK;
	}
	if ((o->unreadable = window_failed_reads(kv_window(r->kv)) != failed_reads))
		w->results.size = o->from;
	if ((o->dropped = w->results.size - o->from > most))
		w->results.size = o->from;
	o->size = w->results.size - o->from;
	atomic_fetch_add(&r->reads->lane_bytes, o->size);
	return e;
}

static enum err run_reads(struct replica *r, struct work *work)
{
	struct read_work *w = (struct read_work *)work;
	bool big = w->job == JOB_BIG || w->job == JOB_TRIAL, late = false;
	struct instant until = big ? instant_add(lane_now(r), span_ms(JOB_MS)) : INSTANT_NEVER;
	uint64_t floor = kv_floor(r->kv);
	enum err e = ERR_OK;

	leader_clock_set(r, &w->clock);
	for (size_t i = 0; e == ERR_OK && i < w->count; i++) {
		struct outcome *o = &w->outcomes[i];

		if ((o->undone = late || !(w->job == JOB_PROMPT || has_lane_room(r, w->job != JOB_BIG))))
			continue;
		e = read_outcome(r, w, o);
		/* Most jobs of gets need no clock. */
		if (o->dropped)
			until = instant_least(until, instant_add(lane_now(r), span_ms(JOB_MS)));
		late = (big || o->dropped) && instant_passed(until, lane_now(r));
	}
	w->misses = kv_take_misses(r->kv);
	if (e == ERR_OK && kv_floor(r->kv) != floor)
		log_warnx("only past revisions used the damaged file, so this node drops them and goes on; "
			  "check its disk floor=%" PRIu64,
		    kv_floor(r->kv));
	return e;
}

/* ---- on the loop ---- */

/* May this node still answer from its state? If not, the read is routed again. */
static bool may_answer(struct replica *r, struct pending *p)
{
	/* The state was quarantined while the lane read it, or has become too old. */
	if (r->quarantined != NULL || (p->level == LEVEL_STALE && !gate_is_current(r))) {
		attempt_again(r, p);
		return false;
	}
	/* The read round and the timers must have been those of one leader. */
	if (p->timed && leader_clock_read(r).term != p->term) {
		attempt_again(r, p);
		return false;
	}
	if (p->level != LEVEL_LEADER || r->raft == NULL)
		return true;
	/* Leadership must hold now, after the read. And in a later term of its own this node does not know what
	 * another leader wrote in between, so the read's index may be too old. */
	if (raft_confirmed(r->raft, r->now) && raft_view(r->raft).term == p->term)
		return true;
	pending_move(r->pendings, p, STAGE_ROUTE);
	return false;
}

static struct pending *find_reading(const struct replica *r, const struct outcome *o)
{
	struct pending *p = pending_find(r->pendings, o->number);

	return p != NULL && p->stage == STAGE_READING ? p : NULL;
}

/* The lane has not done this read. It keeps its turn: trials are taken from the tail of a queue, others from its head. */
static void put_back(struct replica *r, const struct read_work *w, const struct outcome *o, struct pending *p)
{
	enqueue(r, p, o->queue == QUEUE_GET ? QUEUE_GET_AGAIN : o->queue, w->job != JOB_TRIAL);
}

static void answer_read(struct replica *r, struct pending *p, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_result result;

	if (gate_takes_result(r, p, encoded))
		return;
	kv_result_get(&reader, &result);
	if (p->prompt && p->timed && result.error == ERR_OK)
		metric_add(r->metrics->lease_renewals_total, 1);
	if (result.error == ERR_VERSION)
		refuse_for_level(r, p);
	else if (result.error == ERR_ENDING) /* the end may still be lost with this leader */
		pending_move(r->pendings, p, STAGE_ROUTE);
	else if (result.error == ERR_NEEDS_ENTRY)
		attempt_as_write(r, p);
	else if (!past_tries_again(r, p, &result))
		answer_result(r, p, encoded, result.revision);
}

static void take_reads(struct replica *r, struct work *work)
{
	struct read_work *w = (struct read_work *)work;
	struct pending *p;

	for (size_t i = 0; i < w->count; i++) {
		const struct outcome *o = &w->outcomes[i];

		if (o->undone || o->cold || (p = find_reading(r, o)) == NULL)
			continue;
		if (o->unreadable)
			answer_error(r, p, ERR_BUSY, APPLIED_NO, PAST_UNREADABLE);
		else if (o->dropped)
			defer_large(r, p, QUEUE_LARGE);
		else if (may_answer(r, p))
			answer_read(r, p, bytes_of(w->results.data + o->from, o->size));
	}
	/* From the last to the first, so that they keep their order. */
	for (size_t i = w->count; i-- > 0;)
		if (w->outcomes[i].undone && (p = find_reading(r, &w->outcomes[i])) != NULL)
			put_back(r, w, &w->outcomes[i], p);
	metric_add(r->metrics->value_misses_total, w->misses);
	fetches_submit(r, w->fetches);
	w->fetches = NULL;
	/* From now on the lane may produce more results. */
	atomic_fetch_sub(&r->reads->lane_bytes, w->results.size);
	r->reads->out[w->job] = false;
}

static void free_reads(struct replica *r, struct work *work)
{
	struct read_work *w = (struct read_work *)work;

	(void)r;
	for (size_t i = 0; i < w->count; i++)
		blob_unref(w->outcomes[i].txn);
	free(w->outcomes);
	buf_free(&w->results);
	fetches_free(w->fetches);
	free(w);
}

static const struct work_kind read_kind = { run_reads, take_reads, free_reads, PART_STATE, "the state" };

/* A get with a large result must not overtake those that wait for room. */
static size_t result_bytes_max(enum read_job job, const struct read_account *a)
{
	if (job == JOB_PROMPT || job == JOB_BIG)
		return SIZE_MAX;
	if (job == JOB_TRIAL || !a->takes_big || !TAILQ_EMPTY(&a->queues[QUEUE_LARGE]))
		return a->small_bytes;
	return SIZE_MAX;
}

/* The lane works in order, so a read sees all entries that were submitted before it. */
static void add_read_work(struct replica *r, struct read_work *w, struct pending *p)
{
	const struct read_account *a = account_of(r, p);

	if (w->count == w->cap) {
		w->cap = w->cap == 0 ? 16 : w->cap * 2;
		w->outcomes = xreallocarray(w->outcomes, w->cap, sizeof(*w->outcomes));
	}
	w->outcomes[w->count++] = (struct outcome){ .number = p->number,
		.caller = p->caller,
		.txn = blob_ref(p->data),
		.queue = (enum read_queue)(p->queued_in - a->queues),
		/* One fetch at most, or a cache that is too small would starve the read. */
		.patient = p->fetched,
		.bytes_max = result_bytes_max(w->job, a),
		.small_bytes = w->job == JOB_PROMPT ? SIZE_MAX : a->small_bytes };
	pending_move(r->pendings, p, STAGE_READING);
}

static void submit_reads(struct replica *r, enum read_job job, read_choice *choose, size_t most)
{
	struct read_work *w = NULL;
	struct pending *p;

	for (size_t i = 0; i < most && (p = next_of(r, choose)) != NULL; i++) {
		if (w == NULL) {
			w = xcalloc(1, sizeof(*w));
			w->job = job;
		}
		add_read_work(r, w, p);
	}
	if (w == NULL)
		return;
	w->clock = leader_clock_read(r);
	r->reads->out[job] = true;
	work_submit(r->state_lane, &read_kind, &w->work);
}

static struct pending *choose_prompt(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return TAILQ_FIRST(&a->queues[QUEUE_PROMPT]);
}

static struct pending *choose_get(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return a->takes_small ? TAILQ_FIRST(&a->queues[QUEUE_GET]) : NULL;
}

static struct pending *choose_get_again(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return a->takes_small ? TAILQ_FIRST(&a->queues[QUEUE_GET_AGAIN]) : NULL;
}

static struct pending *choose_big(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return a->takes_big ? oldest_of(a, QUEUE_BIG, QUEUE_LARGE) : NULL;
}

static struct pending *choose_trial(const struct replica *r, const struct read_account *a)
{
	return trial_of(r, a, QUEUE_BIG, QUEUE_LARGE);
}

static void submit_one_job(struct replica *r, enum read_job job, read_choice *choose)
{
	if (!r->reads->out[job])
		submit_reads(r, job, choose, JOB_READS_MAX);
}

void reads_turn(struct replica *r)
{
	/* New gets go first, and only one job of each slow kind is on the lane at a time. So a get waits for three short jobs
	 * at most. */
	gather_ready(r);
	submit_reads(r, JOB_PROMPT, choose_prompt, SIZE_MAX);
	submit_reads(r, JOB_GETS, choose_get, SIZE_MAX);
	submit_one_job(r, JOB_GETS_AGAIN, choose_get_again);
	submit_one_job(r, JOB_BIG, choose_big);
	submit_one_job(r, JOB_TRIAL, choose_trial);
}

void reads_note_told(struct replica *r)
{
	r->reads->told = r->now;
}

struct instant reads_told_at(const struct replica *r)
{
	return r->reads->told;
}
