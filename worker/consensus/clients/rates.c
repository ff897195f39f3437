#include "worker/consensus/clients/rates.h"

#include <uthash.h>

#include "worker/kv/kv.h"

#define SECOND_NS 1000000000
/* The events of a watch are charged but never refused, so its debt could grow without end. */
#define DEBT_MS_MAX (60 * 60 * 1000)
#define ACCOUNTS_UNSWEPT 64

enum bucket { BUCKET_REQUESTS, BUCKET_RENEWALS, BUCKET_BYTES, BUCKET_COUNT };

struct rate_account {
	uint64_t principal;
	struct instant full[BUCKET_COUNT]; /* when each bucket is full again */
	UT_hash_handle hh;
};

/* Who pays for the answers to a request. */
struct rate_payer {
	uint64_t key[2]; /* client and id */
	uint64_t principal;
	UT_hash_handle hh;
};

static void drop_full_accounts(struct rates *r, struct instant now)
{
	for (struct rate_account *a = r->accounts, *next; a != NULL; a = next) {
		bool full = true;

		next = a->hh.next;
		for (int b = 0; b < BUCKET_COUNT; b++)
			full = full && instant_passed(a->full[b], now);
		if (full) {
			HASH_DEL(r->accounts, a);
			free(a);
		}
	}
	r->sweep_at = 2 * HASH_COUNT(r->accounts) + ACCOUNTS_UNSWEPT;
}

void rates_set(struct rates *r, uint64_t requests, uint64_t bytes)
{
	if (requests != r->requests || bytes != r->bytes)
		drop_full_accounts(r, INSTANT_NEVER);
	r->requests = requests;
	r->bytes = bytes;
}

static struct rate_account *rate_account_of(struct rates *r, uint64_t principal, struct instant now)
{
	struct rate_account *a;

	HASH_FIND(hh, r->accounts, &principal, sizeof(principal), a);
	if (a != NULL)
		return a;
	if (HASH_COUNT(r->accounts) >= r->sweep_at)
		drop_full_accounts(r, now);
	a = xcalloc(1, sizeof(*a));
	a->principal = principal;
	HASH_ADD(hh, r->accounts, principal, sizeof(principal), a);
	return a;
}

static void drain_bucket(struct instant *full, uint64_t amount, uint64_t rate, struct instant now)
{
	if (rate == 0)
		return;
	*full = instant_add(instant_passed(*full, now) ? now : *full,
	    (struct span){ (int64_t)((amount * SECOND_NS + rate - 1) / rate) });
	*full = instant_least(*full, instant_add(now, span_ms(DEBT_MS_MAX)));
}

static uint32_t seconds_empty(struct instant full, struct instant now)
{
	return instant_seconds_until(full, instant_add(now, (struct span){ SECOND_NS - 1 }));
}

static bool is_only_renewal(const struct ipc_request *q)
{
	struct reader r = reader_of(q->operation);
	struct kv_step step;
	struct kv_txn txn;

	if (q->kind != REQUEST_READ || !kv_txn_get(&r, &txn) || txn.guards.size > 0)
		return false;
	r = reader_of(txn.steps);
	return kv_step_get(&r, &step) && step.kind == STEP_RENEW && r.left == 0;
}

static struct rate_verdict charge_account(
    const struct rates *r, struct rate_account *a, enum bucket b, size_t bytes, struct instant now)
{
	uint32_t retry_s;

	if (b != BUCKET_RENEWALS && (retry_s = seconds_empty(a->full[BUCKET_BYTES], now)) > 0)
		return (struct rate_verdict){ retry_s, true };
	if ((retry_s = seconds_empty(a->full[b], now)) > 0)
		return (struct rate_verdict){ retry_s, false };
	drain_bucket(&a->full[b], 1, r->requests, now);
	if (b != BUCKET_RENEWALS)
		drain_bucket(&a->full[BUCKET_BYTES], bytes, r->bytes, now);
	return (struct rate_verdict){ 0 };
}

struct rate_verdict rates_take(
    struct rates *r, uint64_t principal, uint32_t client, const struct ipc_request *q, struct instant now)
{
	enum bucket b = is_only_renewal(q) ? BUCKET_RENEWALS : BUCKET_REQUESTS;
	struct rate_verdict v = { 0 };
	struct rate_payer *p;

	if (q->open)
		return v;
	/* After a restart, all watches and waiters come back at once. They have paid before. */
	if (!q->again)
		v = charge_account(r, rate_account_of(r, principal, now), b, q->operation.size, now);
	if (v.retry_s > 0 || r->bytes == 0 || b == BUCKET_RENEWALS || q->kind == REQUEST_BACKUP)
		return v;
	p = xmalloc(sizeof(*p));
	*p = (struct rate_payer){ .key = { client, q->id }, .principal = principal };
	HASH_ADD(hh, r->payers, key, sizeof(p->key), p);
	return v;
}

static struct rate_payer *find_payer(const struct rates *r, uint32_t client, uint64_t id)
{
	const uint64_t key[2] = { client, id };
	struct rate_payer *p;

	HASH_FIND(hh, r->payers, key, sizeof(key), p);
	return p;
}

static void drop_payer(struct rates *r, struct rate_payer *p)
{
	HASH_DEL(r->payers, p);
	free(p);
}

void rates_answer(struct rates *r, uint32_t client, const struct ipc_answer *a, struct instant now)
{
	struct rate_payer *p = find_payer(r, client, a->id);

	if (p == NULL)
		return;
	drain_bucket(
	    &rate_account_of(r, p->principal, now)->full[BUCKET_BYTES], a->result.size, r->bytes, now);
	if (!a->more || a->error != ERR_OK)
		drop_payer(r, p);
}

void rates_cancel(struct rates *r, uint32_t client, uint64_t id)
{
	struct rate_payer *p = find_payer(r, client, id);

	if (p != NULL)
		drop_payer(r, p);
}

void rates_forget(struct rates *r, uint32_t client)
{
	for (struct rate_payer *p = r->payers, *next; p != NULL; p = next) {
		next = p->hh.next;
		if (p->key[0] == client)
			drop_payer(r, p);
	}
}
