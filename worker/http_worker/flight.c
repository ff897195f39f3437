#include "worker/http_worker/flight.h"

#include <assert.h>
#include <stdlib.h>

#include "common/wire.h"

/* A slot keeps a buffer up to this size for its next request. Larger buffers are freed. */
#define KEPT_CAP 1024

enum kept_total { KEPT_WATCHES, KEPT_LOCKS, KEPT_OTHERS, KEPT_TOTALS };

struct flights {
	struct flight *slots;
	uint32_t *vacant; /* a stack, so that the next request gets a slot that is still in the CPU's cache */
	size_t max, touched, vacant_count, count; /* touched: slots that were ever used */
	size_t kept[KEPT_TOTALS];
};

struct flights *flights_new(size_t max)
{
	struct flights *t = xcalloc(1, sizeof(*t));

	assert(max < UINT32_MAX);
	t->slots = xcalloc(max, sizeof(*t->slots));
	t->vacant = xreallocarray(NULL, max, sizeof(*t->vacant));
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

static size_t slot_of(uint64_t id)
{
	return (uint32_t)id;
}

struct flight *flights_add(struct flights *t, size_t spare)
{
	struct flight *f;
	size_t slot;

	if (t->count + spare >= t->max)
		return NULL;
	slot = t->vacant_count > 0 ? t->vacant[--t->vacant_count] : t->touched++;
	f = &t->slots[slot];
	*f = (struct flight){ .id = ((f->id >> 32) + 1) << 32 | slot, .used = true, .kept = f->kept };
	t->count++;
	return f;
}

struct flight *flights_find(const struct flights *t, uint64_t id)
{
	struct flight *f = slot_of(id) < t->touched ? &t->slots[slot_of(id)] : NULL;

	return f != NULL && f->used && f->id == id ? f : NULL;
}

void flights_remove(struct flights *t, struct flight *f)
{
	assert(f->used);
	flight_drop_kept(t, f);
	blob_unref(f->caller);
	f->caller = NULL;
	free(f->audit);
	f->audit = NULL;
	f->used = false;
	f->call = NULL;
	t->vacant[t->vacant_count++] = (uint32_t)slot_of(f->id);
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

		if (f->used)
			return f;
	}
	return NULL;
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
}

void flight_drop_kept(struct flights *t, struct flight *f)
{
	t->kept[total_of_kind(f->kind)] -= f->kept.size;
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
