#include "worker/api/dialect.h"

#include "common/text/escape.h"
#include "worker/api/condition.h"
#include "worker/api/denial.h"

bool match_has(const struct match *m, enum route_flag flag)
{
	return m->route != NULL && (m->route->flags & flag) != 0;
}

bool match_is_write(const struct match *m, enum method method)
{
	if (m->route != NULL)
		return (m->route->flags & ROUTE_WRITE) != 0;
	return m->writes || (method != METHOD_GET && method != METHOD_HEAD);
}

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
	if (e == ERR_OK && !m->dialect->open)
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
	/* An operation can be longer than the JSON body that it was made from, so it has a limit of its own. */
	if (op->txn.size > KV_TXN_BYTES_MAX)
		return operation_refuse(op, ERR_TOO_LARGE, "the operation has %zu bytes, the limit is %d",
		    op->txn.size, KV_TXN_BYTES_MAX);
	apply_on_follower(m, op);
	if (op->leader_only)
		keep_target(op, q);
	return ERR_OK;
}

/* The client needs the name of the option, even in dialects whose errors have no text. */
static void render_limit(const struct match *m, struct answer a, struct response *out)
{
	struct note note = *a.note;

	note.explain = true;
	a.note = &note;
	m->dialect->error(&a, out);
	if (a.error == ERR_LIMITED)
		response_header_number(out, "Retry-After", note.retry_s > 0 ? note.retry_s : 1);
}

static void render_safe_error(const struct match *m, const struct answer *a, struct response *out)
{
	if (a->error == ERR_LIMITED || a->error == ERR_UNAUDITED) {
		render_limit(m, *a, out);
		return;
	}
	/* The errors of some routes have a fixed status, which would hide a refusal. */
	if (m->route != NULL && m->route->error != NULL && !a->note->explain && err_http(a->error) != 401 &&
	    err_http(a->error) != 403)
		m->route->error(a, out);
	else
		m->dialect->error(a, out);
	if (a->error == ERR_UNAUTHENTICATED) {
		response_header(out, "WWW-Authenticate", "Bearer realm=\"holdfast\"");
		response_header(out, "WWW-Authenticate", "Basic realm=\"holdfast\"");
	}
	/* A header, because the errors of some dialects have no body. */
	if (a->error == ERR_FENCE)
		response_header_number(out, "Holdfast-Token", a->result.present);
}

/* The sentence may quote a client or another node, and is often shown on a terminal. */
static void render_error(const struct match *m, struct answer a, struct response *out)
{
	struct buf safe = { 0 };

	escape_text(&safe, a.text, "\\");
	a.text = buf_bytes(&safe);
	render_safe_error(m, &a, out);
	buf_free(&safe);
}

/* Redirects the client to the leader. Returns false if no leader is known, or if its address is not valid in a
 * header. */
static bool redirect(const struct answer *a, struct bytes leader, struct response *out)
{
	struct buf location = { 0 };
	bool good;

	if (a->error != ERR_NOT_LEADER || leader.size == 0 || a->note->target == NULL)
		return false;
	buf_append(&location, leader);
	buf_append(&location, blob_bytes(a->note->target));
	good = response_header_bytes(out, "Location", buf_bytes(&location));
	buf_free(&location);
	if (good && a->note->write)
		response_header(out, "Holdfast-Applied", "no");
	out->status = 307;
	return good;
}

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
		    "the answer would have more than %d bytes (65536 below feature level %d), the limit for "
		    "a "
		    "request with an Idempotency-Key; ask for less at a time, or leave the header out",
		    KV_TOKEN_RESULT_BYTES_MAX, FEATURE_LEVEL_SETS);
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
	case BOUND_UNSAID:
		break;
	}
}

/* Conditions are evaluated when the entry is applied. So an answer without an error can contain a result with one,
 * which the client must get. */
static void take_result(struct answer *a, struct bytes encoded)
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

static void take_status(struct answer *a, struct bytes encoded)
{
	struct reader r = reader_of(encoded);

	if (!status_node_get(&r, &a->status) || !reader_done(&r))
		a->error = ERR_INTERNAL;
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
		take_status(&a, from->result);
	else if (a.error == ERR_OK)
		take_result(&a, from->result);
	if (a.error == ERR_TOO_LARGE && a.text.size == 0) {
		put_excess(why, &a.result);
		a.text = buf_bytes(why);
	}
	if (denial_is(a.error)) {
		a.needs = a.text;
		denial_put_sentence(a.error, a.needs, why);
		a.text = buf_bytes(why);
	}
	return a;
}

void dialect_render(const struct match *m, enum request_kind kind, const struct note *note,
    const struct ipc_answer *from, const struct about *about, struct response *out)
{
	struct buf why = { 0 };
	struct answer a = dialect_decode(kind, from, &why);

	a.note = note;
	a.about = about;
	response_clear(out);
	out->stream = a.error == ERR_OK && from->more != 0;
	if (a.error == ERR_OK)
		m->route->render(&a, out);
	else if (!redirect(&a, from->result, out))
		render_error(m, a, out);
	buf_free(&why);
}

void dialect_refuse(const struct match *m, const struct note *note, enum err e, enum applied applied,
    struct bytes text, uint64_t revision, struct response *out)
{
	struct answer a = {
		.error = e,
		.applied = applied,
		.text = text,
		.revision = revision,
		.age_ms = UINT64_MAX,
		.note = note,
	};

	response_clear(out);
	render_error(m, a, out);
	if (e == ERR_METHOD)
		response_header(out, "Allow", route_allow(m->methods));
}

void dialect_render_local(const struct match *m, const struct note *note, uint64_t revision,
    const struct about *about, struct response *out)
{
	struct answer a = {
		.error = ERR_OK,
		.revision = revision,
		.age_ms = UINT64_MAX,
		.note = note,
		.about = about,
	};

	response_clear(out);
	m->route->render(&a, out);
}
