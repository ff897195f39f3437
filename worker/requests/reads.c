#include "worker/requests/reads.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "worker/base/leader_clock.h"
#include "worker/base/work.h"
#include "worker/requests/answer.h"
#include "worker/requests/attempt.h"
#include "worker/requests/gate.h"
#include "worker/requests/past.h"
#include "worker/requests/proposal.h"

/* The bound on results that the state lane has produced and the loop has not taken yet. */
#define LANE_BYTES_MAX ((size_t)4 * 1024 * 1024)
/* The most big reads in one job. Those that the lane can't do come back. */
#define JOB_READS_MAX 64
/* A job of big reads begins no further one after this time, because writes wait behind it. */
#define JOB_MS 2
/* The most big reads that other nodes are asked for at a time. */
#define ASKS_MAX 16
/* This fraction of the budget may wait in this process. The rest may wait in the HTTP workers. */
#define HERE_PART 4
/* Small reads may exceed an account's limit by this fraction. */
#define SMALL_PART 4

enum read_queue { QUEUE_PROMPT, QUEUE_SMALL, QUEUE_BIG, QUEUE_ASK, QUEUE_COUNT };

struct read_account {
	TAILQ_ENTRY(read_account) entry;
	uint32_t client; /* an HTTP worker's number */
	uint64_t remote; /* the node that asked instead; 0: an HTTP worker */
	struct pending_list queues[QUEUE_COUNT];
	size_t unsent; /* updated at the beginning of a turn */
	bool takes_small, takes_big; /* updated at the beginning of a turn */
};

/* The result of one read: a slice of read_work.results. */
struct outcome {
	uint64_t number; /* the request's */
	struct kv_caller caller;
	struct blob *txn;
	bool undone; /* not read, because there was no time, or no space for its result */
	size_t from, size;
};

struct read_work {
	struct work work;
	bool big, prompt;
	struct leader_clock clock;
	struct outcome *outcomes;
	size_t count, cap;
	struct buf results;
};

struct reads {
	TAILQ_HEAD(, read_account) accounts; /* in round-robin order: the first is next */
	bool big_out; /* a job of big reads is on the lane */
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

static void free_account(struct replica *r, struct read_account *a)
{
	TAILQ_REMOVE(&r->reads->accounts, a, entry);
	free(a);
}

void reads_fini(struct replica *r)
{
	struct read_account *a;

	while ((a = TAILQ_FIRST(&r->reads->accounts)) != NULL)
		free_account(r, a);
	free(r->reads);
}

static struct read_account *find_account(struct replica *r, uint32_t client, uint64_t remote)
{
	struct read_account *a;

	TAILQ_FOREACH (a, &r->reads->accounts, entry)
		if (a->remote == remote && (remote != 0 || a->client == client))
			return a;
	return NULL;
}

static struct read_account *account_of(struct replica *r, const struct pending *p)
{
	struct read_account *a = find_account(r, p->client, p->remote);

	if (a != NULL)
		return a;
	a = xcalloc(1, sizeof(*a));
	a->client = p->client;
	a->remote = p->remote;
	a->takes_small = a->takes_big = true;
	for (int i = 0; i < QUEUE_COUNT; i++)
		TAILQ_INIT(&a->queues[i]);
	TAILQ_INSERT_TAIL(&r->reads->accounts, a, entry);
	return a;
}

void reads_forget(struct replica *r, uint32_t client)
{
	struct read_account *a = find_account(r, client, 0);

	if (a != NULL)
		free_account(r, a);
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
	if (plain && single && first.kind == STEP_GET && first.revision == 0)
		return;
	if (plain && (first.kind == STEP_RENEW || first.kind == STEP_GET_LOCK))
		p->prompt =
		    single || (kv_step_get(&steps, &last) && last.kind == STEP_RENEW && steps.left == 0);
	p->big = !p->prompt;
	p->timed = kv_txn_is_timed(blob_bytes(p->data));
	if (p->timed)
		p->level = LEVEL_LINEARIZABLE;
}

/* --- accounts --- */

static bool is_waited_in(const struct read_account *a)
{
	for (int i = 0; i < QUEUE_COUNT; i++)
		if (!TAILQ_EMPTY(&a->queues[i]))
			return true;
	return false;
}

/* For an HTTP worker, `all` includes what that worker still holds for its clients; `here` counts this process only. */
static struct unsent unsent_of(const struct replica *r, const struct read_account *a)
{
	struct unsent u = { 0 };

	if (a->remote != 0)
		u.here = u.all = transport_unsent(r->env.transport, a->remote);
	else if (r->env.unsent != NULL && a->client != CLIENT_SELF)
		r->env.unsent(r->env.arg, a->client, &u);
	return u;
}

static void judge_account(struct read_account *a, struct unsent u, size_t all, size_t here)
{
	a->takes_big = u.all < all && u.here < here;
	a->takes_small = u.all < all + all / SMALL_PART && u.here < here + here / SMALL_PART;
}

static void look_at_accounts(struct replica *r)
{
	struct read_account *a, *next;
	size_t count = 0;

	for (a = TAILQ_FIRST(&r->reads->accounts); a != NULL; a = next) {
		bool waits = is_waited_in(a);

		next = TAILQ_NEXT(a, entry);
		a->unsent = unsent_of(r, a).all;
		count += waits || a->unsent > 0;
		/* Accounts of HTTP workers stay until reads_forget(). */
		if (a->remote != 0 && !waits && a->unsent == 0)
			free_account(r, a);
	}
	if (count == 0)
		count = 1;
	/* The budget is divided among the accounts in use, so fewer of them get larger shares. */
	TAILQ_FOREACH (a, &r->reads->accounts, entry)
		judge_account(
		    a, unsent_of(r, a), r->o.result_bytes / count, r->o.result_bytes / HERE_PART / count);
}

static void enqueue(struct pending_list *q, struct pending *p)
{
	p->queued_in = q;
	TAILQ_INSERT_TAIL(q, p, in_queue);
}

/* Takes the accounts in turns, so that a busy one can't delay the others. Returns NULL if none may read now. */
static struct pending *next_of(struct replica *r, enum read_queue queue)
{
	struct read_account *a;

	TAILQ_FOREACH (a, &r->reads->accounts, entry) {
		struct pending *p = TAILQ_FIRST(&a->queues[queue]);

		if (p == NULL || !(p->prompt || (p->big ? a->takes_big : a->takes_small)))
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

void reads_begin_turn(struct replica *r)
{
	struct pending *p;

	look_at_accounts(r);
	r->reads->asks = 0;
	while (may_ask_more(r) && (p = next_of(r, QUEUE_ASK)) != NULL) {
		r->reads->asks += p->big;
		/* They are routed again, because the leader may have changed while they waited. */
		pending_move(r->pendings, p, STAGE_NEW);
		p->may_ask = true;
	}
}

bool reads_may_ask(struct replica *r, struct pending *p)
{
	struct read_account *a = account_of(r, p);
	bool takes = p->big ? a->takes_big && may_ask_more(r) : a->takes_small;

	/* Reads that queue already go first, else a steady stream of new ones would starve them. */
	if (p->prompt || p->may_ask || (takes && TAILQ_EMPTY(&a->queues[QUEUE_ASK]))) {
		/* From now on it is counted by big_asked instead. */
		r->reads->asks -= p->may_ask && p->big;
		return true;
	}
	pending_move(r->pendings, p, STAGE_QUEUED);
	enqueue(&a->queues[QUEUE_ASK], p);
	return false;
}

/* --- reads that this node's own state answers --- */

static struct pending_list *lane_queue_of(struct replica *r, const struct pending *p)
{
	return &account_of(r, p)->queues[p->prompt ? QUEUE_PROMPT : p->big ? QUEUE_BIG : QUEUE_SMALL];
}

static void gather_ready(struct replica *r)
{
	struct pending *p, *next;

	for (p = pending_first(r->pendings, STAGE_APPLIED); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		/* Submitted is enough, it need not be applied: the lane works in order, so the read runs after those
		 * entries. But which revision they make is known only when they are applied. */
		if (p->index > r->submitted || p->min_revision > r->meta.revision)
			continue;
		pending_move(r->pendings, p, STAGE_QUEUED);
		enqueue(lane_queue_of(r, p), p);
	}
}

/* ---- on the state lane ---- */

static bool has_lane_room(const struct replica *r)
{
	size_t most = r->o.lane_bytes != 0 ? r->o.lane_bytes : LANE_BYTES_MAX;

	return atomic_load(&r->reads->lane_bytes) < most;
}

static enum err run_reads(struct replica *r, struct work *work)
{
	struct read_work *w = (struct read_work *)work;
	struct instant until = w->big ? instant_add(lane_now(r), span_ms(JOB_MS)) : INSTANT_NEVER;
	bool late = false;
	enum err e = ERR_OK;

	leader_clock_set(r, &w->clock);
	for (size_t i = 0, ahead = 1; e == ERR_OK && i < w->count; i++) {
		struct outcome *o = &w->outcomes[i];

		for (; ahead <= i + KV_PREFETCH_AHEAD && ahead < w->count; ahead++)
			kv_prefetch_txn(r->kv, blob_bytes(w->outcomes[ahead].txn));
		/* The check is before each read, not after: a result larger than the bound is read when nothing else
		 * waits. */
		if ((o->undone = late || !(w->prompt || has_lane_room(r))))
			continue;
		o->from = w->results.size;
		e = kv_read(r->kv, o->caller, blob_bytes(o->txn), &w->results);
		o->size = w->results.size - o->from;
		atomic_fetch_add(&r->reads->lane_bytes, o->size);
		late = w->big && instant_passed(until, lane_now(r));
	}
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

/* The lane has not done this read. It goes to the head of its queue, so that it keeps its turn. */
static void put_back(struct replica *r, struct pending *p)
{
	struct pending_list *q = lane_queue_of(r, p);

	pending_move(r->pendings, p, STAGE_QUEUED);
	p->queued_in = q;
	TAILQ_INSERT_HEAD(q, p, in_queue);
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

		if (!o->undone && (p = find_reading(r, o)) != NULL && may_answer(r, p))
			answer_read(r, p, bytes_of(w->results.data + o->from, o->size));
	}
	/* From the last to the first, because each goes to the head of its queue: so they keep their order. */
	for (size_t i = w->count; i-- > 0;)
		if (w->outcomes[i].undone && (p = find_reading(r, &w->outcomes[i])) != NULL)
			put_back(r, p);
	/* From now on the lane may produce more results. */
	atomic_fetch_sub(&r->reads->lane_bytes, w->results.size);
	if (w->big)
		r->reads->big_out = false;
}

static void free_reads(struct replica *r, struct work *work)
{
	struct read_work *w = (struct read_work *)work;

	(void)r;
	for (size_t i = 0; i < w->count; i++)
		blob_unref(w->outcomes[i].txn);
	free(w->outcomes);
	buf_free(&w->results);
	free(w);
}

static const struct work_kind read_kind = { run_reads, take_reads, free_reads, PART_STATE, "the state" };

/* The lane works in order, so a read sees all entries that were submitted before it. */
static void add_read_work(struct replica *r, struct read_work *w, struct pending *p)
{
	if (w->count == w->cap) {
		w->cap = w->cap == 0 ? 16 : w->cap * 2;
		w->outcomes = xreallocarray(w->outcomes, w->cap, sizeof(*w->outcomes));
	}
	w->outcomes[w->count++] =
	    (struct outcome){ .number = p->number, .caller = p->caller, .txn = blob_ref(p->data) };
	pending_move(r->pendings, p, STAGE_READING);
}

static void submit_reads(struct replica *r, enum read_queue queue, size_t most)
{
	struct read_work *w = NULL;
	struct pending *p;

	for (size_t i = 0; i < most && (p = next_of(r, queue)) != NULL; i++) {
		if (w == NULL)
			w = xcalloc(1, sizeof(*w));
		add_read_work(r, w, p);
	}
	if (w == NULL)
		return;
	w->big = queue == QUEUE_BIG;
	w->prompt = queue == QUEUE_PROMPT;
	w->clock = leader_clock_read(r);
	r->reads->big_out |= w->big;
	work_submit(r->state_lane, &read_kind, &w->work);
}

void reads_turn(struct replica *r)
{
	/* Small reads go first, and only one job of big ones is on the lane at a time. So a small read waits for one
	 * such job at most. */
	gather_ready(r);
	submit_reads(r, QUEUE_PROMPT, SIZE_MAX);
	submit_reads(r, QUEUE_SMALL, SIZE_MAX);
	if (!r->reads->big_out)
		submit_reads(r, QUEUE_BIG, JOB_READS_MAX);
}

void reads_note_told(struct replica *r)
{
	r->reads->told = r->now;
}

struct instant reads_told_at(const struct replica *r)
{
	return r->reads->told;
}
