#include "worker/replica/requests/reads/reads.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "worker/replica/state/state.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/reads/fetches.h"
#include "worker/replica/requests/reads/loaders.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/past/past.h"
#include "worker/replica/requests/writes/proposal.h"
#include "worker/replica/requests/reads/read_queues.h"

/* The most reads in a job of a slow kind. Those that the lane can't do come back. */
#define JOB_READS_MAX 64
/* While several clients are active, at most this many gets are on the lane. The others wait where their clients take turns. */
#define LANE_GETS_MAX 256
/* A client that is this far ahead of the others joins no job of theirs. */
#define DEBT_MAX_US 2000

struct reads {
	bool out[JOB_KINDS]; /* one is on the lane; for the kinds that have one at a time */
	size_t gets; /* in jobs of JOB_GETS */
	size_t jobs; /* of all kinds */
	uint64_t served; /* the latest read_account.served */
	struct instant moved; /* when one came back last, or the first went */
	atomic_size_t lane_bytes; /* read_batch.lane_bytes */
};

void reads_init(struct replica *r)
{
	r->reads = xcalloc(1, sizeof(*r->reads));
	atomic_init(&r->reads->lane_bytes, 0);
}

void reads_fini(struct replica *r)
{
	fetches_fini(r);
}

enum read_class { READ_GET, READ_PROMPT, READ_BIG };

static enum read_class class_of_read(struct bytes txn)
{
	struct reader whole = reader_of(txn), steps;
	struct kv_step first, last;
	struct kv_txn t = { 0 };
	bool plain, single;

	kv_txn_get(&whole, &t);
	steps = reader_of(t.steps);
	plain = kv_step_get(&steps, &first) && t.guards.size == 0 && t.otherwise.size == 0;
	single = steps.left == 0;
	if (plain && single && (first.kind == STEP_GET || first.kind == STEP_LOOKUP) && first.revision == 0)
		return READ_GET;
	if (plain && (first.kind == STEP_RENEW || first.kind == STEP_GET_LOCK) &&
	    (single || (kv_step_get(&steps, &last) && last.kind == STEP_RENEW && steps.left == 0)))
		return READ_PROMPT;
	return READ_BIG;
}

bool reads_is_prompt(struct bytes txn)
{
	return class_of_read(txn) == READ_PROMPT;
}

void reads_classify(struct pending *p)
{
	enum read_class class = class_of_read(blob_bytes(p->data));

	if (class == READ_GET)
		return;
	p->prompt = class == READ_PROMPT;
	p->big = !p->prompt;
	p->timed = kv_txn_is_timed(blob_bytes(p->data));
	if (p->timed)
		p->level = LEVEL_LINEARIZABLE;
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
		read_queues_add(r, p,
		    p->prompt ? QUEUE_PROMPT
		    : p->big  ? QUEUE_BIG
			      : QUEUE_GET,
		    p->progress != NULL);
	}
}

/* May this node still answer from its state? If not, the read is routed again. */
static bool may_answer(struct replica *r, struct pending *p)
{
	/* The state was quarantined or disputed while the read was under way, or has become too old. */
	if (r->quarantined != NULL || (p->level == LEVEL_STALE ? !gate_is_current(r) : r->disputed != 0)) {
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

static struct pending *find_reading(const struct replica *r, const struct read_outcome *o)
{
	struct pending *p = pending_find(r->pendings, o->number);

	return p != NULL && p->stage == STAGE_READING ? p : NULL;
}

/* The lane has not done this read. It keeps its turn: trials are taken from the tail of a queue, others from its head. */
static void put_back(
    struct replica *r, const struct read_batch *w, const struct read_outcome *o, struct pending *p)
{
	const enum read_queue queue = o->queue == QUEUE_GET ? QUEUE_GET_AGAIN : (enum read_queue)o->queue;
	struct fair_queue *turns = read_account_queue(read_queues_account(r, p), queue);

	/* Only at the head does it win its client's place back. */
	read_queues_add(r, p, queue, w->job != JOB_TRIAL || fair_queue_newest(turns, p->flow) == NULL);
}

static void answer_read(struct replica *r, struct pending *p, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_result result;

	if (gate_takes_result(r, p, encoded))
		return;
	if (encoded.size > READ_SMALL_BYTES)
		result_holders_add(&read_queues_account(r, p)->holders, p->flow, encoded.size);
	kv_result_get(&reader, &result);
	if (p->prompt && p->timed && result.error == ERR_OK) {
		metric_add(r->metrics->lease_renewals_total, 1);
		metric_add(r->metrics->etcd_debugging_lease_renewed_total, 1);
	}
	if (result.error == ERR_VERSION)
		refuse_for_level(r, p);
	else if (result.error == ERR_ENDING) /* the end may still be lost with this leader */
		pending_move(r->pendings, p, STAGE_ROUTE);
	else if (result.error == ERR_NEEDS_ENTRY)
		attempt_as_write(r, p);
	else if (!past_tries_again(r, p, &result))
		answer_result(r, p, encoded, result.revision);
}

static void on_loaded(struct replica *r, struct pending *p, struct bytes result)
{
	if (may_answer(r, p))
		answer_read(r, p, result);
}

static void take_read_result(
    struct replica *r, const struct read_batch *w, struct read_outcome *o, struct pending *p)
{
	if (o->draft == NULL)
		answer_read(r, p, bytes_of(w->results.data + o->from, o->size));
	else
		loaders_submit(r, p, o->draft, on_loaded);
	o->draft = NULL;
}

static void on_reads(struct replica *r, struct read_batch *w)
{
	struct pending *p;

	for (size_t i = 0; i < w->count; i++) {
		struct read_outcome *o = &w->outcomes[i];

		if ((p = find_reading(r, o)) == NULL)
			continue;
		read_queues_charge(r, p, o->work_us);
		if (w->job != JOB_GETS && o->work_us > 0)
			read_queues_account(r, p)->served[p->queue] = ++r->reads->served;
		p->progress = o->progress;
		o->progress = NULL;
		if (o->undone || o->fetch != NULL)
			continue;
		if (o->unreadable)
			answer_error(r, p, ERR_BUSY, APPLIED_NO, PAST_UNREADABLE);
		else if (o->dropped)
			read_queues_defer(r, p, QUEUE_LARGE);
		else if (may_answer(r, p))
			take_read_result(r, w, o, p);
	}
	/* From the last to the first, so that they keep their order. */
	for (size_t i = w->count; i-- > 0;)
		if (w->outcomes[i].undone && (p = find_reading(r, &w->outcomes[i])) != NULL)
			put_back(r, w, &w->outcomes[i], p);
	fetches_submit(r, w);
	r->reads->jobs--;
	r->reads->moved = r->now;
	r->reads->out[w->job] = false;
	r->reads->gets -= w->job == JOB_GETS ? w->count : 0;
}

/* A get with a large result must not overtake those that wait for room. */
static size_t result_bytes_max(enum read_job job, const struct read_account *a)
{
	if (job == JOB_PROMPT || job == JOB_BIG)
		return SIZE_MAX;
	if (job == JOB_TRIAL || !a->takes_big || read_account_first(a, QUEUE_LARGE) != NULL)
		return a->small_bytes;
	return SIZE_MAX;
}

/* The lane works in order, so a read sees all entries that were submitted before it. */
static void add_read_work(struct replica *r, struct read_batch *w, struct pending *p)
{
	const struct read_account *a = read_queues_account(r, p);

	if (w->count == w->cap) {
		w->cap = w->cap == 0 ? 16 : w->cap * 2;
		w->outcomes = xreallocarray(w->outcomes, w->cap, sizeof(*w->outcomes));
	}
	w->outcomes[w->count++] = (struct read_outcome){ .number = p->number,
		.caller = p->caller,
		.txn = blob_ref(p->data),
		.spared = p->spared,
		.queue = p->queue,
		.progress = p->progress,
		.may_draft = w->job == JOB_BIG && loaders_accept(r, p),
		.bytes_max = result_bytes_max(w->job, a),
		.small_bytes = w->job == JOB_PROMPT ? SIZE_MAX : a->small_bytes };
	p->progress = NULL;
	read_queues_take(r, p);
	pending_move(r->pendings, p, STAGE_READING);
}

static void submit_reads(struct replica *r, enum read_job job, read_choice *choose, size_t most)
{
	struct read_batch *w = NULL;
	struct pending *p;

	for (size_t i = 0; i < most && (p = read_queues_next(r, choose)) != NULL; i++) {
		if (w != NULL && job == JOB_BIG && read_queues_debt_us(p) > DEBT_MAX_US)
			break;
		if (w == NULL) {
			w = xcalloc(1, sizeof(*w));
			w->work.wakes = WAKE_STATE;
			w->done = on_reads;
			w->job = job;
			w->lane_bytes = &r->reads->lane_bytes;
		}
		add_read_work(r, w, p);
	}
	if (w == NULL)
		return;
	if (r->reads->jobs++ == 0)
		r->reads->moved = r->now;
	r->reads->out[job] = true;
	r->reads->gets += job == JOB_GETS ? w->count : 0;
	read_batch_submit(r, w);
}

static struct pending *choose_prompt(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return read_account_first(a, QUEUE_PROMPT);
}

static struct pending *choose_get(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return a->takes_small ? read_account_first(a, QUEUE_GET) : NULL;
}

static struct pending *choose_get_again(const struct replica *r, const struct read_account *a)
{
	(void)r;
	return a->takes_small ? read_account_first(a, QUEUE_GET_AGAIN) : NULL;
}

static struct pending *choose_big(const struct replica *r, const struct read_account *a)
{
	(void)r;
	if (a->is_crowded)
		return NULL;
	/* A spared client's read gets into QUEUE_LARGE by its trial. */
	return a->takes_big ? read_queues_first_of(a, QUEUE_BIG, QUEUE_LARGE)
			    : read_queues_first_spared(a, QUEUE_LARGE);
}

static struct pending *choose_trial(const struct replica *r, const struct read_account *a)
{
	return read_queues_trial(r, a, QUEUE_BIG, QUEUE_LARGE);
}

static void submit_one_job(struct replica *r, enum read_job job, read_choice *choose)
{
	if (r->reads->out[job])
		return;
	/* The lane may do only the first read of the job, so that one must not always be of the same account. */
	read_queues_begin_round(r, choose);
	submit_reads(r, job, choose, JOB_READS_MAX);
}

static size_t room_for_gets(const struct replica *r)
{
	if (!flow_accounts_compete(&r->pendings->accounts, r->now))
		return SIZE_MAX;
	return LANE_GETS_MAX - MIN(r->reads->gets, LANE_GETS_MAX);
}

bool reads_are_stuck(const struct replica *r)
{
	return r->reads->jobs > 0 && instant_passed(instant_add(r->reads->moved, r->o.request), r->now);
}

void reads_turn(struct replica *r)
{
	/* New gets go first, and only one job of each slow kind is on the lane at a time. So a get waits for three short jobs
	 * at most. */
	gather_ready(r);
	if (pending_first(r->pendings, STAGE_QUEUED) == NULL)
		return;
	read_accounts_judge(r, r->read_accounts);
	submit_reads(r, JOB_PROMPT, choose_prompt, SIZE_MAX);
	submit_reads(r, JOB_GETS, choose_get, room_for_gets(r));
	if (pending_first(r->pendings, STAGE_QUEUED) == NULL)
		return;
	submit_one_job(r, JOB_GETS_AGAIN, choose_get_again);
	submit_one_job(r, JOB_BIG, choose_big);
	submit_one_job(r, JOB_TRIAL, choose_trial);
}
