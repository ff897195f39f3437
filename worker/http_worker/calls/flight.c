#include "worker/http_worker/calls/flight.h"

#include <assert.h>
#include <stdlib.h>

#include "common/fair_limit.h"
#include "common/net/flow.h"
#include "common/wire.h"

/* A slot keeps a buffer up to this size for its next request. Larger buffers are freed. */
#define KEPT_CAP 1024

enum kept_total { KEPT_WATCHES, KEPT_LOCKS, KEPT_OTHERS, KEPT_TOTALS };

/* Clients are counted in buckets, which needs no search. Two that share one count as one, and only at a limit. */
#define BUCKET_BITS 10

struct flight_bucket {
	size_t count, kept[KEPT_TOTALS];
};

struct flights {
	struct flight *slots;
	uint32_t *vacant; /* a stack, so that the next request gets a slot that is still in the CPU's cache */
	size_t max, touched, vacant_count, count; /* touched: slots that were ever used */
	size_t kept[KEPT_TOTALS];
	uint64_t groups; /* that were named */
	struct flight_bucket buckets[1 << BUCKET_BITS];
};

struct flights *flights_new(size_t max)
{
	struct flights *t = xcalloc(1, sizeof(*t));
	size_t slots = fair_limit_ceiling(max);

	assert(slots < UINT32_MAX);
	t->slots = xcalloc(slots, sizeof(*t->slots));
	t->vacant = xreallocarray(NULL, slots, sizeof(*t->vacant));
	t->max = max;
	return t;
}

void flights_free(struct flights *t)
{
	if (t == NULL)
		return;
	for (size_t i = 0; i < t->touched; i++) {
		blob_unref(t->slots[i].caller);
		free(t->slots[i].audit);
		buf_free(&t->slots[i].kept);
	}
	free(t->slots);
	free(t->vacant);
	free(t);
}

static bool may_enter_stage(const struct flight *f, enum flight_stage next)
{
	const enum flight_stage now = f->stage;

	switch (next) {
	case FLIGHT_VACANT:
		return now != FLIGHT_VACANT;
	case FLIGHT_READY:
		return now == FLIGHT_VACANT || now == FLIGHT_HELD || now == FLIGHT_HASHING ||
		       now == FLIGHT_SENT;
	case FLIGHT_HELD:
	case FLIGHT_HASHING:
		return now == FLIGHT_READY || now == FLIGHT_SENT;
	case FLIGHT_SENT:
		return now == FLIGHT_READY;
	case FLIGHT_DELAYED:
		return now == FLIGHT_SENT || now == FLIGHT_HASHING;
	case FLIGHT_STREAMING:
		return now == FLIGHT_SENT || now == FLIGHT_RESUMING;
	case FLIGHT_SUSPENDED:
		return flight_has_stream(f);
	case FLIGHT_RESUMING:
		return now == FLIGHT_SUSPENDED;
	}
	return false;
}

static void check_flight(const struct flight *f)
{
	assert(f->stage != FLIGHT_HELD || f->kind == REQUEST_READ);
	assert(f->stage != FLIGHT_HASHING || f->password != NULL);
	assert(!flight_is_interrupted(f) || f->kind == REQUEST_WATCH);
	/* It is never sent again, so its copy must not count against its client. */
	assert((f->stage != FLIGHT_DELAYED && f->stage != FLIGHT_VACANT) || f->kept.size == 0);
	assert(f->token_bytes <= f->kept.size);
}

void flight_enter(struct flight *f, enum flight_stage stage)
{
	assert(may_enter_stage(f, stage));
	f->stage = stage;
	check_flight(f);
}

static size_t slot_of(uint64_t id)
{
	return (uint32_t)id;
}

struct flight *flights_add(struct flights *t, size_t spare, uint64_t flow)
{
	const uint16_t bucket = (uint16_t)flow_bucket(flow, BUCKET_BITS);
	struct flight *f;
	size_t slot;

	if (!fair_limit_admits(
		(struct fair_limit){ t->max - MIN(spare, t->max), t->count, t->buckets[bucket].count }, 1))
		return NULL;
	assert(t->count + t->vacant_count == t->touched && t->count < fair_limit_ceiling(t->max));
	slot = t->vacant_count > 0 ? t->vacant[--t->vacant_count] : t->touched++;
	f = &t->slots[slot];
	assert(f->stage == FLIGHT_VACANT);
	*f = (struct flight){ .id = ((f->id >> 32) + 1) << 32 | slot, .bucket = bucket, .kept = f->kept };
	flight_enter(f, FLIGHT_READY);
	t->buckets[bucket].count++;
	t->count++;
	return f;
}

struct flight *flights_find(const struct flights *t, uint64_t id)
{
	struct flight *f = slot_of(id) < t->touched ? &t->slots[slot_of(id)] : NULL;

	return f != NULL && f->stage != FLIGHT_VACANT && f->id == id ? f : NULL;
}

void flights_remove(struct flights *t, struct flight *f)
{
	flight_drop_kept(t, f);
	flight_enter(f, FLIGHT_VACANT);
	blob_unref(f->caller);
	f->caller = NULL;
	free(f->audit);
	f->audit = NULL;
	f->call = NULL;
	t->vacant[t->vacant_count++] = (uint32_t)slot_of(f->id);
	t->buckets[f->bucket].count--;
	t->count--;
}

size_t flights_count(const struct flights *t)
{
	return t->count;
}

struct flight *flights_next(const struct flights *t, size_t *at)
{
	while (*at < t->touched) {
		struct flight *f = &t->slots[(*at)++];

		if (f->stage != FLIGHT_VACANT)
			return f;
	}
	return NULL;
}

uint64_t flights_name_group(struct flights *t)
{
	return ++t->groups << 32 | UINT32_MAX;
}

static enum kept_total total_of_kind(enum request_kind kind)
{
	return kind == REQUEST_WATCH ? KEPT_WATCHES : kind == REQUEST_LOCK ? KEPT_LOCKS : KEPT_OTHERS;
}

void flight_keep(struct flights *t, struct flight *f, struct bytes token, struct bytes operation)
{
	buf_append(&f->kept, token);
	buf_append(&f->kept, operation);
	f->token_bytes = token.size;
	t->kept[total_of_kind(f->kind)] += f->kept.size;
	t->buckets[f->bucket].kept[total_of_kind(f->kind)] += f->kept.size;
}

void flight_drop_kept(struct flights *t, struct flight *f)
{
	/* The kind must not change while there is a copy. */
	assert(flights_kept_by_client(t, f) >= f->kept.size);
	t->kept[total_of_kind(f->kind)] -= f->kept.size;
	t->buckets[f->bucket].kept[total_of_kind(f->kind)] -= f->kept.size;
	buf_clear(&f->kept);
	f->token_bytes = 0;
	if (f->kept.cap > KEPT_CAP)
		buf_free(&f->kept);
}

struct bytes flight_operation(const struct flight *f)
{
	return bytes_of(f->kept.data + f->token_bytes, f->kept.size - f->token_bytes);
}

size_t flights_kept(const struct flights *t, enum request_kind kind)
{
	return t->kept[total_of_kind(kind)];
}

size_t flights_kept_by_client(const struct flights *t, const struct flight *f)
{
	return t->buckets[f->bucket].kept[total_of_kind(f->kind)];
}

const char *flight_dismissal(const struct flight *f)
{
	return f->kind == REQUEST_LOCK ? "this HTTP worker is stopping; ask for the lock again"
				       : "this HTTP worker is stopping; ask again";
}
