#include "worker/kv/lease/leases.h"

#include "worker/kv/hash.h"

struct row lease_row(uint64_t id)
{
	return (struct row){ .kind = ROW_LEASE, .number = id };
}

bool lease_read(struct run *r, uint64_t id, struct lease_record *out)
{
	struct bytes encoded;

	return row_read(r, lease_row(id), &encoded) && run_ok(r, lease_record_get(encoded, out));
}

bool lease_is_alive(struct run *r, uint64_t id, struct lease_record *out)
{
	return lease_read(r, id, out) && (out->flags & LEASE_ENDED) == 0;
}

bool lease_require(struct run *r, uint64_t id, struct lease_record *out)
{
	if (!lease_is_alive(r, id, out))
		return run_ok(r, ERR_NO_LEASE);
	/* A client must not lose the leases that it made before it got a token. */
	return out->owner == 0 || run_ok(r, permit_lease(&r->permit, out->owner));
}

void lease_require_to_attach(struct run *r, const struct kv_step *s)
{
	struct lease_record lease;
	bool is_checked;

	if (!lease_require(r, s->lease, &lease))
		return;
	if (r->kv->meta.level >= FEATURE_LEVEL_RENEWALS)
		is_checked = lease.owner == 0;
	else
		is_checked = s->kind == STEP_PUT && principal_is_etcd_user(r->permit.limited);
	if (is_checked && s->lease != r->checked_lease)
		run_ok(r, permit_lease_keys(
			      &r->permit, lease_count_ungranted(r, s->lease, ROW_ATTACHED, RIGHT_WRITE)));
	/* Or a stranger's key would keep the holder of a lock from renewing. */
	if (is_checked && r->permit.is_strict)
		run_ok(r, permit_lease_keys(
			      &r->permit, lease_count_ungranted(r, s->lease, ROW_CLAIM, RIGHT_WRITE)));
}

/* A lease is *public* if it has no owner, and existed when access control was switched on or the state came from etcd, unless a
 * user made it under access control. Its client may have no credential (docs/decisions/0083). */
static bool lease_is_public(const struct principals *all, const struct lease_record *lease)
{
	if ((lease->flags & LEASE_OF_USER) != 0)
		return false;
	/* An import from etcd writes its leases and the switch at one index. */
	return (lease->flags & LEASE_PUBLIC) != 0 ||
	       (lease->owner == 0 && lease->written <= principals_enforced(all));
}

enum err lease_permit_step(const struct principals *all, const struct permit *p, const struct kv_step *s,
    const struct lease_record *lease)
{
	return (s->options & KV_IF_PUBLIC) == 0 || lease_is_public(all, lease) ? ERR_OK : permit_leases(p);
}

bool lease_is_guarded_by_keys(
    const struct principals *all, const struct permit *p, const struct lease_record *lease)
{
	return p->is_strict && lease->owner == 0 && !lease_is_public(all, lease);
}

/* Counts the rows of a lease in some ranges. It halves those, so that many ranges without rows cost little. */
static uint64_t count_rows_within(struct run *r, struct row row, const struct range *ranges, size_t count)
{
	uint64_t between;

	row.name = ranges[0].from;
	between = rows_count(r, row);
	if ((row.name = ranges[count - 1].to).size > 0)
		between -= rows_count(r, row);
	if (between == 0 || count == 1)
		return between;
	between = count_rows_within(r, row, ranges, count / 2);
	return between + count_rows_within(r, row, ranges + count / 2, count - count / 2);
}

uint64_t lease_count_ungranted(struct run *r, uint64_t lease, enum row_kind kind, unsigned rights)
{
	const struct principal *p = r->permit.limited;
	const struct row row = { .kind = kind, .number = lease };
	struct coverage granted;
	uint64_t count;

	if (p == NULL || (count = rows_count(r, row)) == 0)
		return 0;
	granted =
	    reach_within(p->reach, kind == ROW_CLAIM ? REALM_LOCKS : REALM_KEYS, rights, (struct range){ 0 });
	return granted.count == 0 ? count : count - count_rows_within(r, row, granted.ranges, granted.count);
}

uint64_t lease_count_ungranted_holdings(struct run *r, uint64_t lease, unsigned rights)
{
	return lease_count_ungranted(r, lease, ROW_ATTACHED, rights) +
	       lease_count_ungranted(r, lease, ROW_CLAIM, rights);
}

uint64_t lease_life_ms(const struct lease_record *lease)
{
	/* If the waiter's node dies, the waiter must not stay in line for hours. */
	if ((lease->flags & LEASE_WAITS) != 0 && lease->ttl_ms > KV_WAITING_TTL_MS_MAX)
		return KV_WAITING_TTL_MS_MAX;
	return lease->ttl_ms;
}

struct kv_lease lease_with_whole_time(uint64_t id, const struct lease_record *lease)
{
	return (
	    struct kv_lease){ id, lease->ttl_ms, lease_life_ms(lease), (lease->flags & LEASE_DETACHES) != 0 };
}

static void write_lease(struct run *r, uint64_t id, struct lease_record lease, uint64_t slack_ms)
{
	lease.written = r->index;
	lease.until_ms = lease_life_ms(&lease) < KV_LONG_LEASE_MS ? 0 : r->time_ms + lease.ttl_ms + slack_ms;
	buf_clear(&r->kv->scratch);
	lease_record_put(&r->kv->scratch, &lease);
	row_write(r, lease_row(id), buf_bytes(&r->kv->scratch));
}

/* Ids are scattered, so that they do not meet those that clients choose, and a mistyped id names no other lease. */
uint64_t lease_choose_id(struct run *r)
{
	struct lease_record other;
	uint8_t seed[24];
	uint64_t id;

	wire_store_u64(seed, r->index);
	wire_store_u64(seed + 8, r->time_ms);
	do {
		wire_store_u64(seed + 16, r->id_seed++);
		id = hash_bytes(bytes_of(seed, sizeof(seed))).low & KV_LEASE_ID_MAX;
	} while (id == 0 || lease_read(r, id, &other));
	return id;
}

void lease_create(struct run *r, uint64_t id, struct lease_record lease)
{
	const struct principals *all = r->kv->principals;
	const bool is_user = principal_is_etcd_user(principal_by_number(all, r->caller.principal));
	struct lease_record other;

	r->kv->tally.leases_granted++;
	lease.owner = is_user ? 0 : r->caller.principal;
	if (is_user && principals_enforced(all) != 0 && r->kv->meta.level >= FEATURE_LEVEL_RENEWALS)
		lease.flags |= LEASE_OF_USER;
	if (lease_read(r, id, &other))
		run_ok(r, ERR_LEASE_EXISTS);
	else if (rows_count(r, lease_row(0)) >= KV_LEASES_MAX)
		run_ok(r, budget_exceed(&r->budget, BOUND_LEASES));
	else /* without slack, because many long leases are never renewed */
		write_lease(r, id, lease, 0);
}

void lease_update(struct run *r, uint64_t id, struct lease_record lease)
{
	/* The new index would hide that. */
	if (r->kv->meta.level >= FEATURE_LEVEL_RENEWALS && lease_is_public(r->kv->principals, &lease))
		lease.flags |= LEASE_PUBLIC;
	write_lease(r, id, lease, KV_LONG_LEASE_SLACK_MS);
}
