#include "worker/api/consul/txn.h"

#include <inttypes.h>

#include "worker/api/consul/json.h"
#include "worker/api/consul/reply.h"

#define NS_PER_MS 1000000

bool consul_op_lacks_key(const struct consul_op *o)
{
	return o->key.size == 0 && o->verb != VERB_DELETE_TREE;
}

void consul_txn_note(struct buf *list, struct bytes verb, const struct consul_op *o)
{
	wire_put_bytes(list, verb);
	wire_put_bytes(list, o->key);
	wire_put_bytes(list, o->session);
	wire_put_u64(list, o->index);
	wire_put_u64(list, o->flags);
}

static struct txn_outcomes outcomes_of(const struct answer *a)
{
	return (struct txn_outcomes){ reader_of(blob_bytes(a->note->list)), reader_of(a->result.steps) };
}

bool consul_next_outcome(struct txn_outcomes *all, struct txn_outcome *out)
{
	if (all->list.left == 0)
		return false;
	out->verb = wire_get_bytes(&all->list);
	out->op = (struct consul_op){ .verb = consul_verb_named(out->verb) };
	out->op.key = wire_get_bytes(&all->list);
	out->op.session = wire_get_bytes(&all->list);
	out->op.index = wire_get_u64(&all->list);
	out->op.flags = wire_get_u64(&all->list);
	kv_step_result_get(&all->steps, &out->step);
	out->verdict = consul_verdict(&out->step);
	return true;
}

void consul_put_txn_end(struct buf *to, const struct answer *a)
{
	bool stale = a->note->stale, heard = a->age_ms != UINT64_MAX;

	if (!a->note->write)
		buf_printf(to,
		    ",\"Index\":0,\"LastContact\":%" PRIu64 ",\"KnownLeader\":%s,\"ConsistencyLevel\":\"\"",
		    stale && heard ? a->age_ms * NS_PER_MS : 0, stale && !heard ? "false" : "true");
	buf_append_text(to, "}");
}

/* --- errors --- */

static void put_about_key(struct buf *to, const char *before, const struct txn_outcome *o, const char *after)
{
	buf_append_text(to, before);
	consul_put_quoted(to, o->op.key);
	buf_append_text(to, after);
}

static void put_failed_lock(struct buf *to, const struct txn_outcome *o)
{
	if (o->verdict == VERDICT_DELAYED)
		put_about_key(to, "failed to lock key ", o, " due to lock delay");
	else if (o->verdict == VERDICT_HELD)
		put_about_key(to, "failed to lock key ", o, ", lock is already held");
	else
		consul_put_session_error(to, o->op.session);
}

static void put_failed_check(struct buf *to, const struct txn_outcome *o)
{
	struct reader records = reader_of(o->step.records);
	bool of_index = o->op.verb == VERB_CHECK_INDEX;
	struct kv_record found;

	if (!kv_record_get(&records, &found)) {
		put_about_key(to, of_index ? "failed to check index, key " : "failed to check session, key ",
		    o, " doesn't exist");
	} else if (of_index) {
		put_about_key(to, "failed index check for key ", o, ", current modify index ");
		buf_printf(to, "%" PRIu64 " != %" PRIu64, found.modify, o->op.index);
	} else {
		put_about_key(to, "failed session check for key ", o, ", current session \"");
		if (found.lease != 0)
			consul_put_uuid(to, found.lease);
		buf_append_text(to, "\" != ");
		consul_put_quoted(to, o->op.session);
	}
}

static void put_failure(struct buf *to, const struct txn_outcome *o)
{
	switch (o->op.verb) {
	case VERB_CAS:
		put_about_key(to, "failed to set key ", o, ", index is stale");
		break;
	case VERB_DELETE_CAS:
		put_about_key(to, "failed to delete key ", o, ", index is stale");
		break;
	case VERB_LOCK:
		put_failed_lock(to, o);
		break;
	case VERB_UNLOCK:
		if (o->op.session.size == 0)
			consul_put_session_error(to, o->op.session);
		else
			put_about_key(to, "failed to unlock key ", o,
			    ", lock isn't held, or is held by another session");
		break;
	case VERB_GET:
		put_about_key(to, "key ", o, " doesn't exist");
		break;
	case VERB_CHECK_NOT_EXISTS:
		put_about_key(to, "key ", o, " exists");
		break;
	case VERB_CHECK_INDEX:
	case VERB_CHECK_SESSION:
		put_failed_check(to, o);
		break;
	case VERB_UNKNOWN:
		buf_append_text(to, "unknown KV verb ");
		consul_put_quoted(to, o->verb);
		break;
	case VERB_SET:
	case VERB_DELETE:
	case VERB_DELETE_TREE:
	case VERB_GET_OR_EMPTY:
	case VERB_GET_TREE:
		break;
	}
}

/* Consul looks for these mistakes before it runs a txn. If it finds one, it reports no others. */
static bool is_early_failure(const struct txn_outcome *o)
{
	return consul_op_lacks_key(&o->op) || (o->op.verb == VERB_LOCK && o->verdict == VERDICT_DELAYED);
}

/* Appends the errors of the operations, and returns their number. */
static size_t put_txn_errors(const struct answer *a, bool early, struct buf *to)
{
	struct txn_outcomes all = outcomes_of(a);
	struct buf what = { 0 };
	struct txn_outcome o;
	size_t count = 0;

	for (size_t number = 0; consul_next_outcome(&all, &o); number++) {
		if (early ? !is_early_failure(&o) : o.verdict == VERDICT_PASSED)
			continue;
		buf_clear(&what);
		if (consul_op_lacks_key(&o.op))
			buf_append_text(&what, "Must provide key");
		else
			put_failure(&what, &o);
		buf_printf(to, "%s{\"OpIndex\":%zu,\"What\":", count++ > 0 ? "," : "", number);
		consul_put_string(to, buf_bytes(&what));
		buf_append_text(to, "}");
	}
	buf_free(&what);
	return count;
}

void consul_txn_error(const struct answer *a, struct response *out)
{
	if (a->result.error != ERR_CONFLICT && a->note->variant != TXN_LACKS_KEY) {
		consul_error(a, out);
		return;
	}
	buf_append_text(&out->own, "{\"Results\":null,\"Errors\":[");
	if (put_txn_errors(a, true, &out->own) == 0)
		put_txn_errors(a, false, &out->own);
	buf_append_text(&out->own, "]");
	consul_put_txn_end(&out->own, a);
	if (!a->note->write)
		consul_read_headers(a, 0, out);
	consul_reply(a->note, 409, out);
}
