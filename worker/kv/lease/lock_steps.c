#include "worker/kv/lease/lock_steps.h"

#include "worker/kv/lease/expiry.h"
#include "worker/kv/lease/leases.h"
#include "worker/kv/lease/locks.h"

static struct row claim_row_of(const struct kv_step *s)
{
	return (struct row){ ROW_CLAIM, s->lease, s->key };
}

static uint32_t count_waiters(struct run *r, struct bytes name, uint64_t from_arrival)
{
	return (uint32_t)rows_count(r, (struct row){ ROW_WAITER, from_arrival, name });
}

enum err step_get_lock(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct kv_lock told = { .waiters = count_waiters(r, s->key, 0) };
	struct lease_record lease;
	struct claim_record claim;
	struct record lock;

	if (s->lease != 0 && lease_is_alive(r, s->lease, &lease) && claim_read(r, claim_row_of(s), &claim)) {
		said->count = claim.arrival == 0 && !claim_is_unconfirmed(&claim, &lease);
		if (claim.arrival != 0)
			told.place = told.waiters - count_waiters(r, s->key, claim.arrival + 1);
	}
	if (!run_read_record(r, TABLE_LOCKS, s->key, &lock))
		told.delayed = !lock_is_vacant(r, s->key);
	told.token = lock.create;
	told.lease = lock.lease;
	told.value = lock.value;
	kv_lock_put(r->out, &told);
	return r->error;
}

enum err lock_page_add_waiters(struct run *r, size_t start)
{
	struct buf page = { 0 };
	struct kv_record lock;

	buf_append(&page, buf_bytes_from(r->out, start));
	r->out->size = start;
	for (struct reader locks = reader_of(buf_bytes(&page));
	    locks.left > 0 && kv_record_get(&locks, &lock);) {
		kv_record_put(r->out, &lock);
		wire_put_u32(r->out, count_waiters(r, lock.key, 0));
	}
	buf_free(&page);
	return r->error;
}

/* If the waiter's node dies, a lease of the lock's own ends by itself. The client may go on renewing any other. */
static void limit_wait(struct run *r, const struct kv_step *s, const struct claim_record *claim)
{
	if (claim->arrival != 0 && !claim->own)
		row_set_deadline(
		    r, (struct row){ ROW_WAIT_DEADLINE, s->lease, s->key }, r->time_ms + s->wait_ms);
}

static void make_claim(struct run *r, const struct kv_step *s)
{
	struct claim_record claim = { .ticket = s->number,
		.delay_ms = s->delay_ms,
		.caller = r->caller,
		.own = s->ttl_ms != 0,
		.sign_on = s->after,
		.value = s->value };
	uint32_t waiters = count_waiters(r, s->key, 0);
	bool granted = waiters == 0 && lock_is_vacant(r, s->key);

	if (!granted && s->wait_ms == 0)
		return;
	if (waiters >= KV_WAITERS_MAX) {
		run_ok(r, budget_exceed(&r->budget, BOUND_WAITERS));
		return;
	}
	if (claim.own)
		lease_create(r, s->lease, (struct lease_record){ .ttl_ms = s->ttl_ms, .flags = LEASE_WAITS });
	if (granted) {
		lock_grant(r, claim_row_of(s), claim);
		return;
	}
	claim.arrival = r->index;
	claim_write(r, claim_row_of(s), &claim);
	row_write_number(r, (struct row){ ROW_WAITER, claim.arrival, s->key }, s->lease);
	limit_wait(r, s, &claim);
}

enum err step_lock(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct lease_record lease;
	struct claim_record claim;

	if (s->ttl_ms == 0 || lease_read(r, s->lease, &lease))
		lease_require_to_attach(r, s);
	if (!claim_read(r, claim_row_of(s), &claim)) {
		make_claim(r, s);
	} else if (s->wait_ms != 0 || claim.arrival == 0) {
		/* This request takes the claim over, so a late withdrawal of the one before does nothing. */
		claim.ticket = s->number;
		claim.caller = r->caller;
		if (claim.arrival != 0)
			claim.sign_on = s->after;
		claim_write(r, claim_row_of(s), &claim);
		limit_wait(r, s, &claim);
	}
	return step_get_lock(r, s, said);
}

static bool is_lease_bare(struct run *r, uint64_t id)
{
	return rows_next_number(r, (struct row){ .kind = ROW_ATTACHED, .number = id }) == 0 &&
	       rows_next_number(r, (struct row){ .kind = ROW_CLAIM, .number = id }) == 0;
}

static void give_up_claim(struct run *r, struct row at)
{
	struct lease_record lease;

	if (!claim_drop(r, at, false) || !lease_is_alive(r, at.number, &lease))
		return;
	/* A grant on this lock gives no right to the other keys and locks of its holder. */
	if (r->permit.limited == NULL || is_lease_bare(r, at.number) || lease_require(r, at.number, &lease))
		expiry_end_lease(r, at.number, lease);
}

static bool require_holder(struct run *r, const struct kv_step *s, struct record *lock)
{
	run_read_record(r, TABLE_LOCKS, s->key, lock);
	r->holder = lock->create;
	return run_ok(r, lock->create == s->number ? ERR_OK : ERR_NOT_HOLDER);
}

enum err step_unlock(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct record lock;

	if (require_holder(r, s, &lock))
		give_up_claim(r, (struct row){ ROW_CLAIM, lock.lease, s->key });
	return step_get_lock(r, s, said);
}

enum err step_proclaim(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct record lock;

	if (require_holder(r, s, &lock)) {
		lock.value = s->value;
		run_write_version(r, TABLE_LOCKS, s->key, lock);
	}
	return step_get_lock(r, s, said);
}

static void confirm_grant(struct run *r, struct row at)
{
	struct lease_record lease;
	struct claim_record claim;

	if (lease_is_alive(r, at.number, &lease) && claim_read(r, at, &claim) &&
	    claim_is_unconfirmed(&claim, &lease))
		claim_write(r, at, &claim);
}

/* A lock that was granted to the client's lease stays: the client may have learned of the grant by another request. */
enum err step_withdraw(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct claim_record claim;

	if (claim_read(r, claim_row_of(s), &claim) && claim.ticket == s->number &&
	    (claim.arrival != 0 || (claim.own && (s->options & KV_ABANDON) != 0)))
		give_up_claim(r, claim_row_of(s));
	else if ((s->options & KV_ABANDON) == 0)
		confirm_grant(r, claim_row_of(s));
	return step_get_lock(r, s, said);
}
