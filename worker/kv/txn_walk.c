#include "worker/kv/txn_walk.h"

struct walk {
	enum err (*visit)(void *arg, const struct txn_part *part);
	void *arg;
	unsigned depth;
};

static enum err walk_txn(struct walk *w, struct bytes txn);

static enum err walk_guards(struct walk *w, struct bytes guards)
{
	struct reader r = reader_of(guards);
	enum err e = ERR_OK;

	while (e == ERR_OK && r.left > 0) {
		struct kv_guard g;

		if (!kv_guard_get(&r, &g))
			return ERR_BAD_REQUEST;
		e = w->visit(w->arg, &(struct txn_part){ .access = ACCESS_READ,
					 .scope = (enum kv_scope)g.scope,
					 .key = g.key,
					 .to = g.to,
					 .depth = w->depth,
					 .guard = &g });
	}
	return e;
}

enum kv_scope step_scope(const struct kv_step *s)
{
	if (s->kind == STEP_PUT || s->kind == STEP_DELETE || s->kind == STEP_GET || s->kind == STEP_TXN)
		return SCOPE_KEY;
	return (s->flags & KV_INTERVAL) != 0 ? SCOPE_INTERVAL : SCOPE_PREFIX;
}

static struct txn_part describe_step(const struct walk *w, const struct kv_step *s)
{
	struct txn_part part = {
		.scope = step_scope(s), .key = s->key, .to = s->to, .depth = w->depth, .step = s
	};

	switch ((enum kv_step_kind)s->kind) {
	case STEP_PUT:
	case STEP_DELETE:
	case STEP_DELETE_RANGE:
		part.access = ACCESS_WRITE;
		return part;
	case STEP_GET:
	case STEP_RANGE:
	case STEP_COUNT:
	case STEP_EVENTS:
		part.access = ACCESS_READ;
		return part;
	case STEP_TXN:
		return part;
	case STEP_COMPACT:
		break;
	}
	/* A compaction concerns every key. Of an unknown kind, assume the same. */
	return (
	    struct txn_part){ .access = ACCESS_WRITE, .scope = SCOPE_PREFIX, .depth = w->depth, .step = s };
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
