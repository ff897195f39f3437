#include "worker/kv/txn/txn_walk.h"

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

enum { MANY, ONE };
enum { UNTIMED, TIMED };

/* What each kind of step concerns. Without `one`, it has a range of keys, or no key at all. */
static const struct step_nature {
	enum access access;
	enum subject subject;
	bool one, timed;
} natures[] = {
	/* Of an unknown kind, assume that it writes every key. */
	[0] = { .access = ACCESS_WRITE },
#define STEP_KIND(NAME, number, access, subject, reach, clock, function)                                     \
	[number] = { ACCESS_##access, SUBJECT_##subject, (reach) == ONE, (clock) == TIMED },
#include "worker/kv/format/steps.def"
};

static const struct step_nature *nature_of(const struct kv_step *s)
{
	return &natures[s->kind < countof(natures) ? s->kind : 0];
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
