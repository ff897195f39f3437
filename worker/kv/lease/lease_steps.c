#include "worker/kv/lease/lease_steps.h"

#include "worker/kv/lease/expiry.h"
#include "worker/kv/lease/leases.h"
#include "worker/kv/lease/sessions.h"
#include "worker/kv/lease/timers.h"

/* The result of a write must be the same on all nodes, and only the leader has timers. */
static void tell_lease(struct run *r, uint64_t id, const struct lease_record *lease)
{
	struct kv_lease told = lease_with_whole_time(id, lease);

	if (r->changes == NULL)
		told.left_ms = timers_left(r->kv->timers, timers_deadline(r->kv->timers, id, lease));
	kv_lease_put(r->out, &told);
}

enum err step_grant(struct run *r, const struct kv_step *s)
{
	struct lease_record lease = { .ttl_ms = s->ttl_ms,
		.flags = (s->options & KV_DETACH) != 0 ? LEASE_DETACHES : 0 };
	uint64_t id = s->lease != 0 ? s->lease : lease_choose_id(r);

	lease_create(r, id, lease);
	tell_lease(r, id, &lease);
	return r->error;
}

static bool require_lease_of_step(struct run *r, const struct kv_step *s, struct lease_record *lease)
{
	if ((s->options & KV_SESSION) != 0 && !session_is_alive(r, s->lease, lease))
		return run_ok(r, ERR_NO_LEASE);
	return lease_require(r, s->lease, lease) &&
	       run_ok(r, lease_permit_step(r->kv->principals, &r->permit, s, lease));
}

enum err step_renew(struct run *r, const struct kv_step *s)
{
	struct lease_record lease;

	if (!require_lease_of_step(r, s, &lease))
		return r->error;
	if (lease_is_guarded_by_keys(r->kv->principals, &r->permit, &lease) &&
	    !run_ok(
		r, permit_lease_keys(&r->permit, lease_count_ungranted_holdings(r, s->lease, RIGHT_WRITE))))
		return r->error;
	if (r->changes != NULL) {
		lease_update(r, s->lease, lease);
	} else {
		timers_load(r->kv->timers, s->lease, &lease);
		if (lease_is_guarded_by_keys(r->kv->principals, &r->permit, &lease))
			timers_note_renewer(r->kv->timers, s->lease, r->permit.limited);
		run_ok(r, timers_renew(r->kv->timers, s->lease, &lease));
	}
	if ((s->options & KV_SESSION) != 0)
		session_append(r, s->lease);
	else
		tell_lease(r, s->lease, &lease);
	return r->error;
}

/* A lease from etcd, or from before access control, has no owner. As in etcd, whoever may delete all that it holds may end it. */
static bool may_end_unowned_lease(struct run *r, uint64_t id, const struct lease_record *lease)
{
	return lease->owner == 0 && r->kv->meta.level >= FEATURE_LEVEL_UNOWNED_LEASES &&
	       lease_count_ungranted(r, id, ROW_ATTACHED, RIGHT_WRITE) == 0 &&
	       lease_count_ungranted(r, id, ROW_CLAIM, RIGHT_WRITE) == 0;
}

/* An unowned lease without keys could be anybody's, so only those who know its id can end it. etcd lists it. */
static bool is_lease_listed(struct run *r, uint64_t id, const struct lease_record *lease)
{
	if (r->permit.is_strict && lease->owner == 0 && lease_count_ungranted_holdings(r, id, RIGHT_READ) > 0)
		return false;
	return permit_lease(&r->permit, lease->owner) == ERR_OK ||
	       (lease->owner == 0 && principal_is_etcd_user(r->permit.limited)) ||
	       (may_end_unowned_lease(r, id, lease) &&
		   rows_count(r, (struct row){ .kind = ROW_ATTACHED, .number = id }) > 0);
}

/* If the lease was written after the leader decided, its time has begun again, or it is a new lease with the same id. If
 * the entry is full, the leader proposes the end again. */
static bool is_still_due(struct run *r, const struct kv_step *s, struct lease_record *lease)
{
	return expiry_has_place_for(r, s->lease) && lease_read(r, s->lease, lease) &&
	       lease->written == s->number;
}

enum err step_revoke(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct lease_record lease;

	if (s->number == 0 ? !require_lease_of_step(r, s, &lease) : !is_still_due(r, s, &lease))
		return r->error;
	if (!may_end_unowned_lease(r, s->lease, &lease) && !run_ok(r, permit_lease(&r->permit, lease.owner)))
		return r->error;
	if ((s->options & KV_UNCLEAN) != 0 && (lease.flags & LEASE_ENDED) == 0)
		lease.flags |= LEASE_UNCLEAN;
	r->kv->tally.leases_expired += s->number != 0 && (lease.flags & LEASE_ENDED) == 0;
	said->count = expiry_end_lease(r, s->lease, lease);
	said->more = lease_read(r, s->lease, &lease);
	return r->error;
}

/* Either right allows a client to learn the name of a key, but not in etcd. */
static uint64_t count_hidden_lease_keys(struct run *r, uint64_t id)
{
	return lease_count_ungranted(r, id, ROW_ATTACHED,
	    principal_is_etcd_user(r->permit.limited) ? RIGHT_READ : RIGHT_READ | RIGHT_WRITE);
}

enum err step_get_lease(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const bool is_user = principal_is_etcd_user(r->permit.limited);
	size_t start = r->out->size;
	struct lease_record lease;
	struct row_list list;
	struct row row;

	if (!require_lease_of_step(r, s, &lease))
		return r->error;
	if ((is_user && (s->flags & KV_KEYS_ONLY) != 0) || (s->options & KV_IF_PUBLIC) != 0) {
		tell_lease(r, s->lease, &lease);
		return r->error;
	}
	/* If only this page were judged, a client could spell a hidden key by trying values of `after`. */
	if (!run_ok(r, permit_lease_keys(&r->permit, count_hidden_lease_keys(r, s->lease))))
		return r->error;
	tell_lease(r, s->lease, &lease);
	list = rows_list(r, (struct row){ ROW_ATTACHED, s->lease, s->after }, run_page_keys(r, s));
	for (; r->out->size - start < r->limits->page_bytes && rows_next(&list, &row); said->count++)
		kv_record_put(r->out, &(struct kv_record){ .key = row.name });
	said->more = rows_remain(&list);
	buf_free(&list.keys);
	return r->error;
}

/* Without a record it puts only the id. */
static void put_listed_lease(
    struct run *r, const struct kv_step *s, uint64_t id, const struct lease_record *lease)
{
	bool only_end = (s->flags & KV_KEYS_ONLY) != 0;

	if (only_end && lease != NULL)
		kv_lease_end_put(r->out,
		    &(struct kv_lease_end){ id, timers_deadline(r->kv->timers, id, lease), lease->written });
	else if (only_end)
		kv_lease_end_put(r->out, &(struct kv_lease_end){ .id = id });
	else if (lease != NULL)
		tell_lease(r, id, lease);
	else
		kv_lease_put(r->out, &(struct kv_lease){ .id = id });
}

/* The owner is no secret, because only an admin's list has the leases of other principals. */
static void put_lease_details(struct run *r, uint64_t id, const struct lease_record *lease)
{
	const struct principal *owner = principal_by_number(r->kv->principals, lease->owner);
	struct kv_lease_details details = { .owned = lease->owner != 0,
		.shown = count_hidden_lease_keys(r, id) == 0 };
	const struct row attached = { .kind = ROW_ATTACHED, .number = id };
	struct row_list list = rows_list(r, attached, 1);
	struct row first;

	if (details.owned && owner != NULL)
		details.owner = owner->is.name;
	if (details.shown && rows_next(&list, &first)) {
		details.first_key = first.name;
		details.keys = rows_count(r, attached);
	}
	kv_lease_details_put(r->out, &details);
	buf_free(&list.keys);
}

enum err step_list_leases(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct row_list list = rows_list(
	    r, lease_row(s->lease), r->permit.limited == NULL ? run_page_keys(r, s) : KV_PAGE_SKIPS_MAX);
	struct lease_record lease;
	struct row row = { 0 };
	const size_t end = s->number != 0 ? r->out->size + r->limits->page_bytes : SIZE_MAX;
	bool shown = true;

	while (said->count < run_page_keys(r, s) && r->out->size < end && rows_next(&list, &row)) {
		shown = lease_is_alive(r, row.number, &lease) && is_lease_listed(r, row.number, &lease);
		if (shown)
			put_listed_lease(r, s, row.number, &lease);
		if (shown && s->number != 0)
			put_lease_details(r, row.number, &lease);
		said->count += shown;
	}
	said->more = rows_remain(&list);
	if (said->more && !shown)
		put_listed_lease(r, s, row.number, NULL);
	buf_free(&list.keys);
	return r->error;
}
