#include "worker/api/denial.h"
#include "worker/api/dialect.h"
#include "worker/api/quota_refusal.h"

#define MIB (1024 * 1024)
#define DELETE_IN_PARTS "delete the first N keys with limit=N, and repeat that while the answer says more"

/* Explains which limit was exceeded, and what to do about it. */
static void put_excess(struct buf *why, const struct kv_result *r)
{
	switch ((enum kv_bound)r->failed_guard) {
	case BOUND_RESULT:
		buf_printf(why, "the result has more than %d bytes, the limit; ask for less at a time",
		    KV_RESULT_BYTES_MAX);
		break;
	case BOUND_VISITS:
		buf_printf(why, "the operation visits more than %d keys, the limit; ask for less at a time",
		    KV_TXN_VISITS_MAX);
		break;
	case BOUND_DELETE_KEYS:
		buf_printf(why, "the request would delete more than %llu keys, the limit; " DELETE_IN_PARTS,
		    (unsigned long long)r->present - 1);
		break;
	case BOUND_DELETE_BYTES:
		buf_printf(why,
		    "the request would delete more than %d MiB in the first %llu keys, the "
		    "limit; " DELETE_IN_PARTS,
		    KV_SMALL_DELETE_BYTES_MAX / MIB, (unsigned long long)r->present);
		break;
	case BOUND_DELETE_KEY_BYTES:
		buf_printf(why,
		    "the first %llu keys to delete have more than %d MiB without their values, the "
		    "limit; " DELETE_IN_PARTS,
		    (unsigned long long)r->present, KV_DELETE_BYTES_MAX / MIB);
		break;
	case BOUND_DELETE_ROOM:
		buf_printf(why,
		    "only the first %llu keys can be deleted at once, because the disks are short of "
		    "space or a state is not rebuilt yet; " DELETE_IN_PARTS,
		    (unsigned long long)r->present - 1);
		break;
	case BOUND_VISIT_BYTES:
		buf_printf(why,
		    "the operation reads or replaces more than %d MiB, the limit; ask for less at a time",
		    KV_TXN_VISIT_BYTES_MAX / MIB);
		break;
	case BOUND_TOKEN_RESULT:
		buf_printf(why,
		    "the answer would have more than %d bytes, the limit for "
		    "a request with an Idempotency-Key; ask for less at a time, or leave the header out",
		    KV_TOKEN_RESULT_BYTES_MAX);
		break;
	case BOUND_UNDOS:
		buf_printf(why,
		    "the steps must undo more than %d changes to reach their revisions, the limit; ask for "
		    "less at a time",
		    KV_TXN_UNDOS_MAX);
		break;
	case BOUND_LEASES:
		buf_printf(why, "the cluster has %d leases, the limit; revoke some, or wait until they end",
		    KV_LEASES_MAX);
		break;
	case BOUND_WAITERS:
		buf_printf(why, "%d clients wait for this lock, the limit; ask again later", KV_WAITERS_MAX);
		break;
	case BOUND_PRINCIPALS:
		buf_printf(why, "the cluster has %d principals, the limit; delete some", KV_PRINCIPALS_MAX);
		break;
	case BOUND_KEPT_BYTES:
		buf_printf(why, "the puts keep values of more than %d MiB, the limit; ask for less at a time",
		    KV_TXN_KEPT_BYTES_MAX / MIB);
		break;
	case BOUND_ROLES:
		buf_printf(why,
		    "the limits are %d roles, %zu bytes of grants in each, and %zu bytes of their names for "
		    "a principal",
		    KV_ROLES_MAX, KV_ROLE_GRANT_BYTES_MAX, KV_PRINCIPAL_ROLE_BYTES_MAX);
		break;
	case BOUND_GRANTS:
		buf_printf(why,
		    "the principal would have more than %d grants, or prefixes of %d bytes in them, the "
		    "limit; use a role",
		    KV_GRANTS_MAX, KV_GRANT_BYTES_MAX);
		break;
	case BOUND_QUOTAS:
		buf_printf(why,
		    "the cluster would have more than %d quotas, or prefixes of %zu bytes in them, the "
		    "limit; remove some",
		    KV_QUOTAS_MAX, KV_QUOTA_PREFIX_BYTES_MAX);
		break;
	case BOUND_ISSUERS:
		buf_printf(why, "the cluster has %d issuers, the limit; delete some", KV_ISSUERS_MAX);
		break;
	case BOUND_UNSAID:
		break;
	}
}

/* Conditions are evaluated when the entry is applied. So an answer without an error can contain a result with one,
 * which the client must get. */
static void decode_kv_result(struct answer *a, struct bytes encoded)
{
	struct reader r = reader_of(encoded);

	if (!kv_result_get(&r, &a->result) || !reader_done(&r)) {
		a->error = ERR_INTERNAL;
		a->applied = APPLIED_UNKNOWN;
	} else if (a->result.error != ERR_OK) {
		a->error = a->result.error < ERR_COUNT ? (enum err)a->result.error : ERR_INTERNAL;
		a->applied = APPLIED_NO;
	}
}

static void decode_node_status(struct answer *a, struct bytes encoded)
{
	struct reader r = reader_of(encoded);

	if (!status_node_get(&r, &a->status) || !reader_done(&r))
		a->error = ERR_INTERNAL;
	a->report = a->text;
	a->text = (struct bytes){ 0 };
}

struct answer dialect_decode(enum request_kind kind, const struct ipc_answer *from, struct buf *why)
{
	struct answer a = {
		.error = from->error < ERR_COUNT ? (enum err)from->error : ERR_INTERNAL,
		.applied = from->applied == APPLIED_NO ? APPLIED_NO : APPLIED_UNKNOWN,
		.text = from->text,
		.principal = from->principal,
		.revision = from->revision,
		.age_ms = from->age_ms,
		.stale = from->stale != 0,
		.lag = from->lag,
	};

	if (kind == REQUEST_WATCH)
		a.result.present = from->floor; /* as in the result of a compacted read */
	else if (kind == REQUEST_HOT)
		a.report = from->result;
	else if (a.error == ERR_OK && kind != REQUEST_READ && kind != REQUEST_WRITE && kind != REQUEST_LOCK)
		decode_node_status(&a, from->result);
	else if (a.error == ERR_OK)
		decode_kv_result(&a, from->result);
	if (a.error == ERR_TOO_LARGE && a.text.size == 0) {
		put_excess(why, &a.result);
		a.text = buf_bytes(why);
	}
	if (a.result.error == ERR_QUOTA) {
		const struct kv_quota_refusal refusal = quota_refusal_of(&a.result);

		quota_refusal_put_sentence(&refusal, why);
		a.text = buf_bytes(why);
	}
	if (denial_is(a.error)) {
		a.needs = a.text;
		a.unknown_user = from->unknown_user != 0;
		a.token_expired = from->token_expired != 0;
		a.token_too_long = from->token_too_long != 0;
		a.etcd_jwt_fault = (enum etcd_jwt_fault)from->etcd_jwt_fault;
		denial_put_sentence(a.error, a.needs, why);
		buf_append_text(why, a.token_expired ? "; this token has expired" : "");
		buf_append_text(why, a.token_too_long ? "; " DENIAL_LONG_JWT : "");
		a.text = buf_bytes(why);
	}
	return a;
}
