#include "worker/http_worker/calls/flight.h"

#include <assert.h>
#include <stdlib.h>

#include "common/wire.h"

/* A slot keeps a buffer up to this size for its next request. Larger buffers are freed. */
#define KEPT_CAP 1024

struct flights {
	struct accounts *accounts;
	struct flight *slots;
	uint32_t *vacant; /* a stack, so that the next request gets a slot that is still in the CPU's cache */
	size_t max, touched, vacant_count; /* touched: slots that were ever used */
	uint64_t groups; /* that were named */
};

struct flights *flights_new(struct accounts *accounts, size_t max)
{
	struct flights *t = xcalloc(1, sizeof(*t));
	size_t slots = limit_ceiling(LIMIT_FLIGHTS, max);

	assert(slots < UINT32_MAX);
	t->accounts = accounts;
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
		if (t->slots[i].stage != FLIGHT_VACANT)
			flights_remove(t, &t->slots[i]);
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
		       now == FLIGHT_VERIFYING || now == FLIGHT_SENT;
	case FLIGHT_HELD:
	case FLIGHT_HASHING:
		return now == FLIGHT_READY || now == FLIGHT_SENT;
	case FLIGHT_VERIFYING:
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
	assert(f->stage != FLIGHT_HELD || f->head.kind == REQUEST_READ);
	assert(f->stage != FLIGHT_HASHING || f->password != NULL);
	assert(!flight_is_interrupted(f) || f->head.kind == REQUEST_WATCH);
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
	struct account *a = account_ref(t->accounts, (struct account_key){ flow, STANDING_PLAIN });
	struct flight *f;
	size_t slot;

	if (!account_admits(t->accounts, a, LIMIT_FLIGHTS, t->max - MIN(spare, t->max), 1)) {
		account_unref(t->accounts, a);
		return NULL;
	}
	assert(flights_count(t) + t->vacant_count == t->touched &&
	       flights_count(t) < limit_ceiling(LIMIT_FLIGHTS, t->max));
	slot = t->vacant_count > 0 ? t->vacant[--t->vacant_count] : t->touched++;
	f = &t->slots[slot];
	assert(f->stage == FLIGHT_VACANT);
	*f = (struct flight){ .id = ((f->id >> 32) + 1) << 32 | slot, .account = a, .kept = f->kept };
	flight_enter(f, FLIGHT_READY);
	account_count(t->accounts, a, LIMIT_FLIGHTS, 0, 1);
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
	blob_unref(f->jwt.credential);
	f->jwt.credential = NULL;
	free(f->audit);
	f->audit = NULL;
	f->call = NULL;
	t->vacant[t->vacant_count++] = (uint32_t)slot_of(f->id);
	account_count(t->accounts, f->account, LIMIT_FLIGHTS, 1, 0);
	account_unref(t->accounts, f->account);
	f->account = NULL;
}

size_t flights_count(const struct flights *t)
{
	return t->accounts->totals[LIMIT_FLIGHTS];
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

enum limit flights_kept_limit(enum request_kind kind)
{
	return kind == REQUEST_WATCH  ? LIMIT_KEPT_WATCHES
	       : kind == REQUEST_LOCK ? LIMIT_KEPT_LOCKS
				      : LIMIT_KEPT_REQUESTS;
}

bool flight_may_keep(const struct flights *t, const struct flight *f, size_t bytes)
{
	const enum limit which = flights_kept_limit(f->head.kind);

	return account_admits(t->accounts, f->account, which, limit_size(which, 0), bytes);
}

void flight_keep(struct flights *t, struct flight *f, struct bytes token, struct bytes operation)
{
	buf_append(&f->kept, token);
	buf_append(&f->kept, operation);
	f->token_bytes = token.size;
	account_count(t->accounts, f->account, flights_kept_limit(f->head.kind), 0, f->kept.size);
}

void flight_drop_kept(struct flights *t, struct flight *f)
{
	/* The kind must not change while there is a copy. */
	account_count(t->accounts, f->account, flights_kept_limit(f->head.kind), f->kept.size, 0);
	buf_clear(&f->kept);
	f->token_bytes = 0;
	if (f->kept.cap > KEPT_CAP)
		buf_free(&f->kept);
}

struct bytes flight_operation(const struct flight *f)
{
	return buf_bytes_from(&f->kept, f->token_bytes);
}

size_t flights_kept(const struct flights *t, enum request_kind kind)
{
	return t->accounts->totals[flights_kept_limit(kind)];
}

const char *flight_dismissal(const struct flight *f)
{
	return f->head.kind == REQUEST_LOCK ? "this HTTP worker is stopping; ask for the lock again"
					    : "this HTTP worker is stopping; ask again";
}
