#include "worker/kv/txn/guards.h"

#include <assert.h>

#include "worker/kv/record.h"
#include "worker/kv/txn/slice.h"
#include "worker/kv/txn/txn_walk.h"

/* The other kinds of guards are short forms of a compare. */
static struct kv_guard as_compare(struct kv_guard g)
{
	if (guard_is_about_lock(&g)) {
		g.target = TARGET_CREATE;
		g.relation = RELATION_EQUAL;
	} else if (g.kind != GUARD_COMPARE) {
		g.target = g.kind == GUARD_MODIFY ? TARGET_MODIFY : TARGET_VERSION;
		g.relation = g.kind == GUARD_EXISTS ? RELATION_GREATER : RELATION_EQUAL;
	}
	return g;
}

static int order_numbers(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

static int order_target(const struct kv_guard *g, const struct record *record)
{
	switch ((enum kv_target)g->target) {
	case TARGET_CREATE:
		return order_numbers(record->create, g->number);
	case TARGET_MODIFY:
		return order_numbers(record->modify, g->number);
	case TARGET_VERSION:
		return order_numbers(record->version, g->number);
	case TARGET_LEASE:
		if (record->lease > KV_LEASE_ID_MAX && g->number <= KV_LEASE_ID_MAX)
			return -1;
		return order_numbers(record->lease, g->number);
	case TARGET_SIGNED_LEASE:
		return order_numbers(record->lease ^ ~KV_LEASE_ID_MAX, g->number ^ ~KV_LEASE_ID_MAX);
	case TARGET_VALUE:
		return bytes_compare(record->value, g->value);
	}
	assert(false && "a checked target");
}

static bool is_in_set(struct bytes set, uint64_t number)
{
	for (struct reader r = reader_of(set); r.left > 0;)
		if (wire_get_u64(&r) == number)
			return true;
	return false;
}

/* The record of an absent key is all zeros. */
static bool holds(const struct kv_guard *g, const struct record *record)
{
	int order = order_target(g, record);

	if (g->target == TARGET_VALUE && record->version == 0)
		return false;
	switch ((enum kv_relation)g->relation) {
	case RELATION_EQUAL:
		return order == 0;
	case RELATION_UNEQUAL:
		return order != 0;
	case RELATION_LESS:
		return order < 0;
	case RELATION_GREATER:
		return order > 0;
	case RELATION_IN:
		return is_in_set(g->value, record->modify);
	case RELATION_NOT_IN:
		return !is_in_set(g->value, record->modify);
	}
	assert(false && "a checked relation");
}

/* One guard that is being evaluated. */
struct trial {
	struct run *run;
	struct kv_guard guard;
	uint64_t present; /* the modify revision or the token of the last record tried */
	enum err e; /* ERR_CONDITION: the guard does not hold for that record */
};

/* A value that is not cached passes, so that the slice goes on to find the others. */
static void try_record(struct trial *t, struct bytes key, struct bytes encoded)
{
	struct values *values = &t->run->kv->values;
	size_t missed = values->missed.size;
	struct record record = { 0 };

	if (t->guard.target == TARGET_VALUE) {
		t->run->view->work += SLICE_WORK_OF_BYTE * row_record_bytes(encoded);
		if ((t->e = values_load(values, key, &encoded)) != ERR_OK || values->missed.size > missed)
			return;
	}
	if (encoded.size > 0 && (t->e = record_get(encoded, &record)) != ERR_OK)
		return;
	t->present = guard_is_about_lock(&t->guard) ? record.create : record.modify;
	t->e = holds(&t->guard, &record) ? ERR_OK : ERR_CONDITION;
}

/* Every key passes this compare, so the first one settles it for a range of any size. */
static bool asks_existence(const struct kv_guard *g)
{
	return g->target == TARGET_VERSION && g->relation == RELATION_GREATER && g->number == 0;
}

static bool on_compared(void *arg, struct bytes key, struct bytes record)
{
	struct trial *t = arg;

	if ((t->e = budget_visit(&t->run->budget, t->run->kv)) == ERR_OK)
		try_record(t, key, record);
	return t->e == ERR_OK && !asks_existence(&t->guard);
}

static enum err try_guard(struct trial *t)
{
	const struct kv_guard *g = &t->guard;
	struct run *r = t->run;
	struct bytes record = { NULL, 0 };
	enum err e;

	if (guard_is_about_lock(g) && (e = slice_require_present(r)) != ERR_OK)
		return e;
	/* This outcome stands if no key is found. */
	if (!slice_resume(r, &t->e, sizeof(t->e)))
		try_record(t, g->key, record);
	if (g->scope != SCOPE_KEY)
		e = slice_scan(r, range_of((enum kv_scope)g->scope, g->key, g->to, &r->kv->range_end), false,
		    on_compared, t);
	else if ((e = view_get(
		      r->view, guard_is_about_lock(g) ? TABLE_LOCKS : TABLE_KEYS, g->key, &record)) == ERR_OK)
		try_record(t, g->key, record);
	if (e == ERR_OK || e == ERR_NOT_FOUND)
		e = budget_check_view(&r->budget, r->kv);
	return e == ERR_OK ? t->e : slice_pause(r, e, bytes_of(&t->e, sizeof(t->e)));
}

struct guard_place {
	bool has_passed_fences;
	size_t left; /* the bytes of guards that are still to try */
	uint32_t number;
};

/* Evaluates either the fences or the other guards. */
static enum err try_guards(
    struct run *r, struct bytes guards, struct guard_place *place, struct kv_result *head)
{
	while (place->left > 0) {
		struct reader reader =
		    reader_of(bytes_of(guards.data + guards.size - place->left, place->left));
		struct trial t = { .run = r };
		bool is_due = kv_guard_get(&reader, &t.guard) &&
			      (t.guard.kind == GUARD_FENCE) != place->has_passed_fences;
		enum err e = ERR_OK;

		t.guard = as_compare(t.guard);
		if (is_due && (e = try_guard(&t)) == ERR_CONDITION) {
			head->failed_guard = place->number;
			head->present = t.present;
		}
		if (e != ERR_OK)
			return e;
		place->number += is_due;
		place->left = reader.left;
		if (is_due && place->left > 0 && slice_is_over(r))
			return ERR_BUSY;
	}
	return ERR_OK;
}

enum err guards_evaluate(struct run *r, struct bytes guards, struct kv_result *head)
{
	struct guard_place place = { .left = guards.size };
	size_t missed = r->kv->values.missed.size;
	enum err e = ERR_OK;

	slice_resume(r, &place, sizeof(place));
	if (!place.has_passed_fences && (e = try_guards(r, guards, &place, head)) == ERR_OK)
		place = (struct guard_place){ .has_passed_fences = true, .left = guards.size };
	if (e == ERR_CONDITION)
		return ERR_FENCE;
	if (e == ERR_OK)
		e = try_guards(r, guards, &place, head);
	/* A branch may renew a lease, so it must not be chosen by a guess. */
	if ((e == ERR_OK || e == ERR_CONDITION) && r->kv->values.missed.size > missed)
		e = ERR_BUSY;
	return slice_pause(r, e, bytes_of(&place, sizeof(place)));
}
