#include "worker/kv/lease/expiry.h"

#include "worker/kv/lease/leases.h"
#include "worker/kv/lease/locks.h"
#include "worker/kv/lease/sessions.h"
#include "worker/kv/txn/allowance.h"

/* Of one STEP_EXPIRE. Writes wait behind it. Like every constant of apply, it can change only with a feature level. */
#define DEADLINES_MAX 512
/* A watcher gets a revision in one message, and gRPC's clients take 4 MiB by default. So from FEATURE_LEVEL_SMALL_EXPIRY on,
 * what merely ends at the same time shares a revision only up to this size. */
#define SHARED_BYTES_MAX ((size_t)1024 * 1024)
#define EVENT_BYTES 64 /* besides key and value */

/* Has this entry done as much for leases as one part may? */
static bool is_entry_full(const struct run *r)
{
	return r->is_closed || r->ended >= KV_PART_KEYS_MAX || r->ended_bytes >= KV_PART_BYTES_MAX;
}

/* Stops counting beyond `most`. */
static size_t weigh_attached_keys(struct run *r, uint64_t id, size_t most)
{
	struct buf last = { 0 };
	size_t bytes = 0;

	for (bool more = true; more && bytes <= most;) {
		struct row_list list =
		    rows_list(r, (struct row){ ROW_ATTACHED, id, buf_bytes(&last) }, KV_PART_KEYS_MAX);
		struct row row = { 0 };
		struct record record;

		while (bytes <= most && rows_next(&list, &row)) {
			run_read_record(r, TABLE_KEYS, row.name, &record);
			bytes += EVENT_BYTES + row.name.size + record.value_size;
		}
		more = list.more;
		buf_clear(&last);
		buf_append(&last, row.name);
		buf_free(&list.keys);
	}
	buf_free(&last);
	return bytes;
}

bool expiry_has_place_for(struct run *r, uint64_t id)
{
	if (r->kv->meta.level >= FEATURE_LEVEL_SMALL_EXPIRY && r->ended_bytes > 0 && !is_entry_full(r) &&
	    r->ended_bytes + weigh_attached_keys(r, id, SHARED_BYTES_MAX) > SHARED_BYTES_MAX)
		r->is_closed = true;
	return !is_entry_full(r);
}

/* On a full disk the entry ends after fewer keys, and after one at the least. One that did not fit would be refused for ever, and hold up
 * all later ends. With its lease, a delay and their deadlines, a key takes up to five rows, and those of its quotas. Only a lease
 * whose keys take three rows goes on beyond one part. */
static void charge_ended_key(struct run *r, struct bytes key, const struct record *record, bool detaches)
{
	uint64_t row = KV_DELETE_ROW_ROOM +
		       2 * (key.size + record->content_type.size + record->byline.size + EVENT_BYTES);
	uint64_t rows = r->ended < KV_PART_KEYS_MAX ? 5 : 3;

	if (budget_exempts_small(&r->budget, r->kv))
		return;
	r->ended_cost += rows * row + (detaches ? record->value_size : 0);
	r->ended_cost += allowance_for_quotas(r->kv, key, &r->ended_quota);
	r->is_closed |= r->ended_cost >= r->budget.room;
}

static void mark_entry_as_expiry(struct run *r)
{
	struct buf *byline = &r->changes->byline;

	if (byline->size == 0)
		return;
	buf_clear(byline);
	byline_put(byline, &(struct byline){ .wall_ms = r->kv->entry_wall_ms, .is_expiry = true });
}

/* Returns the size of the key and its value. */
static size_t end_key(struct run *r, struct bytes key, bool detaches, bool has_expired)
{
	struct record record;

	if (!(detaches ? run_read_whole(r, key, &record) : run_read_record(r, TABLE_KEYS, key, &record)))
		return 0;
	if (has_expired && r->caller.principal == PRINCIPAL_NODE)
		mark_entry_as_expiry(r);
	charge_ended_key(r, key, &record, detaches);
	r->kv->tally.deletes += !detaches;
	record.lease = 0;
	if (detaches)
		run_write_version(r, TABLE_KEYS, key, record);
	else
		run_delete(r, TABLE_KEYS, key);
	return key.size + record.value_size;
}

/* Ends one part of the keys, those after `last`, and leaves the last of them there. True: none is left. */
static bool end_attached_part(
    struct run *r, uint64_t id, const struct lease_record *lease, struct buf *last, uint64_t *count)
{
	struct row_list list =
	    rows_list(r, (struct row){ ROW_ATTACHED, id, buf_bytes(last) }, KV_PART_KEYS_MAX);
	struct row row = { 0 };
	size_t bytes = 0;
	bool all;

	for (; bytes < KV_PART_BYTES_MAX && !r->is_closed && rows_next(&list, &row); ++*count, r->ended++) {
		bytes += end_key(
		    r, row.name, (lease->flags & LEASE_DETACHES) != 0, (lease->flags & LEASE_UNCLEAN) != 0);
		session_delay_key(r, lease, row.name);
		/* Even if a corrupt state lacks the key, the lease must come to its end. */
		row_delete(r, row);
	}
	r->ended_bytes += bytes;
	all = !rows_remain(&list);
	buf_clear(last);
	buf_append(last, row.name);
	buf_free(&list.keys);
	return all;
}

/* The entry must stay far within its limits, because a refused end would be proposed for ever. A key takes three rows.
 * Which quotas the next part meets is not known here, so charge_ended_key() may close the entry within that part. */
static bool has_room_for_part(const struct run *r, uint64_t count)
{
	uint64_t bytes = r->view->scanned_bytes;

	if (r->kv->meta.level < FEATURE_LEVEL_ETCD || count + KV_PART_KEYS_MAX > r->limits->lease_keys ||
	    bytes >= (uint64_t)KV_LEASE_BYTES_MAX)
		return false;
	return (budget_exempts_small(&r->budget, r->kv) && count < KV_SMALL_DELETE_KEYS_MAX &&
		   bytes < (uint64_t)KV_SMALL_DELETE_BYTES_MAX) ||
	       3 * (count * KV_DELETE_ROW_ROOM + 2 * bytes) < r->budget.room;
}

/* True: none is left. To detach a key writes its value again, and a lock delay takes two rows more, so those are done one
 * part at a time. */
static bool end_attached_keys(struct run *r, uint64_t id, const struct lease_record *lease, uint64_t *count)
{
	bool costly = (lease->flags & LEASE_DETACHES) != 0 || lease->delay_ms > 0, all;
	struct buf last = { 0 };

	do
		all = end_attached_part(r, id, lease, &last, count);
	while (!all && !costly && !r->is_closed && has_room_for_part(r, *count));
	buf_free(&last);
	/* So many changes make later counts costly, as those of a large delete do. */
	if (*count > KV_PART_KEYS_MAX)
		r->budget.deleted += *count;
	return all;
}

/* Marks the lease as ended if it was made for one of the locks. True: no claim is left. */
static bool drop_claims(struct run *r, uint64_t id, struct lease_record *lease, size_t most)
{
	struct row_list list = rows_list(r, (struct row){ .kind = ROW_CLAIM, .number = id }, most);
	struct row row;

	for (; rows_next(&list, &row); r->ended++)
		if (claim_drop(r, row, (lease->flags & LEASE_UNCLEAN) != 0))
			lease->flags |= LEASE_ENDED;
	buf_free(&list.keys);
	return !list.more;
}

uint64_t expiry_end_lease(struct run *r, uint64_t id, struct lease_record lease)
{
	uint64_t count = 0;

	if ((lease.flags & (LEASE_SESSION | LEASE_ENDED)) == LEASE_SESSION)
		session_close(r, id);
	lease.flags |= LEASE_ENDED;
	/* The locks go last, so that the next holder finds no key of this one. */
	if (!is_entry_full(r) && end_attached_keys(r, id, &lease, &count) &&
	    drop_claims(r, id, &lease, KV_PART_KEYS_MAX)) {
		row_delete(r, lease_row(id));
		r->kv->tally.leases_ended++;
	} else {
		lease_update(r, id, lease);
	}
	return count;
}

enum err step_expire(struct run *r)
{
	struct row_list list = rows_list(r, (struct row){ .kind = ROW_DUE }, DEADLINES_MAX);
	size_t most = r->kv->meta.level >= FEATURE_LEVEL_SMALL_EXPIRY ? SHARED_BYTES_MAX : KV_PART_BYTES_MAX;
	size_t bytes = 0;
	struct row due;

	/* Log time is rounded down, so a deadline has passed only in the millisecond after it. */
	while (bytes < most && !r->is_closed && rows_next(&list, &due) && due.number < r->time_ms) {
		struct row deadline = row_of_key(due.name);

		if (deadline.kind == ROW_KEY_DEADLINE)
			bytes += end_key(r, deadline.name, false, true);
		else if (deadline.kind == ROW_DELAY_DEADLINE)
			lock_end_delay(r, deadline.name);
		else if (deadline.kind == ROW_ACQUIRE_DEADLINE)
			row_set_deadline(r, deadline, 0);
		else
			claim_drop(r, (struct row){ ROW_CLAIM, deadline.number, deadline.name }, false);
		/* As above: in a corrupt state the row would stay due for ever. */
		row_delete(r, due);
	}
	buf_free(&list.keys);
	return r->error;
}

uint64_t expiry_restart_next(struct run *r, uint64_t after)
{
	uint64_t id = rows_next_number(r, lease_row(after));
	struct lease_record lease;

	if (!lease_read(r, id, &lease))
		return 0;
	drop_claims(r, id, &lease, SIZE_MAX);
	if (lease.until_ms != 0 || (lease.flags & LEASE_ENDED) != 0)
		lease_update(r, id, lease);
	return id;
}
