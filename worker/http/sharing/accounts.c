#include "worker/http/sharing/accounts.h"

#include "common/mem.h"

/* uthash's own function takes a hundred instructions. Its buckets follow the low bits, so those must depend on the whole flow. */
static unsigned hash_account_key(struct account_key key)
{
	return flow_bucket(key.flow ^ key.flow >> 32, 32) + (unsigned)key.standing;
}

struct account *account_find(const struct accounts *all, struct account_key key)
{
	struct account *a;

	HASH_FIND_BYHASHVALUE(hh, all->table, &key, sizeof(key), hash_account_key(key), a);
	return a;
}

struct account *account_ref(struct accounts *all, struct account_key key)
{
	struct account *a = account_find(all, key);

	if (a == NULL) {
		a = xcalloc(1, sizeof(*a));
		a->key = key;
		a->time.flow = key.flow;
		HASH_ADD_BYHASHVALUE(hh, all->table, key, sizeof(key), hash_account_key(key), a);
	}
	a->references++;
	return a;
}

void account_unref(struct accounts *all, struct account *a)
{
	if (--a->references > 0)
		return;
	HASH_DEL(all->table, a);
	for (size_t i = 0; i < ACCOUNT_LIMITS; i++)
		assert(a->shares[i].amount == 0 && (all->table != NULL || all->totals[i] == 0));
	free(a);
}

/* --- sockets --- */

bool accounts_judge_source(const struct accounts *all, struct source *source, size_t most)
{
	const struct account_key key = account_key_of(source);
	const struct account *a = most > 0 && key.flow != FLOW_UNIX ? account_find(all, key) : NULL;

	source->excess = a != NULL && a->sockets[false] >= most;
	return !source->excess || a->sockets[true] < ACCOUNT_EXCESS_MAX;
}

struct account *account_connect(struct accounts *all, const struct source *source)
{
	struct account *a = account_ref(all, account_key_of(source));

	a->sockets[source->excess]++;
	return a;
}

void account_disconnect(struct accounts *all, struct account *a, const struct source *source)
{
	assert(a->sockets[source->excess] > 0);
	a->sockets[source->excess]--;
	account_unref(all, a);
}

/* --- holdings --- */

void account_hold(struct accounts *all, struct account *a, enum limit which, struct holding *h, size_t amount)
{
	struct share *share;

	assert(which < ACCOUNT_LIMITS);
	share = &a->shares[which];
	if (h->amount == 0 && amount > 0) {
		if (share->amount == 0) {
			TAILQ_INIT(&share->holdings);
			LIST_INSERT_HEAD(&all->holders[which], a, shares[which].in_holders);
		}
		TAILQ_INSERT_TAIL(&share->holdings, h, in_share);
	} else if (h->amount > 0 && amount == 0) {
		TAILQ_REMOVE(&share->holdings, h, in_share);
		if (share->amount == h->amount)
			LIST_REMOVE(a, shares[which].in_holders);
	}
	account_count(all, a, which, h->amount, amount);
	h->amount = amount;
}

struct account *accounts_largest(const struct accounts *all, enum limit which)
{
	struct account *largest = LIST_FIRST(&all->holders[which]), *a;
	size_t sum = 0;

	LIST_FOREACH (a, &all->holders[which], shares[which].in_holders) {
		sum += a->shares[which].amount;
		if (a->shares[which].amount > largest->shares[which].amount)
			largest = a;
	}
	assert(sum == all->totals[which]);
	return largest;
}

void *account_oldest(const struct account *a, enum limit which)
{
	return TAILQ_FIRST(&a->shares[which].holdings)->owner;
}

void *account_newest(const struct account *a, enum limit which)
{
	return TAILQ_LAST(&a->shares[which].holdings, holdings)->owner;
}
