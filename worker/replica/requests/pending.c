#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "worker/replica/requests/pending.h"
#include "worker/replica/state/state.h"

#define SLOTS_LEAST 64

/* --- the life of a request --- */

#define KIND(NAME) (1U << REQUEST_##NAME)
#define ANY_KIND (~0U)
#define TO(NAME) (1U << STAGE_##NAME)

/*
 * The kinds of request that may be in each stage, and the stages that may follow it. A move to NEW begins another attempt at once,
 * and one to ROUTE after a pause. Only routing decides where a request is executed.
 */
static const struct {
	unsigned kinds, successors;
} stage_rules[STAGE_COUNT] = {
	/* route_one() chooses the path. It starts again if the caller has changed, or if a search for the past ends here. */
	[STAGE_NEW] = { ANY_KIND, TO(NEW) | TO(ROUTE) | TO(GATED) | TO(HELD) | TO(WRITTEN) | TO(INDEX) |
				      TO(APPLIED) | TO(QUEUED) | TO(ASKED) | TO(TRANSFER) | TO(CHANGING) |
				      TO(PASSED) },
	[STAGE_ROUTE] = { ANY_KIND, TO(NEW) },
	[STAGE_GATED] = { ANY_KIND, TO(NEW) },

	/* A write. Once it is written, it goes back only if that attempt can have no effect. */
	[STAGE_HELD] = { KIND(WRITE), TO(WRITTEN) | TO(NEW) | TO(ROUTE) },
	[STAGE_WRITTEN] = { KIND(WRITE), TO(NEW) | TO(ROUTE) },

	/* A read of this node's state. A lost question is asked again, and a read that the lanes have not finished is queued again. */
	[STAGE_INDEX] = { KIND(READ), TO(INDEXING) | TO(NEW) },
	[STAGE_INDEXING] = { KIND(READ), TO(APPLIED) | TO(INDEX) | TO(NEW) },
	[STAGE_APPLIED] = { KIND(READ), TO(QUEUED) | TO(NEW) },
	[STAGE_QUEUED] = { KIND(READ), TO(READING) | TO(NEW) },
	[STAGE_READING] = { KIND(READ), TO(QUEUED) | TO(APPLIED) | TO(NEW) | TO(ROUTE) },

	/* A read of another node's state. If the result finds no room here, the read waits for that, and asks again. */
	[STAGE_ASKED] = { KIND(READ), TO(QUEUED) | TO(NEW) | TO(ROUTE) },

	/* The leader carries these out. They go to NEW only when this node is removed. */
	[STAGE_TRANSFER] = { KIND(TRANSFER), TO(NEW) | TO(ROUTE) },
	[STAGE_CHANGING] = { KIND(CHANGE), TO(NEW) | TO(ROUTE) },

	/* The member may have executed it, so only that member's refusal lets it go on. */
	[STAGE_PASSED] = { KIND(WRITE) | KIND(TRANSFER) | KIND(CHANGE), TO(ROUTE) },
};

/* --- the hash tables. uthash would build and free them for each lone request. --- */

/* Fibonacci hashing, which spreads numbers that rise by any step. */
static size_t hash_of_key(const struct pendings *s, uint64_t key)
{
	return (size_t)((key * UINT64_C(0x9e3779b97f4a7c15)) >> 32) & (s->slots - 1);
}

static struct pending_slot *slot_of_number(const struct pendings *s, uint64_t number)
{
	return &s->by_number[hash_of_key(s, number)];
}

static struct pending_slot *slot_of_client(const struct pendings *s, uint32_t client, uint64_t id)
{
	return &s->by_client[hash_of_key(s, id + ((uint64_t)client << 32) + (id >> 32))];
}

static void hash_request(struct pendings *s, struct pending *p)
{
	LIST_INSERT_HEAD(slot_of_number(s, p->number), p, by_number);
	LIST_INSERT_HEAD(slot_of_client(s, p->client, p->id), p, by_client);
}

static void resize_hash_tables(struct pendings *s, size_t slots)
{
	struct pending *p;

	free(s->by_number);
	s->by_number = xcalloc(2 * slots, sizeof(*s->by_number));
	s->by_client = s->by_number + slots;
	s->slots = slots;
	for (int i = 0; i < STAGE_COUNT; i++)
		TAILQ_FOREACH (p, &s->stages[i], in_stage)
			hash_request(s, p);
}

/* --- requests --- */

void pendings_init(struct pendings *s, uint64_t *next_number, struct instant now)
{
	*s = (struct pendings){ .next_number = next_number,
		.wheel_at = span_to_ms((struct span){ now.ns }) / WHEEL_MS };
	for (int i = 0; i < STAGE_COUNT; i++)
		TAILQ_INIT(&s->stages[i]);
	for (int i = 0; i < WHEEL_SLOTS; i++)
		LIST_INIT(&s->wheel[i]);
	TAILQ_INIT(&s->free);
	resize_hash_tables(s, SLOTS_LEAST);
	flow_accounts_init(&s->accounts);
	pipeline_init(&s->pipeline);
}

void pendings_fini(struct pendings *s)
{
	struct pending *p;

	for (int i = 0; i < STAGE_COUNT; i++)
		while ((p = TAILQ_FIRST(&s->stages[i])) != NULL)
			pending_free(s, p);
	while ((p = TAILQ_FIRST(&s->free)) != NULL) {
		TAILQ_REMOVE(&s->free, p, in_stage);
		buf_free(&p->credential);
		free(p);
	}
	free(s->by_number);
	flow_accounts_fini(&s->accounts);
}

static int64_t slot_time(struct instant t)
{
	return span_to_ms((struct span){ t.ns }) / WHEEL_MS;
}

/* A lone request moves the wheel on to its own slot. So requests that are answered in time cause no ticks. */
static void put_on_wheel(struct pendings *s, struct pending *p, struct deadline deadline)
{
	const int64_t slot = slot_time(deadline.end);

	p->deadline = deadline;
	LIST_INSERT_HEAD(&s->wheel[slot % WHEEL_SLOTS], p, in_wheel);
	if (s->count == 0 || slot < s->wheel_at)
		s->wheel_at = slot;
}

/* Returns a zeroed request, but for the memory of its credential. */
static struct pending *reuse_request(struct pendings *s)
{
	struct pending *p = TAILQ_FIRST(&s->free);
	struct buf credential;

	if (p == NULL)
		return xcalloc(1, sizeof(*p));
	TAILQ_REMOVE(&s->free, p, in_stage);
	credential = p->credential;
	memset(p, 0, sizeof(*p));
	p->credential = credential;
	return p;
}

struct pending *pending_new(struct pendings *s, uint32_t client, uint64_t id, uint64_t flow,
    struct deadline deadline, struct blob *data)
{
	struct pending *p = reuse_request(s);

	if (s->count == s->slots)
		resize_hash_tables(s, 2 * s->slots);
	p->number = (*s->next_number)++;
	p->client = client;
	p->id = id;
	p->flow = flow;
	p->account = flow_account_ref(&s->accounts, flow);
	p->turn.owner = p;
	p->data = data;
	p->stage = STAGE_NEW;
	TAILQ_INSERT_TAIL(&s->stages[STAGE_NEW], p, in_stage);
	put_on_wheel(s, p, deadline);
	hash_request(s, p);
	s->count++;
	s->bytes += data->size;
	p->account->requests++;
	p->account->bytes += data->size;
	return p;
}

void pending_renumber(struct pendings *s, struct pending *p)
{
	LIST_REMOVE(p, by_number);
	read_progress_drop(&p->progress);
	p->number = (*s->next_number)++;
	LIST_INSERT_HEAD(slot_of_number(s, p->number), p, by_number);
}

void pending_set_data(struct pendings *s, struct pending *p, struct blob *data)
{
	s->bytes = s->bytes - p->data->size + data->size;
	p->account->bytes = p->account->bytes - p->data->size + data->size;
	blob_unref(p->data);
	p->data = data;
}

void pending_set_deadline(struct pendings *s, struct pending *p, struct deadline deadline)
{
	LIST_REMOVE(p, in_wheel);
	put_on_wheel(s, p, deadline);
}

/* The request leaves its queue and the pipeline, too, and loses the right to ask another node that it had waited for. */
static void leave_stage(struct pendings *s, struct pending *p)
{
	TAILQ_REMOVE(&s->stages[p->stage], p, in_stage);
	s->written -= p->stage == STAGE_WRITTEN;
	s->big_asked -= p->big && p->stage == STAGE_ASKED;
	if (p->queued_in != NULL)
		fair_queue_remove(p->queued_in, &p->turn);
	pipeline_leave(&s->pipeline, &p->passage, false);
	p->queued_in = NULL;
	p->may_ask = false;
}

void pending_move(struct pendings *s, struct pending *p, enum stage stage)
{
	assert(stage_rules[p->stage].successors & (1U << stage));
	assert(stage_rules[stage].kinds & (1U << p->kind));
	leave_stage(s, p);
	s->written += stage == STAGE_WRITTEN;
	s->big_asked += p->big && stage == STAGE_ASKED;
	p->stage = stage;
	/* Requests nearly always get into STAGE_ROUTE because there is no leader. */
	p->unled = p->unled || stage == STAGE_ROUTE;
	TAILQ_INSERT_TAIL(&s->stages[stage], p, in_stage);
}

void pending_queue(
    struct pendings *s, struct pending *p, enum stage stage, struct fair_queue *queue, bool first)
{
	pending_move(s, p, stage);
	p->queued_in = queue;
	if (first)
		fair_queue_push_front(queue, p->flow, &p->turn);
	else
		fair_queue_push(queue, p->flow, &p->turn);
}

void pending_free(struct pendings *s, struct pending *p)
{
	leave_stage(s, p);
	LIST_REMOVE(p, in_wheel);
	LIST_REMOVE(p, by_number);
	LIST_REMOVE(p, by_client);
	s->count--;
	s->bytes -= p->data->size;
	p->account->requests--;
	p->account->bytes -= p->data->size;
	flow_account_unref(&s->accounts, p->account);
	read_progress_drop(&p->progress);
	blob_unref(p->data);
	blob_unref(p->unvouched);
	buf_clear(&p->credential);
	TAILQ_INSERT_HEAD(&s->free, p, in_stage);
}

struct pending *pending_find(const struct pendings *s, uint64_t number)
{
	struct pending *p = LIST_FIRST(slot_of_number(s, number));

	while (p != NULL && p->number != number)
		p = LIST_NEXT(p, by_number);
	return p;
}

struct pending *pending_find_client(const struct pendings *s, uint32_t client, uint64_t id)
{
	struct pending *p = LIST_FIRST(slot_of_client(s, client, id));

	while (p != NULL && (p->client != client || p->id != id))
		p = LIST_NEXT(p, by_client);
	return p;
}

/* Walks the slots up to now. A slot also holds requests of later rounds of the wheel, which stay. */
struct pending *pending_expired(struct pendings *s, struct instant now)
{
	int64_t to = slot_time(now);
	struct pending *p;

	/* After a long pause one round visits every slot. */
	if (to - s->wheel_at > WHEEL_SLOTS)
		s->wheel_at = to - WHEEL_SLOTS;
	for (; s->wheel_at < to; s->wheel_at++)
		LIST_FOREACH (p, &s->wheel[s->wheel_at % WHEEL_SLOTS], in_wheel)
			if (slot_time(p->deadline.end) <= s->wheel_at)
				return p;
	return NULL;
}

struct instant pending_deadline(const struct pendings *s)
{
	if (s->count == 0)
		return INSTANT_NEVER;
	return (struct instant){ span_ms((s->wheel_at + 1) * WHEEL_MS).ns };
}
