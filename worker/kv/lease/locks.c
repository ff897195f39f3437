#include "worker/kv/lease/locks.h"

#include "worker/kv/lease/leases.h"

static struct row delay_row(struct bytes name)
{
	return (struct row){ ROW_DELAY_DEADLINE, 0, name };
}

bool claim_read(struct run *r, struct row at, struct claim_record *out)
{
	struct bytes encoded;

	return row_read(r, at, &encoded) && run_ok(r, claim_record_get(encoded, out));
}

static void store_claim(struct run *r, struct row at, const struct claim_record *claim)
{
	buf_clear(&r->kv->scratch);
	claim_record_put(&r->kv->scratch, claim);
	row_write(r, at, buf_bytes(&r->kv->scratch));
}

void claim_write(struct run *r, struct row at, const struct claim_record *claim)
{
	struct lease_record lease;

	store_claim(r, at, claim);
	if (!claim->own || !lease_read(r, at.number, &lease))
		return;
	if (claim->arrival == 0)
		lease.flags &= ~(uint64_t)LEASE_WAITS;
	lease_update(r, at.number, lease);
}

bool claim_is_unconfirmed(const struct claim_record *claim, const struct lease_record *lease)
{
	return claim->own && claim->arrival == 0 && (lease->flags & LEASE_WAITS) != 0;
}

static void leave_line(struct run *r, struct row at, const struct claim_record *claim)
{
	row_delete(r, (struct row){ ROW_WAITER, claim->arrival, at.name });
	row_set_deadline(r, (struct row){ ROW_WAIT_DEADLINE, at.number, at.name }, 0);
}

bool claim_drop(struct run *r, struct row at, bool unclean)
{
	struct claim_record claim;

	if (!claim_read(r, at, &claim))
		return false;
	row_delete(r, at);
	if (claim.arrival != 0) {
		leave_line(r, at, &claim);
		return claim.own;
	}
	run_delete(r, TABLE_LOCKS, at.name);
	if (unclean && claim.delay_ms > 0)
		row_set_deadline(r, delay_row(at.name), r->time_ms + claim.delay_ms);
	wire_put_bytes(&r->vacated, at.name);
	return claim.own;
}

bool lock_is_vacant(struct run *r, struct bytes name)
{
	struct bytes record;

	return !run_read(r, TABLE_LOCKS, name, &record) && !row_read(r, delay_row(name), &record);
}

/* Returns the holder's claim, which is not written yet. */
static struct claim_record make_holder(struct run *r, struct row at, struct claim_record claim)
{
	run_write_version(r, TABLE_LOCKS, at.name,
	    (struct record){ .create = r->revision, .lease = at.number, .value = claim.value });
	if (claim.arrival != 0)
		leave_line(r, at, &claim);
	claim.arrival = 0;
	claim.sign_on = claim.value = (struct bytes){ NULL, 0 };
	return claim;
}

void lock_grant(struct run *r, struct row at, struct claim_record claim)
{
	claim = make_holder(r, at, claim);
	claim_write(r, at, &claim);
}

/* The waiter's node may be dead, so a lease that was made for the lock stays short until the node confirms the grant. */
static void grant_from_line(
    struct run *r, struct row at, struct claim_record claim, const struct lease_record *lease)
{
	claim = make_holder(r, at, claim);
	if (r->kv->meta.level >= FEATURE_LEVEL_CONFIRMED_GRANTS && lease->ttl_ms > KV_WAITING_TTL_MS_MAX)
		store_claim(r, at, &claim);
	else
		claim_write(r, at, &claim);
}

void lock_end_delay(struct run *r, struct bytes name)
{
	row_set_deadline(r, delay_row(name), 0);
	wire_put_bytes(&r->vacated, name);
}

static void grant_to_first_waiter(struct run *r, struct bytes name)
{
	struct row waiter = { ROW_WAITER, 0, name };
	struct lease_record lease;
	struct claim_record claim;

	while ((waiter.number = rows_next_number(r, waiter)) != 0) {
		struct row at = { ROW_CLAIM, row_read_number(r, waiter), name };

		/* A lease that ends in parts keeps its claims until the last part. */
		if (lease_is_alive(r, at.number, &lease) && claim_read(r, at, &claim)) {
			if (permit_keeps_waiter(r->kv->principals, claim.caller, name) &&
			    !sign_on_has_ended(
				r->kv->principals, claim.sign_on, claim.caller, r->kv->entry_wall_ms)) {
				grant_from_line(r, at, claim, &lease);
				return;
			}
			if (claim_drop(r, at, false)) {
				lease.flags |= LEASE_ENDED;
				lease_update(r, at.number, lease);
			}
		}
		row_delete(r, waiter);
	}
}

void locks_hand_over(struct run *r)
{
	view_present(r->view, r->changes);
	for (struct reader names = reader_of(buf_bytes(&r->vacated)); names.left > 0;) {
		struct bytes name = wire_get_bytes(&names);

		if (lock_is_vacant(r, name))
			grant_to_first_waiter(r, name);
	}
}

void locks_list_affected(const struct kv_changes *changes, struct buf *leases)
{
	if (!kv_changes_touch(changes, TABLE_LOCKS) && !kv_changes_touch(changes, TABLE_LEASES))
		return;
	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);
		struct record lock;

		if (c.table == TABLE_LOCKS && c.old_record.size == 0 &&
		    record_get(c.new_record, &lock) == ERR_OK)
			wire_put_u64(leases, lock.lease);
		else if (c.table == TABLE_LEASES && c.new_record.size == 0 &&
			 row_of_key(c.key).kind == ROW_CLAIM)
			wire_put_u64(leases, row_of_key(c.key).number);
	}
}
