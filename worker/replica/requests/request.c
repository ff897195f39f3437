#include "worker/replica/requests/request.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/limits/limit.h"
#include "common/ipc/member.h"
#include "common/net/flow.h"
#include "worker/kv/access/identify.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/past/past_resume.h"
#include "worker/replica/requests/reads/reads.h"
#include "worker/replica/requests/passing/redirect.h"
#include "worker/replica/base/slow_disk.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/reads/read_queues.h"
#include "worker/replica/requests/reads/read_asks.h"
#include "worker/replica/requests/writes/write_turns.h"

struct requests {
	struct instant again_at; /* when to retry requests that could not be routed */
	uint64_t applied_term; /* of the last applied entry */
	enum limit refusing; /* the one that has refused in the last request_take() */
};

void requests_init(struct replica *r)
{
	r->requests = xcalloc(1, sizeof(*r->requests));
	r->requests->again_at = r->now;
	r->pendings = xcalloc(1, sizeof(*r->pendings));
	pendings_init(r->pendings, &r->next_number, r->now);
}

void requests_fini(struct replica *r)
{
	pendings_fini(r->pendings);
	free(r->pendings);
}

void requests_cancel(struct replica *r, uint32_t client, uint64_t id)
{
	struct pending *p = pending_find_client(r->pendings, client, id);

	if (p != NULL)
		pending_free(r->pendings, p);
}

void requests_forget(struct replica *r, uint32_t client)
{
	struct pending *p, *next;

	for (int stage = 0; stage < STAGE_COUNT; stage++)
		for (p = pending_first(r->pendings, (enum stage)stage); p != NULL; p = next) {
			next = TAILQ_NEXT(p, in_stage);
			if (p->client == client)
				pending_free(r->pendings, p);
		}
}

struct instant requests_deadline(const struct replica *r)
{
	static const enum stage waiting[] = { STAGE_ROUTE, STAGE_ASKED, STAGE_QUEUED, STAGE_INDEX };
	const struct pending *indexing = pending_first(r->pendings, STAGE_INDEXING);
	struct instant at = pending_deadline(r->pendings);

	/* raft answers in the middle of a turn, and may give requests back to be routed. */
	if (pending_first(r->pendings, STAGE_NEW) != NULL)
		return r->now;
	if (indexing != NULL)
		at = instant_least(at, (struct instant){ MAX(r->requests->again_at.ns,
					   instant_add(indexing->asked, r->o.election).ns) });
	for (size_t i = 0; i < countof(waiting); i++)
		if (pending_first(r->pendings, waiting[i]) != NULL)
			at = instant_least(at, r->requests->again_at);
	return at;
}

/* Fields that a later version appends are ignored. */
static enum err check_change(struct bytes operation, unsigned *needs)
{
	struct reader reader = reader_of(operation);
	struct member_change c;

	if (!member_change_get(&reader, &c))
		return ERR_BAD_REQUEST;
	if (c.kind > MEMBER_REMOVE || c.learner)
		*needs = FEATURE_LEVEL_ETCD_MEMBERS;
	return ERR_OK;
}

/* An operation may need a higher feature level than this node's state has: the node lags, or the level is about to
 * rise. It is let in with the level that it needs, and is refused later if that level has not come. */
static enum err check_operation(const struct replica *r, const struct ipc_request *q, unsigned *needs)
{
	bool writes = q->kind == REQUEST_WRITE;
	enum err e = kv_txn_check(q->operation, writes, r->meta.level);
	unsigned level;

	if (e == ERR_OK)
		return e;
	level = kv_txn_level(q->operation, writes, r->meta.level, r->o.level_most);
	if (level == r->meta.level)
		return e;
	*needs = level;
	return kv_txn_check(q->operation, writes, level);
}

/* Renewals may exceed the limits by this fraction, so that a client's own flood does not end its leases. */
#define PROMPT_EXCESS_PART 16

/* Returns the limit that refuses the request, or LIMIT_NONE. */
static enum limit find_full_limit(struct replica *r, const struct ipc_request *q, uint64_t flow)
{
	struct pendings *all = r->pendings;
	struct limit_use requests = { r->o.requests_max, all->count, 0 },
			 bytes = { r->o.request_bytes_max, all->bytes, 0 };
	struct flow_account *a;

	if (all->count < requests.size && all->bytes + q->operation.size <= bytes.size)
		return LIMIT_NONE;
	a = flow_account_ref(&all->accounts, flow);
	requests.by_client = a->requests;
	bytes.by_client = a->bytes;
	flow_account_unref(&all->accounts, a);
	if (q->kind == REQUEST_READ && reads_is_prompt(q->operation)) {
		requests.size += howmany(requests.size, PROMPT_EXCESS_PART);
		bytes.size += howmany(bytes.size, PROMPT_EXCESS_PART);
	}
	if (!limit_admits(LIMIT_REQUESTS, requests, 1))
		return LIMIT_REQUESTS;
	return limit_admits(LIMIT_REQUEST_BYTES, bytes, q->operation.size) ? LIMIT_NONE : LIMIT_REQUEST_BYTES;
}

static enum err admit_request(const struct replica *r, const struct ipc_request *q, unsigned *needs)
{
	if (q->token.size > KV_TOKEN_BYTES_MAX)
		return ERR_TOO_LARGE;
	if (q->credential.size > CREDENTIAL_BYTES_MAX)
		return ERR_BAD_REQUEST;
	if (q->kind == REQUEST_CHANGE)
		return check_change(q->operation, needs);
	return q->kind == REQUEST_WRITE || q->kind == REQUEST_READ ? check_operation(r, q, needs) : ERR_OK;
}

struct span request_time_most(const struct replica *r)
{
	return (struct span){ r->o.request.ns + slow_disk_extension(r, r->o.request).ns };
}

struct deadline request_deadline(const struct replica *r, const struct ipc_request *q)
{
	const struct span regular = { MIN(span_ms(q->time_ms).ns, r->o.request.ns) };
	const struct deadline d =
	    deadline_after(r->now, regular, span_ms((int64_t)q->time_ms + q->spare_ms), q->patient);

	return deadline_extend(d, slow_disk_extension(r, r->o.request), (struct instant){ 0 });
}

uint32_t request_regular_ms(const struct replica *r)
{
	return (uint32_t)span_to_ms(r->o.request);
}

struct pending *request_take(
    struct replica *r, uint32_t client, uint64_t id, const struct ipc_request *q, enum err *e)
{
	struct pending *p;
	struct kv_caller caller;
	bool known = principals_identify(r->principals, q->credential, &caller);
	uint64_t flow = flow_of_principal(caller.principal, q->flow);
	unsigned needs = 0;

	r->requests->refusing = find_full_limit(r, q, flow);
	if ((*e = r->requests->refusing == LIMIT_NONE ? admit_request(r, q, &needs) : ERR_BUSY) != ERR_OK)
		return NULL;
	p = pending_new(r->pendings, client, id, flow, request_deadline(r, q),
	    q->kind == REQUEST_WRITE ? attempt_command(r, caller, q->credential, q->token, q->operation)
				     : blob_new(q->operation));
	if (q->kind == REQUEST_WRITE || q->kind == REQUEST_READ)
		flow_accounts_note(&r->pendings->accounts, p->account, r->now);
	buf_append(&p->credential, q->credential);
	p->caller = caller;
	p->stranger = !known;
	p->identified_at = r->principals_version;
	p->begun = r->now;
	p->needs = needs;
	p->kind = q->kind;
	p->level = q->level;
	p->min_revision = q->min_revision;
	p->spared = q->spared;
	if (p->kind == REQUEST_READ)
		reads_classify(p);
	if (q->leader_only)
		redirect_begin(r, p);
	return p;
}

enum limit request_put_limit(
    const struct replica *r, const struct ipc_request *q, enum err e, struct buf *why)
{
	bool writes = q->kind == REQUEST_WRITE;

	if (e == ERR_BUSY && r->pendings->count >= r->o.requests_max)
		buf_printf(why,
		    "%u requests are in flight at this node, the limit is %u ([limits] requests); repeat it "
		    "later",
		    (unsigned)r->pendings->count, (unsigned)r->o.requests_max);
	else if (e == ERR_BUSY)
		buf_printf(why,
		    "requests of %llu bytes are in flight at this node, and this one has %zu, the limit is "
		    "%llu ([limits] request_bytes); repeat it later",
		    (unsigned long long)r->pendings->bytes, q->operation.size,
		    (unsigned long long)r->o.request_bytes_max);
	else if (e == ERR_TOO_LARGE && q->token.size > KV_TOKEN_BYTES_MAX)
		buf_printf(
		    why, "the token has %zu bytes, the limit is %d", q->token.size, KV_TOKEN_BYTES_MAX);
	else if (e == ERR_TOO_LARGE || e == ERR_KEY_TOO_LONG)
		kv_txn_excess(q->operation, writes,
		    kv_txn_level(q->operation, writes, r->meta.level, r->o.level_most), why);
	return r->requests->refusing;
}

void request_make(struct replica *r, uint32_t client, uint64_t id, const struct ipc_request *q,
    void (*take)(struct replica *r, void *arg, const struct ipc_answer *a), void *arg)
{
	struct buf why = { 0 };
	enum limit which;
	enum err e;
	struct pending *p = request_take(r, client, id, q, &e);

	if (p != NULL) {
		p->take = take;
		p->take_arg = arg;
		return;
	}
	which = request_put_limit(r, q, e, &why);
	take(r, arg,
	    &(struct ipc_answer){ .error = (uint16_t)e,
		.revision = r->meta.revision,
		.refused_by = (uint8_t)which,
		.text = buf_bytes(&why) });
	buf_free(&why);
}

/* The answer to a later question is good for earlier ones, too: its index was taken after they were asked. */
void request_read_done(struct replica *r, const struct raft_read_done *done)
{
	struct pending *p;

	while ((p = pending_first(r->pendings, STAGE_INDEXING)) != NULL && p->batch <= done->number) {
		p->index = done->index;
		p->known = r->now;
		if (!lag_blocks(r, done->index))
			pending_move(r->pendings, p, STAGE_APPLIED);
		else if (leads(r))
			answer_refusal(r, p, LIMIT_DISK_SPACE, ERR_FULL,
			    "the leader's disk is full (see /v1/status), so it cannot apply the latest "
			    "writes");
		else
			attempt_again(r, p);
	}
}

/* Without a leader no request can be routed. Trying anyway would copy each waiting write for a new number. */
static void try_routes(struct replica *r)
{
	if (!takes_part(r) || raft_view(r->raft).leader != 0)
		attempt_all(r, STAGE_ROUTE, STAGE_NEW);
}

/* Reads of level `leader` wait for the end of the old leader's log. That part may be truncated, so the index may
 * never come. */
static void recall_leader_reads(struct replica *r)
{
	struct pending *p, *next;

	for (p = pending_first(r->pendings, STAGE_APPLIED); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		if (p->level == LEVEL_LEADER)
			attempt_again(r, p);
	}
}

void request_leader_changed(struct replica *r)
{
	metric_add(r->metrics->etcd_server_read_indexes_failed_total,
	    pending_first(r->pendings, STAGE_INDEXING) != NULL);
	attempt_all(r, STAGE_HELD, STAGE_NEW);
	try_routes(r);
	attempt_all(r, STAGE_ASKED, STAGE_NEW);
	attempt_all(r, STAGE_INDEXING, STAGE_INDEX);
	recall_leader_reads(r);
}

void request_lose_state(struct replica *r, const char *why)
{
	struct pending *p;

	/* Their results would have come from applying the entries here. */
	while ((p = pending_first(r->pendings, STAGE_WRITTEN)) != NULL)
		answer_error(r, p, ERR_LOST, APPLIED_UNKNOWN, why);
	attempt_all(r, STAGE_INDEX, STAGE_NEW);
	attempt_all(r, STAGE_INDEXING, STAGE_NEW);
	attempt_all(r, STAGE_APPLIED, STAGE_NEW);
	attempt_all(r, STAGE_QUEUED, STAGE_NEW);
	attempt_all(r, STAGE_HELD, STAGE_NEW);
}

void request_removed(struct replica *r)
{
	request_lose_state(r, "this node was removed from its cluster in the meantime");
	/* The members carry these out from now on. */
	attempt_all(r, STAGE_CHANGING, STAGE_NEW);
	attempt_all(r, STAGE_TRANSFER, STAGE_NEW);
}

/* A leader cannot lose its own question. Asking again would put its renewals behind the question of the reaper. */
static void retry_indexing(struct replica *r)
{
	struct pending *p = pending_first(r->pendings, STAGE_INDEXING);

	if (p != NULL && !leads(r) && instant_passed(instant_add(p->asked, r->o.election), r->now)) {
		metric_add(r->metrics->etcd_server_slow_read_indexes_total, 1);
		attempt_all(r, STAGE_INDEXING, STAGE_INDEX);
	}
}

/* While answers keep arriving, a missing one is probably queued behind them. Asking again would only lengthen the
 * queue. */
#define TIMEOUTS_WHILE_TOLD 4

static void retry_asked(struct replica *r)
{
	bool told = !instant_passed(instant_add(read_asks_answered_at(r), r->o.election), r->now);
	struct span timeout = span_times(r->o.election, told ? TIMEOUTS_WHILE_TOLD : 1);
	struct pending *p, *next;

	for (p = pending_first(r->pendings, STAGE_ASKED); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		if (!instant_passed(instant_add(p->asked, timeout), r->now))
			return; /* the list is in the order in which they were asked */
		attempt_again(r, p);
	}
}

/* Messages may be lost silently, so requests without a route or an answer are retried. */
static void retry_requests(struct replica *r)
{
	if (!instant_passed(r->requests->again_at, r->now))
		return;
	r->requests->again_at = instant_add(r->now, r->o.heartbeat);
	try_routes(r);
	retry_indexing(r);
	retry_asked(r);
}

/* Terms never fall along the log. After an entry of this term, no entry of an earlier term can follow: writes that
 * were proposed in earlier terms and are not applied by now never will be. */
void request_applied(struct replica *r, uint64_t term)
{
	struct pending *p, *next;

	if (term == r->requests->applied_term)
		return;
	r->requests->applied_term = term;
	for (p = pending_first(r->pendings, STAGE_WRITTEN); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		if (p->term < term)
			attempt_again(r, p);
	}
}

void request_skipped(struct replica *r, uint64_t term)
{
	struct pending *p, *next;

	for (p = pending_first(r->pendings, STAGE_WRITTEN); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		/* The image may contain it: its result is unknown. */
		if (p->term <= term)
			answer_error(r, p, ERR_LOST, APPLIED_UNKNOWN,
			    "this node was far behind and has taken over another node's state in the "
			    "meantime");
	}
}

/* Explains to a client why no leader was found. The caller frees the text. */
static char *describe_leaderless(const struct replica *r, const struct pending *p)
{
	char *waits = r->describe_wait(r);

	if (waits != NULL)
		return waits;
	if (formation_state(r) == FORMATION_VISITING)
		return xstrdup("this node is no member of the cluster, and none of the members answers it");
	if (p->kind == REQUEST_CHANGE)
		return xstrdup(
		    "no leader is known, and members can't be added, replaced or removed without one: start "
		    "enough members for a majority of the voters or, if that is impossible, turn one "
		    "survivor into a new cluster (holdfastd --recover-alone)");
	return xstrdup("");
}

static void expire_leaderless(struct replica *r, struct pending *p)
{
	char *why = describe_leaderless(r, p);

	answer_error(r, p, ERR_NO_LEADER, APPLIED_NO, why);
	free(why);
}

static void count_missing_index(const struct replica *r, const struct pending *p)
{
	if (p->stage != STAGE_INDEX && p->stage != STAGE_INDEXING)
		return;
	metric_add(r->raft == NULL || raft_view(r->raft).leader == 0
		       ? r->metrics->etcd_server_read_indexes_failed_total
		       : r->metrics->etcd_server_slow_read_indexes_total,
	    1);
}

static void expire_request(struct replica *r, struct pending *p)
{
	count_missing_index(r, p);
	past_suspend(r, p);
	/* Nothing was done for it, so another node may execute it. */
	if (p->leader_only) {
		answer_error(r, p, ERR_NOT_LEADER, APPLIED_NO, "");
		return;
	}
	switch (p->stage) {
	/* These may have been executed: only the answer is missing. */
	case STAGE_WRITTEN:
	case STAGE_TRANSFER:
	case STAGE_PASSED:
	case STAGE_CHANGING:
		answer_error(r, p, ERR_TIMEOUT, APPLIED_UNKNOWN, "");
		break;
	case STAGE_NEW:
	case STAGE_GATED:
	case STAGE_ROUTE:
		if (p->kind == REQUEST_CHANGE && p->term != 0) { /* a former leader may have begun it */
			answer_error(r, p, ERR_TIMEOUT, APPLIED_UNKNOWN, "");
			break;
		}
		/* fall through */
	case STAGE_ASKED:
	case STAGE_INDEX:
	case STAGE_INDEXING:
		if (r->raft == NULL || raft_view(r->raft).leader == 0)
			expire_leaderless(r, p);
		else
			answer_error(r, p, ERR_TIMEOUT, APPLIED_NO, "the leader did not answer in time");
		break;
	case STAGE_HELD:
		answer_refusal(r, p, write_turns_end_wait(r, &p->waits), ERR_TIMEOUT,
		    "this write has waited for its turn until its time was up: the cluster has more writes "
		    "than "
		    "it can take; repeat it later");
		break;
	case STAGE_QUEUED:
		read_queues_refuse(r, p);
		break;
	case STAGE_APPLIED:
		answer_error(r, p, ERR_TIMEOUT, APPLIED_NO, "this node did not reach the revision in time");
		break;
	case STAGE_READING:
		answer_error(r, p, ERR_TIMEOUT, APPLIED_NO,
		    "this node did not finish the read in time: it or its disk may be overloaded; repeat it "
		    "later");
		break;
	case STAGE_COUNT:
		assert(false);
	}
}

/* A node that is cut off, or whose log hangs, has nothing to apply. Its clients should soon try another. */
static bool waits_for_state_lane(const struct replica *r, const struct pending *p)
{
	if (p->stage == STAGE_READING || p->progress != NULL)
		return true;
	return r->submitted > r->meta.applied_index && space_of(r)->left != RAFT_SPACE_NONE &&
	       (p->stage == STAGE_HELD || p->stage == STAGE_WRITTEN || p->stage == STAGE_APPLIED ||
		   p->stage == STAGE_QUEUED);
}

/* A read waits behind others for as long as those are answered, by the state lane or by another node. */
static bool waits_for_other_reads(const struct replica *r, const struct pending *p)
{
	if (p->stage != STAGE_QUEUED)
		return false;
	return p->queue >= QUEUE_ASK_GET ? !read_asks_are_stuck(r) : !reads_are_stuck(r);
}

/* The disk may have become slow while the request waited. Progress is looked at again after an election timeout. */
static void expire_requests(struct replica *r)
{
	struct pending *p;

	while ((p = pending_expired(r->pendings, r->now)) != NULL) {
		const bool has_progress = waits_for_state_lane(r, p) || waits_for_other_reads(r, p);

		pending_set_deadline(r->pendings, p,
		    deadline_extend(p->deadline, slow_disk_extension(r, r->o.request),
			has_progress ? instant_add(r->now, r->o.election) : r->now));
		if (instant_passed(p->deadline.end, r->now))
			expire_request(r, p);
	}
}

void requests_tick(struct replica *r)
{
	expire_requests(r);
	retry_requests(r);
}
