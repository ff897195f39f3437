#include "tests/sim/universe.h"

static size_t lock_number(struct bytes name)
{
	return (size_t)(name.data[name.size - 1] - '0') % LOCKS;
}

static void check_grant(struct universe *u, const struct kv_record *lock)
{
	const struct model_point *p = model_last(&u->model);
	uint64_t *granted = &u->locks.granted[lock_number(lock->key)];
	size_t claims = 0;

	lease_law(u, lock->lease, lock->create > *granted, "token: it is not above the earlier ones");
	*granted = lock->create;
	for (size_t k = 0; k < p->item_count; k++) {
		const struct model_item *i = &p->items[k];

		if (i->kind == ITEM_CLAIM && !i->ended && bytes_equal(i->name, lock->key) && claims++ == 0)
			lease_law(
			    u, lock->lease, i->lease == lock->lease, "in order: an earlier waiter is passed");
	}
	u->deeds.cases[CASE_LOCK_CONTESTED] += claims > 1;
}

/* Its holder may still release it, but that changes no key. */
static void check_release(struct universe *u, const struct kv_record *lock)
{
	const struct model_point *p = model_last(&u->model);
	const struct model_item *lease = model_item(p - 1, ITEM_LEASE, lock->lease, bytes_text(""));

	if (p->changes - p[-1].changes >= KV_PART_KEYS_MAX)
		lease_law(u, lock->lease, model_item(p, ITEM_CLAIM, lock->lease, lock->key) == NULL,
		    "last: a lock goes before the keys of its lease");
	u->deeds.cases[CASE_GRANT_UNCONFIRMED] +=
	    model_is_unconfirmed(model_item(p - 1, ITEM_CLAIM, lock->lease, lock->key), lease);
	u->deeds.cases[CASE_LOCK_LAST] += lease != NULL && lease->ended;
}

static void check_fenced(struct universe *u, const struct kv_record *r)
{
	struct reader reader = reader_of(r->value);
	uint64_t token = wire_get_u64(&reader), *fenced = &u->locks.fenced[lock_number(r->key)];

	lease_law(u, 0, token >= *fenced, "fenced: a write follows one with a higher token");
	*fenced = token;
	u->deeds.cases[CASE_FENCE_PASSED]++;
}

void lock_laws_on_change(struct universe *u, const struct kv_record *was, const struct kv_record *is)
{
	if (model_is_within(is->key, SCOPE_PREFIX, bytes_text(LOCK_GUARDED), bytes_text("")))
		check_fenced(u, is);
	else if (model_is_lock(is->key) && is->version == 1)
		check_grant(u, is);
	else if (model_is_lock(is->key) && is->version == 0)
		check_release(u, was);
}

void lock_laws_on_told(
    struct universe *u, const struct sending *s, struct bytes name, const struct kv_lock *lock)
{
	const struct model_point *p;
	bool held = false;

	for (uint64_t index = s->committed; !held && (p = model_at_index(&u->model, index)) != NULL;
	    index++) {
		struct kv_record r = model_get(&u->model, name, p->revision);
		const struct model_item *lease = model_live_lease(p, r.lease);

		held = r.create == lock->token && r.lease == lock->lease && lease != NULL &&
		       !model_is_unconfirmed(model_item(p, ITEM_CLAIM, r.lease, name), lease);
	}
	lease_law(u, lock->lease, held, "held: a client is given a lock that is not its own");
}
