#include "worker/http/sharing/shares.h"

static void release_holding(struct shares *all, struct holding *h)
{
	struct share *share = h->share;

	TAILQ_REMOVE(&share->holdings, h, in_share);
	all->total -= h->amount;
	share->amount -= h->amount;
	if (share->amount == 0)
		LIST_REMOVE(share, in_shares);
	*h = (struct holding){ 0 };
}

static void add_holding(struct shares *all, struct share *share, struct holding *h)
{
	if (share->amount == 0) {
		TAILQ_INIT(&share->holdings);
		LIST_INSERT_HEAD(&all->holders, share, in_shares);
	}
	TAILQ_INSERT_TAIL(&share->holdings, h, in_share);
	h->share = share;
}

void shares_set(struct shares *all, struct share *share, struct holding *h, size_t amount)
{
	if (h->share != NULL && (amount == 0 || h->share != share))
		release_holding(all, h);
	if (amount == 0)
		return;
	if (h->share == NULL)
		add_holding(all, share, h);
	all->total = all->total - h->amount + amount;
	share->amount = share->amount - h->amount + amount;
	h->amount = amount;
}

struct share *shares_largest(const struct shares *all)
{
	struct share *largest = LIST_FIRST(&all->holders), *share;

	LIST_FOREACH (share, &all->holders, in_shares)
		if (share->amount > largest->amount)
			largest = share;
	return largest;
}

struct holding *share_oldest(const struct share *share)
{
	return TAILQ_FIRST(&share->holdings);
}

struct holding *share_newest(const struct share *share)
{
	return TAILQ_LAST(&share->holdings, holdings);
}
