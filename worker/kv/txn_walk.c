#include "worker/kv/txn_walk.h"

struct walk {
	enum err (*visit)(void *arg, const struct txn_part *part);
	void *arg;
	unsigned depth;
};

static enum err walk_txn(struct walk *w, struct bytes txn);

bool guard_is_about_lock(const struct kv_guard *g)
{
	return g->kind == GUARD_LOCK || g->kind == GUARD_FENCE;
}

static enum err walk_guards(struct walk *w, struct bytes guards)
{
	struct reader r = reader_of(guards);
	enum err e = ERR_OK;

	while (e == ERR_OK && r.left > 0) {
		struct kv_guard g;

		if (!kv_guard_get(&r, &g))
			return ERR_BAD_REQUEST;
		e = w->visit(w->arg, &(struct txn_part){ .access = ACCESS_READ,
					 .subject = guard_is_about_lock(&g) ? SUBJECT_LOCKS : SUBJECT_KEYS,
					 .scope = (enum kv_scope)g.scope,
					 .key = g.key,
					 .to = g.to,
					 .depth = w->depth,
					 .guard = &g });
	}
	return e;
}

/* What each kind of step concerns. Without `one`, it has a range of keys, or no key at all. */
static const struct step_nature {
	enum access access;
	enum subject subject;
	bool one, timed;
} natures[] = {
	/* Of an unknown kind, assume that it writes every key. */
	[0] = { .access = ACCESS_WRITE },
	[STEP_PUT] = { ACCESS_WRITE, SUBJECT_KEYS, true, false },
	[STEP_DELETE] = { ACCESS_WRITE, SUBJECT_KEYS, true, false },
	[STEP_DELETE_RANGE] = { ACCESS_WRITE, SUBJECT_KEYS, false, false },
	[STEP_GET] = { ACCESS_READ, SUBJECT_KEYS, true, false },
	[STEP_RANGE] = { ACCESS_READ, SUBJECT_KEYS, false, false },
	[STEP_TXN] = { ACCESS_NONE, SUBJECT_CLUSTER, true, false },
	[STEP_COUNT] = { ACCESS_READ, SUBJECT_KEYS, false, false },
	[STEP_COMPACT] = { ACCESS_WRITE, SUBJECT_CLUSTER, false, false },
	[STEP_EVENTS] = { ACCESS_READ, SUBJECT_EVENTS, false, false },
	[STEP_GRANT] = { ACCESS_WRITE, SUBJECT_LEASES, false, false },
	[STEP_RENEW] = { ACCESS_READ, SUBJECT_LEASES, false, true },
	[STEP_REVOKE] = { ACCESS_WRITE, SUBJECT_LEASES, false, false },
	[STEP_GET_LEASE] = { ACCESS_READ, SUBJECT_LEASES, false, true },
	[STEP_LIST_LEASES] = { ACCESS_READ, SUBJECT_LEASES, false, true },
	[STEP_TIME_LEFT] = { ACCESS_READ, SUBJECT_KEYS, true, true },
	[STEP_REFRESH] = { ACCESS_WRITE, SUBJECT_KEYS, true, false },
	[STEP_EXPIRE] = { ACCESS_WRITE, SUBJECT_CLUSTER, false, false },
	[STEP_LOCK] = { ACCESS_WRITE, SUBJECT_LOCKS, true, false },
	[STEP_UNLOCK] = { ACCESS_WRITE, SUBJECT_LOCKS, true, false },
	[STEP_PROCLAIM] = { ACCESS_WRITE, SUBJECT_LOCKS, true, false },
	[STEP_WITHDRAW] = { ACCESS_WRITE, SUBJECT_LOCKS, true, false },
	[STEP_GET_LOCK] = { ACCESS_READ, SUBJECT_LOCKS, true, false },
	[STEP_LIST_LOCKS] = { ACCESS_READ, SUBJECT_LOCKS, false, false },
	[STEP_PUT_PRINCIPAL] = { ACCESS_WRITE, SUBJECT_CLUSTER, true, false },
	[STEP_DELETE_PRINCIPAL] = { ACCESS_WRITE, SUBJECT_CLUSTER, true, false },
	[STEP_SET_ACCESS] = { ACCESS_WRITE, SUBJECT_CLUSTER, false, false },
	[STEP_GET_ACCESS] = { ACCESS_READ, SUBJECT_CLUSTER, false, false },
	[STEP_GET_PRINCIPAL] = { ACCESS_READ, SUBJECT_CLUSTER, true, false },
	[STEP_LIST_PRINCIPALS] = { ACCESS_READ, SUBJECT_CLUSTER, false, false },
};

static const struct step_nature *nature_of(const struct kv_step *s)
{
	return &natures[s->kind < sizeof(natures) / sizeof(natures[0]) ? s->kind : 0];
}

enum kv_scope step_scope(const struct kv_step *s)
{
	if (nature_of(s)->one)
		return SCOPE_KEY;
	return (s->flags & KV_INTERVAL) != 0 ? SCOPE_INTERVAL : SCOPE_PREFIX;
}

static struct txn_part describe_step(const struct walk *w, const struct kv_step *s)
{
	const struct step_nature *n = nature_of(s);
	struct txn_part part = { .access = n->access,
		.subject = n->subject,
		.scope = SCOPE_PREFIX,
		.timed = n->timed,
		.depth = w->depth,
		.step = s };

	if (n != &natures[0]) {
		part.scope = step_scope(s);
		part.key = s->key;
		part.to = s->to;
	}
	return part;
}

static enum err walk_steps(struct walk *w, struct bytes steps)
{
	struct reader r = reader_of(steps);
	enum err e = ERR_OK;

	while (e == ERR_OK && r.left > 0) {
		struct txn_part part;
		struct kv_step s;

		if (!kv_step_get(&r, &s))
			return ERR_BAD_REQUEST;
		part = describe_step(w, &s);
		e = w->visit(w->arg, &part);
		if (e == ERR_OK && s.kind == STEP_TXN)
			e = walk_txn(w, s.value);
	}
	return e;
}

static enum err walk_txn(struct walk *w, struct bytes txn)
{
	struct reader r = reader_of(txn);
	struct kv_txn t;
	enum err e;

	kv_txn_get(&r, &t);
	if (!reader_done(&r))
		return ERR_BAD_REQUEST;
	w->depth++;
	if ((e = w->visit(w->arg, &(struct txn_part){ .depth = w->depth })) == ERR_OK &&
	    (e = walk_guards(w, t.guards)) == ERR_OK && (e = walk_steps(w, t.steps)) == ERR_OK)
		e = walk_steps(w, t.otherwise);
	w->depth--;
	return e;
}

enum err txn_walk(struct bytes txn, enum err (*visit)(void *arg, const struct txn_part *part), void *arg)
{
	struct walk w = { visit, arg, 0 };

	return walk_txn(&w, txn);
}

static enum err stop_at_timed(void *arg, const struct txn_part *part)
{
	(void)arg;
	return part->timed ? ERR_EXISTS : ERR_OK;
}

bool kv_txn_is_timed(struct bytes txn)
{
	return txn_walk(txn, stop_at_timed, NULL) == ERR_EXISTS;
}
