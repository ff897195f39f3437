#include "worker/kv/lease/renewal.h"

#include <stdlib.h>
#include <uthash.h>

#include "common/soft_assert.h"
#include "worker/kv/lease/leases.h"
#include "worker/kv/txn/txn_walk.h"

/* A subject is the id of a lease, its complement for what the lease holds, or the hash of a name. If two subjects are equal,
 * a renewal merely waits. */
#define ANY_PRINCIPAL " any principal"
#define ACCESS_SWITCH " access"

struct hazard {
	uint64_t subject;
	uint64_t index; /* of the last entry that concerns the subject */
	UT_hash_handle hh;
};

/* --- hazards --- */

struct hazard_walk {
	struct hazards *hazards;
	uint64_t index;
};

static struct hazard *find_hazard(const struct hazards *b, uint64_t subject)
{
	struct hazard *found = NULL;

	HASH_FIND(hh, b->by_subject, &subject, sizeof(subject), found);
	return found;
}

static void raise_hazard(const struct hazard_walk *w, uint64_t subject)
{
	struct hazard *hazard = find_hazard(w->hazards, subject);

	soft_assert(hazard == NULL || hazard->index <= w->index);
	if (hazard != NULL)
		HASH_DELETE(hh, w->hazards->by_subject, hazard);
	else
		hazard = xcalloc(1, sizeof(*hazard));
	hazard->subject = subject;
	hazard->index = w->index;
	HASH_ADD(hh, w->hazards->by_subject, subject, sizeof(subject), hazard);
}

/* A grant is no hazard: until it is applied, its lease has no timer. Handing a lock over may end a waiter's lease, which therefore
 * is never renewed here. */
static enum err on_hazard_part(void *arg, const struct txn_part *part)
{
	const struct kv_step *s = part->step;

	/* The state machine refuses such a command. */
	if (part->depth > KV_TXN_DEPTH_MAX)
		return ERR_BAD_REQUEST;
	if (s == NULL)
		return ERR_OK;
	if (s->kind == STEP_REVOKE || s->kind == STEP_WITHDRAW || s->kind == STEP_LOCK)
		raise_hazard(arg, s->lease);
	if (s->lease != 0 && s->key.size > 0)
		raise_hazard(arg, ~s->lease);
	if (s->kind == STEP_UNLOCK)
		raise_hazard(arg, timers_lock_hash(s->key));
	if (s->kind == STEP_PUT_PRINCIPAL || s->kind == STEP_DELETE_PRINCIPAL) {
		raise_hazard(arg, timers_lock_hash(s->key));
		raise_hazard(arg, timers_lock_hash(bytes_text(ANY_PRINCIPAL)));
	}
	if (s->kind == STEP_SET_ACCESS || s->kind == STEP_REVOKE_LOGINS || s->kind == STEP_PUT_SETTINGS ||
	    kv_step_edits_users(s) || kv_step_amends_rights(s) || kv_step_edits_issuers(s))
		raise_hazard(arg, timers_lock_hash(bytes_text(ACCESS_SWITCH)));
	return ERR_OK;
}

void hazards_add(struct hazards *b, uint64_t index, struct bytes command)
{
	struct reader reader = reader_of(command);
	struct kv_command c;

	/* A malformed txn is never run. */
	if (kv_command_get(&reader, &c))
		(void)txn_walk(c.txn, on_hazard_part, &(struct hazard_walk){ b, index });
}

void hazards_drop(struct hazards *b, uint64_t applied)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a hazard that is freed has left the table */
	while (b->by_subject != NULL && b->by_subject->index <= applied) {
		struct hazard *oldest = b->by_subject;

		HASH_DELETE(hh, b->by_subject, oldest);
		free(oldest);
	}
}

static bool is_name_barred(const struct hazards *b, struct bytes name)
{
	return b->by_subject != NULL && find_hazard(b, timers_lock_hash(name)) != NULL;
}

static bool is_caller_barred(const struct renewal_context *c, struct bytes credential)
{
	const struct principal *principal = NULL;
	struct kv_caller caller;

	if (is_name_barred(c->hazards, bytes_text(ACCESS_SWITCH)))
		return true;
	if (principals_enforced(c->principals) == 0 || !is_name_barred(c->hazards, bytes_text(ANY_PRINCIPAL)))
		return false;
	/* Any principal may get one of the names of a certificate, and then stands for it. */
	if (credential.size > 0 && credential.data[0] == CREDENTIAL_CERTIFICATE)
		return true;
	principals_identify(c->principals, credential, &caller);
	principal = principal_by_number(c->principals, caller.principal);
	return principal == NULL || is_name_barred(c->hazards, principal->is.name);
}

/* --- a renewal --- */

static bool decode_renewal(struct bytes encoded, struct kv_step *out)
{
	struct reader reader = reader_of(encoded);
	struct kv_txn txn;

	if (!kv_txn_get(&reader, &txn) || txn.guards.size > 0 || txn.otherwise.size > 0)
		return false;
	reader = reader_of(txn.steps);
	return kv_step_get(&reader, out) && reader.left == 0 && out->kind == STEP_RENEW;
}

static bool is_known_renewer(
    const struct hazards *b, uint64_t id, struct lease_renewer last, const struct principal *p)
{
	return last.is_known && last.number == p->is.number && last.written == reach_written(p->reach) &&
	       find_hazard(b, ~id) == NULL;
}

static bool may_caller_renew(const struct renewal_context *c, struct bytes credential, struct bytes txn,
    const struct kv_step *s, const struct lease_copy *copy)
{
	const struct lease_record *lease = &copy->record;
	struct buf needs = { 0 };
	struct permit permit;
	bool may = permit_for_credential(c->principals, credential, &needs, &permit) == ERR_OK &&
		   permit_txn(&permit, txn, false) == ERR_OK &&
		   lease_permit_step(c->principals, &permit, s, lease) == ERR_OK &&
		   (!lease_is_guarded_by_keys(c->principals, &permit, lease) ||
		       is_known_renewer(c->hazards, s->lease, copy->renewer, permit.limited)) &&
		   (lease->owner == 0 || permit_lease(&permit, lease->owner) == ERR_OK);

	buf_free(&needs);
	return may && !is_caller_barred(c, credential);
}

static bool is_lease_barred(const struct hazards *b, uint64_t id, const struct lease_copy *lease)
{
	return (lease->record.flags & (LEASE_WAITS | LEASE_ENDED)) != 0 || find_hazard(b, id) != NULL ||
	       (lease->lock != 0 && find_hazard(b, lease->lock) != NULL);
}

/* Appends the records of the step's result. False: it wants a session, and the copy has none. */
static bool tell_renewed_lease(const struct kv_step *s, const struct lease_copy *lease, struct buf *records)
{
	struct kv_lease told = lease_with_whole_time(s->lease, &lease->record);
	struct kv_session session;

	if ((s->options & KV_SESSION) == 0)
		kv_lease_put(records, &told);
	else if (lease->session.size > 0 &&
		 session_record_get(buf_bytes(&lease->session), &session) == ERR_OK)
		kv_session_put(records, &session);
	return records->size > 0;
}

bool renewal_try(
    const struct renewal_context *c, struct bytes credential, struct bytes txn, struct buf *result)
{
	struct buf records = { 0 }, steps = { 0 };
	struct lease_copy lease = { 0 };
	struct kv_step s;
	bool renewed = decode_renewal(txn, &s) && timers_copy_lease(c->timers, s.lease, &lease) &&
		       !is_lease_barred(c->hazards, s.lease, &lease) &&
		       may_caller_renew(c, credential, txn, &s, &lease) &&
		       tell_renewed_lease(&s, &lease, &records) &&
		       timers_renew(c->timers, s.lease, &lease.record) == ERR_OK;

	if (renewed) {
		kv_step_result_put(
		    &steps, &(struct kv_step_result){ .kind = STEP_RENEW, .records = buf_bytes(&records) });
		kv_result_put(
		    result, &(struct kv_result){ .revision = c->revision, .steps = buf_bytes(&steps) });
	}
	buf_free(&lease.session);
	buf_free(&records);
	buf_free(&steps);
	return renewed;
}
