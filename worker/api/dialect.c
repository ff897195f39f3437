#include "worker/api/dialect.h"

#include "worker/api/condition.h"

/* Applies [http] on_follower, which can override what the dialect does on a node that does not lead. */
static void apply_on_follower(const struct match *m, struct operation *op)
{
	bool local = (m->route->flags & ROUTE_LOCAL) != 0;
	bool stale = op->kind == REQUEST_READ && op->level == LEVEL_STALE;

	if (!m->dialect->follows)
		return;
	switch (op->on_follower) {
	case FOLLOWER_AS_DOCUMENTED:
		break;
	case FOLLOWER_FORWARD:
		op->leader_only = false;
		break;
	case FOLLOWER_REDIRECT:
		/* Every node answers these itself: local routes, its own status, and stale reads. */
		op->leader_only = !local && op->kind != REQUEST_STATUS && !stale;
		break;
	}
}

static void keep_target(struct operation *op, const struct request *q)
{
	struct buf target = { 0 };

	operation_put_target(&target, q, "");
	op->note.target = blob_new(buf_bytes(&target));
	buf_free(&target);
}

const char *dialect_name(size_t n)
{
	static const char *const names[] = {
#define DIALECT(NAME, name) name,
#include "common/conf/dialect.def"
#undef DIALECT
	};

	return n < DIALECT_COUNT ? names[n] : NULL;
}

enum err dialect_refuse_silent(struct operation *op, unsigned dialects)
{
	const char *between = "";

	op->note.explain = true;
	buf_clear(&op->why);
	buf_append_text(&op->why, "[http] dialects switches off the dialect of this request: ");
	for (size_t n = 0; n < DIALECT_COUNT; n++)
		if ((dialects & 1u << n) != 0) {
			buf_printf(&op->why, "%s%s", between, dialect_name(n));
			between = " or ";
		}
	return ERR_NOT_FOUND;
}

static unsigned traits_of(const struct match *m, const struct request *q)
{
	unsigned traits = 0;

	if (!match_has(m, ROUTE_WRITE))
		traits |= TRAIT_READS;
	if (!match_has(m, ROUTE_WRITE) &&
	    (m->dialect->open || match_has(m, ROUTE_REPORT) || match_has(m, ROUTE_PROBE)))
		traits |= TRAIT_UNTAGGED;
	if (!match_has(m, ROUTE_BODY) || (q->body.size == 0 && !match_has(m, ROUTE_VALUE)))
		traits |= TRAIT_NO_CONTENT;
	if (!match_has(m, ROUTE_TOKEN))
		traits |= TRAIT_REPEATABLE;
	if (m->route->method == METHOD_ANY)
		traits |= TRAIT_ANY_METHOD;
	if (request_header(q, "if-match") != NULL)
		traits |= TRAIT_IF_MATCH;
	return traits;
}

/* Takes the headers and parameters that the route honours, and refuses those that it must not ignore. */
static enum err take_meaning(const struct match *m, const struct request *q, struct operation *op)
{
	const struct route *r = m->route;
	enum err e = meaning_take_headers(op, q, r->headers, traits_of(m, q));

	if (e == ERR_OK && !m->dialect->open && q->body.size > 0 && (r->flags & ROUTE_BODY) == 0)
		e = meaning_check_unused_body(op, q->body, r->parameters);
	/* Explain the refusal even in dialects whose errors have no text, or the client could not find the reason. */
	op->note.explain = e != ERR_OK;
	if (e == ERR_OK && !m->dialect->open && !match_has(m, ROUTE_ANY_QUERY))
		e = meaning_take_query(op, q, r->parameters);
	return e;
}

static enum err add_guards(const struct match *m, const struct request *q, struct operation *op)
{
	enum err e = ERR_OK;

	/* A local route only redirects the write, and the client repeats the headers there. */
	if (!match_has(m, ROUTE_WRITE) || match_has(m, ROUTE_LOCAL))
		return ERR_OK;
	if ((m->route->headers & HEADER_IF_MATCH) != 0)
		e = condition_add_guards(op, q);
	if (e == ERR_OK && (m->route->headers & HEADER_FENCE) != 0)
		e = meaning_add_fence(op, q);
	op->note.explain = e != ERR_OK;
	return e;
}

enum err dialect_parse(const struct match *m, const struct request *q, struct operation *op)
{
	enum err e;

	operation_clear(op);
	op->note.write = match_is_write(m, q->method);
	if (m->route == NULL && m->silent != 0)
		return dialect_refuse_silent(op, m->silent);
	if (m->route == NULL && m->methods != 0)
		return operation_refuse(
		    op, ERR_METHOD, "this path accepts the methods %s", route_allow(m->methods));
	if (m->route == NULL)
		return operation_refuse(op, ERR_NOT_FOUND, "there is no such path; GET / lists them");
	if (m->dialect->screen != NULL && (e = m->dialect->screen(q, op)) != ERR_OK)
		return e;
	if ((e = take_meaning(m, q, op)) != ERR_OK || (e = m->route->parse(q, m->rest, op)) != ERR_OK ||
	    (e = add_guards(m, q, op)) != ERR_OK)
		return e;
	/* A read can be repeated anyway, and a write comes after every revision that a client has seen. */
	if (op->kind == REQUEST_READ)
		op->token = (struct bytes){ 0 };
	else if (op->kind == REQUEST_WRITE)
		op->min_revision = 0;
	/* An operation can be longer than the JSON body that it was made from, so it has a limit of its own. With large
	 * values that depends on the feature level, and the consensus worker checks it. */
	if (op->txn.size > KV_TXN_BYTES_MAX && op->limits->value_bytes <= KV_VALUE_BYTES_MAX)
		return operation_refuse(op, ERR_TOO_LARGE, "the operation has %zu bytes, the limit is %d",
		    op->txn.size, KV_TXN_BYTES_MAX);
	apply_on_follower(m, op);
	if (op->leader_only)
		keep_target(op, q);
	return ERR_OK;
}
