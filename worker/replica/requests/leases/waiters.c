#include "worker/replica/requests/leases/waiters.h"

#include <bsd/sys/tree.h>
#include <stdlib.h>

#include "common/net/flow.h"
#include "common/soft_assert.h"
#include "worker/replica/base/answer_streams.h"
#include "worker/kv/access/identify.h"
#include "worker/kv/hash.h"
#include "worker/replica/requests/request.h"

/* A waiter looks at its lock this often, and at least three times in its time to live. An image or a quarantine wakes nobody. */
#define LOOK_MS 1000
#define RETRY_MS 100

struct waiter {
	struct answer_stream stream; /* closed when the client is answered or gone */
	RB_ENTRY(waiter) by_lease, by_time;
	uint64_t serial;
	uint64_t flow; /* its client's principal, once that is known, or else its address */
	struct blob *credential;
	struct blob *operation; /* the next two borrow from it */
	struct bytes guards;
	struct kv_step ask;
	struct instant wait_until, answer_until;
	struct instant act_at; /* while it has no request under way */
	uint8_t doing; /* the kind of the first step of that request; 0: there is none */
	bool has_asked; /* for the lock, with an outcome that counts; so the wait may end */
	bool in_line; /* as of the last result */
	bool
	    confirms; /* that was a look, which found an unconfirmed grant; it counts as in line until then */
	bool
	    repeatable; /* it has an Idempotency-Key, so another attempt may have told the client of the grant */
	bool may_have_claim; /* the state may have a claim with its ticket */
	bool woken; /* its claim has changed since the request began */
	bool abandons; /* the request began after the stream was closed */
};

struct waiters {
	RB_HEAD(waiter_leases, waiter) all;
	RB_HEAD(waiter_times, waiter) idle;
	size_t unanswered, busy;
	struct instant sweep_at;
};

static int compare_waiter_serials(const struct waiter *a, const struct waiter *b)
{
	return (a->serial > b->serial) - (a->serial < b->serial);
}

static int compare_waiter_leases(const struct waiter *a, const struct waiter *b)
{
	return a->ask.lease == b->ask.lease  ? compare_waiter_serials(a, b)
	       : a->ask.lease < b->ask.lease ? -1
					     : 1;
}

static int compare_waiter_times(const struct waiter *a, const struct waiter *b)
{
	return a->act_at.ns == b->act_at.ns  ? compare_waiter_serials(a, b)
	       : a->act_at.ns < b->act_at.ns ? -1
					     : 1;
}

RB_GENERATE_INTERNAL(waiter_leases, waiter, by_lease, compare_waiter_leases, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(waiter_times, waiter, by_time, compare_waiter_times, __attribute__((unused)) static)

/* --- beginning and end --- */

static void schedule_waiter(struct waiters *all, struct waiter *w, struct instant at)
{
	w->act_at = at;
	RB_INSERT(waiter_times, &all->idle, w);
}

static void wake_waiter(struct replica *r, struct waiter *w)
{
	w->woken = true;
	if (w->doing != 0)
		return;
	RB_REMOVE(waiter_times, &r->waiters->idle, w);
	schedule_waiter(r->waiters, w, instant_least(w->act_at, r->now));
}

static void free_waiter(struct waiters *all, struct waiter *w)
{
	RB_REMOVE(waiter_leases, &all->all, w);
	blob_unref(w->credential);
	blob_unref(w->operation);
	free(w);
}

static void on_waiter_cancelled(struct replica *r, struct answer_stream *s)
{
	r->waiters->unanswered--;
	wake_waiter(r, (struct waiter *)s);
}

static const struct answer_stream_kind waiter_stream = { NULL, on_waiter_cancelled };

/* No other request in the cluster has the same. */
static uint64_t make_ticket(const struct replica *r, uint64_t serial)
{
	const uint64_t seed[] = { r->identity.incarnation, r->identity.start, serial };

	return hash_bytes(bytes_of(seed, sizeof(seed))).low;
}

static bool decode_lock_request(struct bytes operation, struct waiter *out)
{
	struct reader reader = reader_of(operation);
	struct kv_txn txn;

	if (!kv_txn_get(&reader, &txn) || txn.otherwise.size > 0)
		return false;
	out->guards = txn.guards;
	reader = reader_of(txn.steps);
	return kv_step_get(&reader, &out->ask) && reader_done(&reader) && out->ask.kind == STEP_LOCK;
}

enum err waiters_ask(struct replica *r, uint32_t client, const struct ipc_request *q)
{
	struct waiter *w = xcalloc(1, sizeof(*w));

	w->operation = blob_new(q->operation);
	if (!decode_lock_request(blob_bytes(w->operation), w)) {
		blob_unref(w->operation);
		free(w);
		return ERR_BAD_REQUEST;
	}
	w->credential = blob_new(q->credential);
	w->flow = q->flow;
	w->repeatable = q->token.size > 0;
	w->serial = unused_number(r);
	w->ask.number = make_ticket(r, w->serial);
	w->ask.wait_ms = q->wait_ms;
	w->wait_until = instant_add(r->now, span_ms(q->wait_ms));
	w->answer_until = instant_add(
	    request_deadline(r, &(struct ipc_request){ .time_ms = q->time_ms }).end, span_ms(q->wait_ms));
	answer_stream_open(r, &w->stream, &waiter_stream, client, q->id);
	r->waiters->unanswered++;
	RB_INSERT(waiter_leases, &r->waiters->all, w);
	schedule_waiter(r->waiters, w, r->now);
	return ERR_OK;
}

void waiters_init(struct replica *r)
{
	r->waiters = xcalloc(1, sizeof(*r->waiters));
}

void waiters_fini(struct replica *r)
{
	while (!RB_EMPTY(&r->waiters->all))
		free_waiter(r->waiters, RB_ROOT(&r->waiters->all));
}

size_t waiters_count(const struct replica *r)
{
	return r->waiters->unanswered;
}

void waiters_wake(struct replica *r, struct bytes leases)
{
	for (struct reader reader = reader_of(leases); reader.left > 0;) {
		struct waiter wanted = { .ask.lease = wire_get_u64(&reader) };
		struct waiter *w = RB_NFIND(waiter_leases, &r->waiters->all, &wanted);

		for (; w != NULL && w->ask.lease == wanted.ask.lease;
		    w = RB_NEXT(waiter_leases, &r->waiters->all, w))
			wake_waiter(r, w);
	}
}

void waiters_wake_expired(struct replica *r)
{
	struct waiter *w;

	RB_FOREACH (w, waiter_leases, &r->waiters->all)
		if (principals_know_expired(r->principals, blob_bytes(w->credential)))
			wake_waiter(r, w);
}

/* --- answers; the functions return when the waiter acts next --- */

static struct instant answer_waiter(struct replica *r, struct waiter *w, struct ipc_answer a)
{
	soft_assert(r->waiters->unanswered > 0);
	r->waiters->unanswered--;
	answer_stream_end(r, &w->stream, a);
	return r->now;
}

static struct instant retry_time(const struct replica *r)
{
	return instant_add(r->now, span_ms(RETRY_MS));
}

/* A refusal that passes by itself is no answer, even as the wait ends. Half of the time after the wait is left for the last request. */
static bool has_time_to_retry(const struct replica *r, const struct waiter *w)
{
	const struct span spare = instant_between(w->wait_until, w->answer_until);

	return !instant_passed(instant_add(w->wait_until, (struct span){ spare.ns / 2 }), retry_time(r));
}

static struct instant take_waiter_error(struct replica *r, struct waiter *w, struct ipc_answer a)
{
	w->may_have_claim |= a.applied == APPLIED_UNKNOWN;
	/* By now the claim has ended by itself, or it has got the lock and ends with its lease. */
	if (w->abandons && instant_passed(w->wait_until, r->now))
		w->may_have_claim = false;
	if (!answer_stream_is_open(&w->stream))
		return retry_time(r);
	if (a.error == ERR_BUSY && w->ask.wait_ms > 0 && has_time_to_retry(r, w)) {
		w->has_asked &= w->doing != STEP_LOCK;
		return retry_time(r);
	}
	a.applied = w->may_have_claim ? APPLIED_UNKNOWN : APPLIED_NO;
	return answer_waiter(r, w, a);
}

static struct instant next_look(const struct replica *r, const struct waiter *w)
{
	int64_t third_ms = (int64_t)w->ask.ttl_ms / 3;

	if (w->woken || !w->in_line || w->confirms)
		return r->now;
	return instant_least(w->wait_until,
	    instant_add(r->now, span_ms(third_ms > 0 && third_ms < LOOK_MS ? third_ms : LOOK_MS)));
}

/* A lease that was made for the lock ends with its claim, and its id is free only once the leader has deleted it. The client has named no
 * lease, so that is nothing to tell it. If it takes too long, the wait ends like any other. */
static struct instant outwait_own_lease(const struct replica *r, struct waiter *w)
{
	w->has_asked = !has_time_to_retry(r, w);
	return w->has_asked ? w->wait_until : retry_time(r);
}

/* A refusal has no step, and so reads as neither held nor in line. */
static struct instant take_waiter_result(struct replica *r, struct waiter *w, const struct ipc_answer *a)
{
	struct reader reader = reader_of(a->result);
	struct kv_step_result step;
	struct kv_result result;
	struct kv_lock lock;
	bool holds,
	    goes_on = w->doing == STEP_GET_LOCK || (w->confirms && !instant_passed(w->wait_until, r->now));

	kv_result_get(&reader, &result);
	reader = reader_of(result.steps);
	kv_step_result_get(&reader, &step);
	reader = reader_of(step.records);
	kv_lock_get(&reader, &lock);
	holds = step.holds > 0;
	w->confirms = !holds && w->doing == STEP_GET_LOCK && lock.lease == w->ask.lease;
	w->in_line = w->confirms || (lock.place > 0 && w->ask.wait_ms > 0 && w->doing != STEP_WITHDRAW);
	w->may_have_claim = !w->abandons && (holds || w->in_line);
	if (!answer_stream_is_open(&w->stream))
		return r->now;
	if (result.error == ERR_NO_LEASE && w->doing == STEP_LOCK && w->ask.ttl_ms != 0)
		return outwait_own_lease(r, w);
	/* If a look or a confirmation shows that the claim is gone, asking again either mends that or tells why. */
	if (!holds && (w->in_line || goes_on))
		return next_look(r, w);
	w->may_have_claim = false;
	return answer_waiter(r, w, *a);
}

static void take_waiter_answer(struct replica *r, void *arg, const struct ipc_answer *a)
{
	struct waiter *w = arg;

	soft_assert(w->doing != 0 && r->waiters->busy > 0);
	schedule_waiter(
	    r->waiters, w, a->error == ERR_OK ? take_waiter_result(r, w, a) : take_waiter_error(r, w, *a));
	w->doing = 0;
	r->waiters->busy--;
}

/* --- requests --- */

static struct kv_step next_waiter_step(const struct replica *r, const struct waiter *w)
{
	struct kv_step s = {
		.kind = STEP_GET_LOCK, .flags = KV_EXTENDED, .key = w->ask.key, .lease = w->ask.lease
	};
	int64_t left_ms = span_to_ms(instant_between(r->now, w->wait_until));

	/* A withdrawal that comes after the grant keeps the lock, and confirms it. */
	if (w->abandons || w->confirms || (w->has_asked && instant_passed(w->wait_until, r->now))) {
		s.kind = STEP_WITHDRAW;
		s.number = w->ask.number;
		/* A client that names the lease may know that it holds the lock, even if the lease was made for it. */
		s.options = w->abandons && w->ask.ttl_ms != 0 && !w->repeatable ? KV_ABANDON : 0;
	} else if (!w->in_line) {
		s = w->ask;
		if (s.wait_ms > 0)
			s.wait_ms = left_ms > 0 ? (uint32_t)left_ms : 1;
	}
	return s;
}

static void put_waiter_txn(const struct replica *r, const struct waiter *w, struct kv_step s, struct buf *out)
{
	struct buf steps = { 0 }, sign_on = { 0 };
	struct kv_txn txn = { 0 };

	if (s.kind == STEP_LOCK && s.wait_ms > 0 && r->meta.level >= FEATURE_LEVEL_WAITER_SIGN_ONS)
		sign_on_put(&sign_on, blob_bytes(w->credential));
	s.after = buf_bytes(&sign_on);
	kv_step_put(&steps, &s);
	buf_free(&sign_on);
	if (s.kind == STEP_LOCK)
		txn.guards = w->guards;
	/* The look that finds the lock granted renews it too, so the client gets the whole time to live. */
	if (s.kind == STEP_GET_LOCK && w->ask.ttl_ms != 0)
		kv_step_put(
		    &steps, &(struct kv_step){ .kind = STEP_RENEW, .flags = KV_EXTENDED, .lease = s.lease });
	txn.steps = buf_bytes(&steps);
	kv_txn_put(out, &txn);
	buf_free(&steps);
}

/* The request is not the client's, because a withdrawal must go on when the client has gone. */
static void act_for_waiter(struct replica *r, struct waiter *w)
{
	struct kv_step s = next_waiter_step(r, w);
	struct ipc_request q = {
		.kind = s.kind == STEP_GET_LOCK ? REQUEST_READ : REQUEST_WRITE,
		.time_ms = w->abandons ? request_regular_ms(r)
				       : (uint32_t)span_to_ms(instant_between(
					     instant_least(r->now, w->answer_until), w->answer_until)),
	};
	struct buf txn = { 0 };
	struct kv_caller client;

	soft_assert(w->doing == 0);
	put_waiter_txn(r, w, s, &txn);
	q.operation = buf_bytes(&txn);
	/* A withdrawal in another flow could overtake a request for the lock that the leader still holds back. */
	principals_identify(r->principals, blob_bytes(w->credential), &client);
	q.flow = w->flow = flow_of_principal(client.principal, w->flow);
	/* The client may have lost its grant. But nobody believes a node that is no member. */
	q.credential = w->abandons && takes_part(r) ? CREDENTIAL_OF_NODE : blob_bytes(w->credential);
	w->doing = s.kind;
	w->has_asked = true;
	w->woken = false;
	r->waiters->busy++;
	request_make(r, CLIENT_SELF, w->serial, &q, take_waiter_answer, w);
	buf_free(&txn);
}

/* A crowd of waiters must leave room for other clients. */
static bool must_waiters_queue(const struct replica *r)
{
	return r->waiters->busy > limit_size(LIMIT_LOCK_REQUESTS, r->o.requests_max);
}

/* A waiter that cannot make its request has none that would time out. */
static void refuse_overdue_waiters(struct replica *r)
{
	const struct ipc_answer busy = {
		.error = ERR_BUSY,
		.refused_by = LIMIT_LOCK_REQUESTS,
		.revision = r->meta.revision,
		.text = bytes_text("requests for locks have taken their quarter of [limits] requests at this "
				   "node; repeat it later"),
	};
	struct waiter *w;

	r->waiters->sweep_at = retry_time(r);
	RB_FOREACH (w, waiter_times, &r->waiters->idle)
		if (answer_stream_is_open(&w->stream) && instant_passed(w->answer_until, r->now))
			take_waiter_error(r, w, busy);
}

struct instant waiters_deadline(const struct replica *r)
{
	const struct waiter *w = RB_MIN(waiter_times, &r->waiters->idle);

	if (w == NULL)
		return INSTANT_NEVER;
	return must_waiters_queue(r) ? r->waiters->sweep_at : w->act_at;
}

void waiters_turn(struct replica *r)
{
	struct waiters *all = r->waiters;

	while (!must_waiters_queue(r) && instant_passed(waiters_deadline(r), r->now)) {
		struct waiter *w = RB_MIN(waiter_times, &all->idle);

		RB_REMOVE(waiter_times, &all->idle, w);
		w->abandons = !answer_stream_is_open(&w->stream);
		if (w->abandons && !w->may_have_claim)
			free_waiter(all, w);
		else
			act_for_waiter(r, w);
	}
	if (instant_passed(waiters_deadline(r), r->now))
		refuse_overdue_waiters(r);
	metric_set(r->metrics->lock_waiters, all->unanswered);
}

bool waiters_exist(const struct replica *r)
{
	return !RB_EMPTY(&r->waiters->all);
}
