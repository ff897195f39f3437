#include "ctl/data/revert_hints.h"

#include "ctl/client/failover.h"
#include "ctl/keys/slash_hint.h"

/* Takes the query. Returns the answer, which the caller owns, or NULL. */
static json_t *ask_for_hint(struct query *q)
{
	struct verdict v = failover_try(q);
	json_t *answer = v.status == EXIT_OK ? json_incref(trip_json(v.trip)) : NULL;

	verdict_free(&v);
	return answer;
}

/* Which keys existed at the plan's revision. */
struct past_keys {
	bool known, itself, longer; /* the key, and keys that begin with it */
};

static struct past_keys find_past_keys(const struct revert_plan *p)
{
	struct query q = query_new("GET", "/v1/kv");
	SCOPED_BUF first = { 0 };
	json_t *page;
	struct past_keys past;

	query_parameter(&q, "prefix", p->key);
	query_number(&q, "revision", p->to);
	query_number(&q, "keys", 1);
	query_number(&q, "limit", 2);
	page = ask_for_hint(&q);
	past.known = doc_bytes(doc_at(page, "keys", 0), "key", &first) ||
		     (page != NULL && json_is_null(json_object_get(page, "next")));
	past.itself = first.size > 0 && first.size == p->key.size;
	past.longer = doc_at(page, "keys", past.itself ? 1 : 0) != NULL;
	json_decref(page);
	return past;
}

/* Adds the plan's key or prefix to an object, and returns it. */
static json_t *name_scope(const struct revert_plan *p, json_t *object)
{
	doc_set_bytes(object, p->is_prefix ? "prefix" : "key", p->key);
	return object;
}

static json_t *make_counting_step(const struct revert_plan *p, long long revision)
{
	json_t *step = name_scope(p, json_pack("{sI}", "revision", revision));

	if (p->is_prefix)
		json_object_update_new(step, json_pack("{sbsbsi}", "count", 1, "keys", 1, "limit", 1));
	return json_pack("{so}", p->is_prefix ? "list" : "get", step);
}

/* Either a key still has that revision, or their number has changed with it. */
static bool has_revision_changed_keys(const struct revert_plan *p)
{
	const char *count = p->is_prefix ? "count" : "found";
	struct query q = query_new("POST", "/v1/txn");
	json_t *answer;
	bool has;

	q.repeat = REPEAT_FREELY;
	query_json(
	    &q, json_pack("{s[o]s[oo]}", "if", name_scope(p, json_pack("{s{sI}}", "modify", "!=", p->to)),
		    "then", make_counting_step(p, p->to - 1), make_counting_step(p, p->to)));
	answer = ask_for_hint(&q);
	has = answer != NULL && (!doc_is(answer, "succeeded") ||
				    !json_equal(json_object_get(doc_at(answer, "results", 0), count),
					json_object_get(doc_at(answer, "results", 1), count)));
	json_decref(answer);
	return has;
}

static void remark_on_absent_keys(const struct revert_plan *p)
{
	remark("%s, either then or now", p->is_prefix ? "no key begins with that" : "there is no such key");
	if (p->is_prefix)
		slash_hint_give(p->key);
}

void revert_hints_give(const struct revert_plan *p)
{
	bool is_empty = p->transactions == 0 && p->keys[REVERT_SKIP] == 0;
	struct past_keys past;

	if (!is_empty && (p->is_prefix || p->key.data[p->key.size - 1] != '/'))
		return;
	past = find_past_keys(p);
	if (!p->is_prefix && past.longer)
		remark("that is one key; for all keys that begin with it, add --prefix");
	else if (is_empty && p->to > 1 && has_revision_changed_keys(p))
		remark("that is the state after revision %lld; to undo that revision too, give --to %lld",
		    p->to, p->to - 1);
	else if (is_empty && past.known && !past.itself && !past.longer)
		remark_on_absent_keys(p);
}
