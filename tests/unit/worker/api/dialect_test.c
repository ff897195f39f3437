#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/ipc/member.h"
#include "common/text/json_scan.h"
#include "worker/api/dialect.h"
#include "worker/http/message/head.h"

/*
 * The dialects from text files, tests/http/NAME.txt: a case is a blank-line separated block of
 *
 *	# what it shows
 *	: redirect	what [http] on_follower says (as-documented, forward, redirect), until the next one
 *	: m2, hraft	what [http] dialects says, until the next one
 *	> the request, a line each; \xNN is a byte
 *	= the operation that it becomes, or the response that refuses it
 *	< an answer of the consensus worker
 *	! the response that it becomes; "and a stream" for a body that comes in pieces
 *
 * with < and ! as often as wanted. The test writes the lines = and ! anew and compares the whole; with UPDATE=1 in
 * the environment it writes the file.
 */
struct golden {
	struct buf made; /* the file as it should be */
	struct buf request, rest; /* of the case under way */
	struct buf result, steps; /* of the answer under way */
	struct buf records, members;
	struct ipc_answer answer;
	struct bytes leader; /* its address, of the answer */
	struct kv_result kv;
	struct status_node status;
	struct match match;
	struct operation op;
	char *texts[256]; /* that an answer borrows */
	size_t text_count;
	unsigned spoken;
	bool answered;
};

static const struct dialect *const dialects[] = { &native, &m2, &shared_key, &raft_kv_example, NULL };
static const struct limits limits = { 16, 32, 1024, 1536 << 10, 128 };

static void put_escaped(struct buf *to, struct bytes b)
{
	for (size_t i = 0; i < b.size; i++) {
		if (b.data[i] < ' ' || b.data[i] > '~' || b.data[i] == '\\')
			buf_printf(to, "\\x%02x", b.data[i]);
		else
			buf_append(to, bytes_of(b.data + i, 1));
	}
}

static void put_unescaped(struct buf *to, const char *text)
{
	unsigned byte;

	for (; *text != '\0'; text++) {
		uint8_t c = (uint8_t)*text;

		if (*text == '\\' && sscanf(text, "\\x%02x", &byte) == 1) {
			c = (uint8_t)byte;
			text += 3;
		}
		buf_append(to, bytes_of(&c, 1));
	}
}

static void put_bytes(struct buf *to, const char *name, struct bytes b)
{
	buf_printf(to, " %s=\"", name);
	put_escaped(to, b);
	buf_append_text(to, "\"");
}

static void put_nonzero(struct buf *to, const char *name, uint64_t number)
{
	if (number != 0)
		buf_printf(to, " %s=%llu", name, (unsigned long long)number);
}

/* --- the operation --- */

static void put_txn(struct golden *g, struct bytes txn);

static void put_compare(struct golden *g, const struct kv_guard *guard)
{
	static const char *const scopes[] = { "key", "prefix", "interval" };
	static const char *const targets[] = { "?", "create", "modify", "version", "lease", "value" };
	static const char *const relations[] = { "?", "=", "!=", "<", ">", "in", "not in" };

	if (guard->to.size > 0)
		put_bytes(&g->made, "to", guard->to);
	buf_printf(&g->made, " scope=%s %s %s", scopes[guard->scope], targets[guard->target],
	    relations[guard->relation]);
	if (guard->relation >= RELATION_IN)
		for (struct reader r = reader_of(guard->value); r.left > 0;)
			buf_printf(&g->made, " %llu", (unsigned long long)wire_get_u64(&r));
	else if (guard->target == TARGET_VALUE)
		put_bytes(&g->made, "bytes", guard->value);
	else
		buf_printf(&g->made, " %llu", (unsigned long long)guard->number);
}

static void put_guard(struct golden *g, const struct kv_guard *guard)
{
	static const char *const kinds[] = { "?", "modify", "absent", "exists", "compare", "lock", "fence" };

	buf_printf(&g->made, "= guard %s", kinds[guard->kind]);
	put_bytes(&g->made, "key", guard->key);
	if (guard->kind == GUARD_COMPARE)
		put_compare(g, guard);
	if (guard->kind == GUARD_LOCK || guard->kind == GUARD_FENCE)
		put_nonzero(&g->made, "token", guard->number);
	if (guard->kind == GUARD_MODIFY)
		buf_printf(&g->made, " modify=%llu", (unsigned long long)guard->number);
	buf_append_text(&g->made, "\n");
}

static void put_principal(struct golden *g, struct bytes value)
{
	struct reader r = reader_of(value);
	struct kv_principal p;
	struct kv_grant grant;

	assert_true(kv_principal_get(&r, &p) && reader_done(&r));
	put_nonzero(&g->made, "admin", p.admin);
	put_bytes(&g->made, "digest", p.digest);
	put_bytes(&g->made, "certificate", p.certificate);
	for (r = reader_of(p.grants); kv_grant_get(&r, &grant);) {
		put_bytes(&g->made, grant.realm == REALM_KEYS ? "keys" : "locks", grant.prefix);
		put_nonzero(&g->made, "rights", grant.rights);
	}
}

static void put_step(struct golden *g, const struct kv_step *s)
{
	static const char *const kinds[] = { "?", "put", "delete", "delete_range", "get", "range", "txn",
		"count", "compact", "events", "grant", "renew", "revoke", "get_lease", "list_leases",
		"time_left", "refresh", "expire", "lock", "unlock", "proclaim", "withdraw", "get_lock",
		"put_principal", "delete_principal", "set_access", "get_access", "get_principal",
		"list_principals", "list_locks", "select", "list_folder", "history", "find_revision",
		"get_revision", [STEP_LIST_CHANGES] = "list_changes", [STEP_EXCERPTS] = "excerpts",
		[STEP_SET_QUOTA] = "set_quota", "delete_quota", "list_quotas" };

	buf_printf(&g->made, "= step %s", kinds[s->kind]);
	if (s->kind == STEP_TXN) {
		buf_append_text(&g->made, "\n");
		put_txn(g, s->value);
		buf_append_text(&g->made, "= end\n");
		return;
	}
	put_bytes(&g->made, "key", s->key);
	if ((s->flags & KV_INTERVAL) != 0)
		put_bytes(&g->made, "to", s->to);
	if ((s->flags & KV_REVISION) != 0)
		buf_printf(&g->made, " revision=%llu", (unsigned long long)s->revision);
	if ((s->flags & KV_REVERSE) != 0)
		buf_append_text(&g->made, " reverse");
	if ((s->flags & KV_PREVIOUS) != 0)
		buf_append_text(&g->made, " previous");
	if (s->kind == STEP_PUT_PRINCIPAL)
		put_principal(g, s->value);
	else if (s->kind == STEP_PUT || s->value.size > 0)
		put_bytes(&g->made, "value", s->value);
	if (s->content_type.size > 0)
		put_bytes(&g->made, "content_type", s->content_type);
	if (s->after.size > 0)
		put_bytes(&g->made, "after", s->after);
	if (s->kind == STEP_RANGE || s->kind == STEP_LIST_FOLDER || s->kind == STEP_HISTORY)
		buf_printf(&g->made, " limit=%u keys_only=%u", s->limit, s->flags & KV_KEYS_ONLY);
	else
		put_nonzero(&g->made, "limit", s->limit);
	if ((s->flags & KV_EXTENDED) != 0)
		buf_append_text(&g->made, " extended");
	put_nonzero(&g->made, "options", s->options);
	put_nonzero(&g->made, "lease", s->lease);
	put_nonzero(&g->made, "ttl_ms", s->ttl_ms);
	put_nonzero(&g->made, "number", s->number);
	put_nonzero(&g->made, "delay_ms", s->delay_ms);
	if ((s->flags & KV_FLAGS) != 0)
		put_nonzero(&g->made, "key_flags", s->key_flags);
	buf_append_text(&g->made, "\n");
}

static void put_steps(struct golden *g, struct bytes steps)
{
	struct kv_step s;

	for (struct reader r = reader_of(steps); r.left > 0;) {
		assert_true(kv_step_get(&r, &s));
		put_step(g, &s);
	}
}

static void put_txn(struct golden *g, struct bytes txn)
{
	struct reader r = reader_of(txn), inside;
	struct kv_txn t;
	struct kv_guard guard;

	kv_txn_get(&r, &t);
	assert_true(reader_done(&r));
	for (inside = reader_of(t.guards); inside.left > 0;) {
		assert_true(kv_guard_get(&inside, &guard));
		put_guard(g, &guard);
	}
	put_steps(g, t.steps);
	if (t.otherwise.size > 0)
		buf_append_text(&g->made, "= else\n");
	put_steps(g, t.otherwise);
}

static bool is_local(const struct golden *g)
{
	return (g->match.route->flags & ROUTE_LOCAL) != 0;
}

static void put_change(struct golden *g)
{
	struct reader r = reader_of(buf_bytes(&g->op.txn));
	struct member_change c;

	assert_true(member_change_get(&r, &c) && reader_done(&r));
	buf_append_text(&g->made, c.kind == MEMBER_ADD ? " add" : " remove");
	put_bytes(&g->made, "id", c.id);
	if (c.kind == MEMBER_ADD)
		put_bytes(&g->made, "peer", c.peer);
	if (c.http.size > 0)
		put_bytes(&g->made, "http", c.http);
	if (c.wait)
		buf_append_text(&g->made, " wait");
	if (c.replace)
		buf_append_text(&g->made, " replace");
}

static void put_watch(struct golden *g)
{
	static const char *const scopes[] = { "key", "prefix", "from" };
	struct reader r = reader_of(buf_bytes(&g->op.txn));
	struct kv_watch w;
	struct kv_keys k;

	assert_true(kv_watch_get(&r, &w) && reader_done(&r));
	buf_printf(&g->made, " revision=%llu part=%u flags=%u progress_ms=%u", (unsigned long long)w.revision,
	    w.part, w.flags, w.progress_ms);
	for (r = reader_of(w.keys); kv_keys_get(&r, &k);) {
		put_bytes(&g->made, scopes[k.scope], k.key);
		if (k.to.size > 0)
			put_bytes(&g->made, "to", k.to);
	}
}

static void put_operation(struct golden *g)
{
	static const char *const kinds[] = { "write", "read", "status", "probe", "transfer", "change",
		"backup", "watch", "lock", "inspect", "hot", "purge", "defragment" };
	static const char *const levels[] = { "linearizable", "leader", "stale" };
	const struct operation *op = &g->op;

	buf_printf(&g->made, "= %s", is_local(g) ? "local" : kinds[op->kind]);
	if (op->kind == REQUEST_READ || op->kind == REQUEST_WATCH)
		buf_printf(&g->made, " level=%s", levels[op->level]);
	if (op->leader_only)
		buf_append_text(&g->made, " leader_only");
	if (op->min_revision != 0)
		buf_printf(&g->made, " min_revision=%llu", (unsigned long long)op->min_revision);
	if (op->time_ms != 0)
		buf_printf(&g->made, " time_ms=%llu", (unsigned long long)op->time_ms);
	put_nonzero(&g->made, "wait_ms", op->wait_ms);
	if (op->token.size > 0)
		put_bytes(&g->made, "token", op->token);
	if (op->kind == REQUEST_TRANSFER && op->txn.size > 0)
		put_bytes(&g->made, "id", buf_bytes(&op->txn));
	if (op->kind == REQUEST_CHANGE && op->txn.size > 0)
		put_change(g);
	if (op->kind == REQUEST_WATCH)
		put_watch(g);
	buf_append_text(&g->made, "\n");
	if ((op->kind == REQUEST_WRITE || op->kind == REQUEST_READ || op->kind == REQUEST_LOCK) &&
	    !is_local(g))
		put_txn(g, buf_bytes(&op->txn));
}

/* --- the response --- */

static void put_response(struct golden *g, char mark, const struct response *r)
{
	const char *line = buf_text(&r->head), *end;

	buf_printf(&g->made, "%c %d\n", mark, r->status);
	for (; (end = strstr(line, "\r\n")) != NULL; line = end + 2)
		buf_printf(&g->made, "%c %.*s\n", mark, (int)(end - line), line);
	assert_int_equal(*line, '\0');
	if (r->stream) {
		assert_int_equal(r->body.size, 0);
		buf_printf(&g->made, "%c and a stream\n", mark);
		return;
	}
	buf_printf(&g->made, "%c |", mark);
	put_escaped(&g->made, r->body);
	buf_append_text(&g->made, "\n");
}

/* --- the request --- */

static void parse_request(struct golden *g)
{
	struct bytes all = buf_bytes(&g->request);
	struct head_search search = { 0 };
	struct framing framing;
	struct request q;
	struct response out = { 0 };
	const char *why;
	size_t size;
	enum err e;

	assert_int_equal(head_find(&search, all, &size), HEAD_WHOLE);
	assert_int_equal(head_parse(bytes_of(all.data, size), &q, &framing, &why), ERR_OK);
	q.body = bytes_of(all.data + size, all.size - size);
	g->match = route_find(dialects, g->spoken, q.method, q.path);
	g->op.limits = &limits;
	g->op.spoken = g->spoken;
	g->op.scheme = "http";
	g->op.random = 776;
	memset(&g->op.new_digest, 'd', sizeof(g->op.new_digest));
	/* The parser's lane has it apart from the path. */
	buf_clear(&g->rest);
	buf_append(&g->rest, g->match.rest);
	g->match.rest = bytes_of(buf_text(&g->rest), g->rest.size);
	e = dialect_parse(&g->match, &q, &g->op);
	g->op.note.new_token = xstrdup("hf_new");
	if (e == ERR_OK) {
		put_operation(g);
		return;
	}
	dialect_refuse(&g->match, &g->op.note, e, APPLIED_NO, buf_bytes(&g->op.why), 9, &out);
	put_response(g, '=', &out);
	response_free(&out);
}

/* --- the answer --- */

/* name=value or name="bytes" from a line; the bytes live until the next answer. */
static struct bytes take_bytes(struct golden *g, const char *line, const char *name)
{
	char wanted[40];
	const char *at, *end;
	struct buf b = { 0 };

	snprintf(wanted, sizeof(wanted), " %s=", name);
	if ((at = strstr(line, wanted)) == NULL)
		return (struct bytes){ 0 };
	at += strlen(wanted);
	end = *at == '"' ? strchr(++at, '"') : at + strcspn(at, " ");
	buf_append(&b, bytes_of(at, (size_t)(end - at)));
	assert_true(g->text_count < countof(g->texts));
	g->texts[g->text_count] = xstrdup(buf_text(&b));
	buf_clear(&b);
	put_unescaped(&b, g->texts[g->text_count]);
	free(g->texts[g->text_count]);
	g->texts[g->text_count++] = (char *)b.data;
	return buf_bytes(&b);
}

static uint64_t take_number(struct golden *g, const char *line, const char *name)
{
	struct bytes b = take_bytes(g, line, name);
	char *text = bytes_dup_text(b);
	uint64_t value = strcmp(text, "never") == 0 ? UINT64_MAX : strtoull(text, NULL, 0);

	free(text);
	return value;
}

static uint16_t take_error(struct golden *g, const char *line, const char *name)
{
	struct bytes b = take_bytes(g, line, name);

	for (int e = 0; e < ERR_COUNT; e++)
		if (bytes_equal(b, bytes_text(err_name((enum err)e))))
			return (uint16_t)e;
	assert_int_equal(b.size, 0);
	return ERR_OK;
}

static void take_result_line(struct golden *g, const char *line)
{
	g->kv.error = take_error(g, line, "error");
	g->kv.revision = take_number(g, line, "revision");
	g->kv.replayed = (uint8_t)take_number(g, line, "replayed");
	g->kv.otherwise = (uint8_t)take_number(g, line, "otherwise");
	g->kv.failed_guard = (uint32_t)take_number(g, line, "failed_guard");
	g->kv.present = take_number(g, line, "present");
}

static void take_step_line(struct golden *g, const char *line)
{
	struct kv_step_result s = {
		.kind = (uint8_t)take_number(g, line, "kind"),
		.count = take_number(g, line, "count"),
		.more = (uint8_t)take_number(g, line, "more"),
		.records = buf_bytes(&g->records),
		.partial = take_number(g, line, "partial") != 0,
	};

	kv_step_result_put(&g->steps, &s);
	buf_clear(&g->records);
}

/* The result so far becomes the content of the next step, which is the first of an outer result. */
static void nest_result(struct golden *g)
{
	g->kv.steps = buf_bytes(&g->steps);
	kv_result_put(&g->records, &g->kv);
	buf_clear(&g->steps);
}

static void take_record_line(struct golden *g, const char *line)
{
	struct kv_record r = {
		.key = take_bytes(g, line, "key"),
		.create = take_number(g, line, "create"),
		.modify = take_number(g, line, "modify"),
		.version = take_number(g, line, "version"),
		.content_type = take_bytes(g, line, "type"),
		.value = take_bytes(g, line, "value"),
		.lease = take_number(g, line, "lease"),
		.flags = take_number(g, line, "flags"),
	};

	kv_record_put(&g->records, &r);
}

static void take_lease_line(struct golden *g, const char *line)
{
	struct kv_lease lease = {
		.id = take_number(g, line, "id"),
		.ttl_ms = take_number(g, line, "ttl_ms"),
		.left_ms = take_number(g, line, "left_ms"),
		.detaches = (uint8_t)take_number(g, line, "detaches"),
	};

	kv_lease_put(&g->records, &lease);
}

static void take_lock_line(struct golden *g, const char *line)
{
	struct kv_lock lock = {
		.token = take_number(g, line, "token"),
		.lease = take_number(g, line, "lease"),
		.value = take_bytes(g, line, "value"),
		.delayed = (uint8_t)take_number(g, line, "delayed"),
		.waiters = (uint32_t)take_number(g, line, "waiters"),
		.place = (uint32_t)take_number(g, line, "place"),
	};

	kv_lock_put(&g->records, &lock);
}

static void take_principal_line(struct golden *g, const char *line)
{
	struct kv_principal p = {
		.name = take_bytes(g, line, "name"),
		.admin = (uint8_t)take_number(g, line, "admin"),
		.certificate = take_bytes(g, line, "certificate"),
		.grants = take_bytes(g, line, "grants"),
	};

	kv_principal_put(&g->records, &p);
}

static void take_member_line(struct golden *g, const char *line)
{
	struct status_member m = {
		.incarnation = take_number(g, line, "incarnation"),
		.id = take_bytes(g, line, "id"),
		.peer = take_bytes(g, line, "peer"),
		.http = take_bytes(g, line, "http"),
		.voter = (uint8_t)take_number(g, line, "voter"),
		.match = take_number(g, line, "match"),
		.contact_ms = take_number(g, line, "contact_ms"),
		.connected = (uint8_t)take_number(g, line, "connected"),
		.build = take_bytes(g, line, "build"),
		.level_most = (uint16_t)take_number(g, line, "level_most"),
	};

	status_member_put(&g->members, &m);
}

static void take_status_line(struct golden *g, const char *line)
{
	g->status = (struct status_node){
		.id = take_bytes(g, line, "id"),
		.peer = take_bytes(g, line, "peer"),
		.http = take_bytes(g, line, "http"),
		.incarnation = take_number(g, line, "incarnation"),
		.cluster = take_number(g, line, "cluster"),
		.access = (uint8_t)take_number(g, line, "access"),
		.start = take_number(g, line, "start"),
		.role = (uint8_t)take_number(g, line, "role"),
		.term = take_number(g, line, "term"),
		.leader = take_number(g, line, "leader"),
		.commit = take_number(g, line, "commit"),
		.applied = take_number(g, line, "applied"),
		.first = take_number(g, line, "first"),
		.base_term = take_number(g, line, "base_term"),
		.last = take_number(g, line, "last"),
		.last_term = take_number(g, line, "last_term"),
		.config = take_number(g, line, "config"),
		.hash_high = take_number(g, line, "hash_high"),
		.hash_low = take_number(g, line, "hash_low"),
		.leader_age_ms = take_number(g, line, "leader_age_ms"),
		.confirmed = (uint8_t)take_number(g, line, "confirmed"),
		.served = (uint8_t)take_number(g, line, "served"),
		.counts = (uint8_t)take_number(g, line, "counts"),
		.accepts = (uint8_t)take_number(g, line, "accepts"),
		.caught_up = (uint8_t)take_number(g, line, "caught_up"),
		.full = (uint8_t)take_number(g, line, "full"),
		.free_bytes = take_number(g, line, "free_bytes"),
		.free_mark = take_number(g, line, "free_mark"),
		.ballast = take_number(g, line, "ballast"),
		.ballast_whole = take_number(g, line, "ballast_whole"),
		.foreign = take_bytes(g, line, "foreign"),
		.warnings = take_bytes(g, line, "warnings"),
		.agreed = take_number(g, line, "agreed"),
		.agreed_high = take_number(g, line, "agreed_high"),
		.agreed_low = take_number(g, line, "agreed_low"),
		.disputed = take_number(g, line, "disputed"),
		.quarantined = take_bytes(g, line, "distrusted"),
		.level = (uint16_t)take_number(g, line, "level"),
		.level_most = (uint16_t)take_number(g, line, "level_most"),
		.compacted = take_number(g, line, "compacted"),
		.purged = take_number(g, line, "purged"),
		.purge_doing = take_bytes(g, line, "doing"),
		.purge_done = take_number(g, line, "done"),
		.purge_total = take_number(g, line, "total"),
	};
}

/* "event" and its records come before their "piece", which is rendered at once. So are "end" and "fail". */
static void take_watch_line(struct golden *g, const char *line)
{
	struct watcher *w = &g->op.note.watcher;
	struct buf text = { 0 }, piece = { 0 };

	kv_events_put(&piece, &(struct kv_events){ take_number(g, line, "revision"),
				  (uint32_t)take_number(g, line, "part"), buf_bytes(&g->records) });
	buf_clear(&g->records);
	if (strcmp(line, "end") == 0)
		watcher_end(w, &text);
	else if (strncmp(line, "fail", 4) == 0)
		watcher_fail(w, take_error(g, line, "error"), take_bytes(g, line, "text"),
		    take_number(g, line, "floor"), &text);
	else if (!watcher_take(w, buf_bytes(&piece), 99, &text))
		buf_append_text(&g->made, "! malformed\n");
	buf_append_text(&g->made, "! |");
	put_escaped(&g->made, buf_bytes(&text));
	buf_append_text(&g->made, w->complete ? "\n! complete\n" : "\n");
	buf_free(&text);
	buf_free(&piece);
}

/* "answer" comes first; what it holds follows, records before their step. */
static void take_answer_line(struct golden *g, const char *line)
{
	if (strncmp(line, "answer", 6) == 0) {
		g->answer = (struct ipc_answer){
			.error = take_error(g, line, "error"),
			.applied = take_number(g, line, "unknown") != 0 ? APPLIED_UNKNOWN : APPLIED_NO,
			.revision = take_number(g, line, "applied"),
			.floor = take_number(g, line, "floor"),
			.age_ms = take_number(g, line, "age_ms"),
			.stale = (uint8_t)take_number(g, line, "stale"),
			.lag = take_number(g, line, "lag"),
			.more = (uint8_t)take_number(g, line, "more"),
			.text = take_bytes(g, line, "text"),
		};
		g->leader = take_bytes(g, line, "leader");
		g->answered = true;
	} else if (strncmp(line, "result", 6) == 0)
		take_result_line(g, line);
	else if (strncmp(line, "step", 4) == 0)
		take_step_line(g, line);
	else if (strcmp(line, "nest") == 0)
		nest_result(g);
	else if (strncmp(line, "record", 6) == 0)
		take_record_line(g, line);
	else if (strncmp(line, "reach", 5) == 0)
		kv_reach_put(&g->records, &(struct kv_reach){ .floor = take_number(g, line, "floor"),
					      .floor_ms = take_number(g, line, "floor_ms") });
	else if (strncmp(line, "changes", 7) == 0)
		kv_events_put(
		    &g->records, &(struct kv_events){ take_number(g, line, "revision"),
				     (uint32_t)take_number(g, line, "part"), take_bytes(g, line, "listed") });
	else if (strncmp(line, "stamp", 5) == 0)
		kv_stamp_put(&g->records,
		    &(struct kv_stamp){ take_number(g, line, "revision"), take_number(g, line, "wall_ms") });
	else if (strncmp(line, "lease", 5) == 0)
		take_lease_line(g, line);
	else if (strncmp(line, "lock", 4) == 0)
		take_lock_line(g, line);
	else if (strncmp(line, "principal", 9) == 0)
		take_principal_line(g, line);
	else if (strncmp(line, "member", 6) == 0)
		take_member_line(g, line);
	else if (strncmp(line, "status", 6) == 0)
		take_status_line(g, line);
	else if (strncmp(line, "event", 5) == 0)
		kv_event_put(&g->records, &(struct kv_event){ (uint32_t)take_number(g, line, "number"),
					      (uint8_t)take_number(g, line, "previous") });
	else if (strncmp(line, "piece", 5) == 0 || strncmp(line, "fail", 4) == 0 || strcmp(line, "end") == 0)
		take_watch_line(g, line);
	else
		fail_msg("no such line: %s", line);
}

static void render_answer(struct golden *g)
{
	const struct about about = { "1.0", "a compiler", 65000, .dialects = dialects, .spoken = g->spoken };
	struct response out = { 0 };

	g->kv.steps = buf_bytes(&g->steps);
	g->status.members = buf_bytes(&g->members);
	if (g->op.kind != REQUEST_READ && g->op.kind != REQUEST_WRITE && g->op.kind != REQUEST_LOCK)
		status_node_put(&g->result, &g->status);
	else
		kv_result_put(&g->result, &g->kv);
	g->answer.result = g->answer.error == ERR_NOT_LEADER ? g->leader : buf_bytes(&g->result);
	if (is_local(g))
		dialect_render_local(&g->match, &g->op.note, g->answer.revision, &about, &out);
	else
		dialect_render(&g->match, g->op.kind, &g->op.note, &g->answer, &about, &out);
	put_response(g, '!', &out);
	response_free(&out);
}

static void forget_answer(struct golden *g)
{
	buf_clear(&g->result);
	buf_clear(&g->steps);
	buf_clear(&g->records);
	buf_clear(&g->members);
	g->kv = (struct kv_result){ 0 };
	g->status = (struct status_node){ 0 };
	g->answered = false;
	while (g->text_count > 0)
		free(g->texts[--g->text_count]);
}

/* Whatever was gathered becomes something once a line of another kind comes. */
static void close_part(struct golden *g, char next)
{
	if (g->request.size > 0 && next != '>') {
		parse_request(g);
		buf_clear(&g->request);
	}
	if (g->answered && next != '<') {
		render_answer(g);
		forget_answer(g);
	}
}

static void take_place(struct golden *g, const char *word)
{
	static const char *const words[] = { "as-documented", "forward", "redirect" };

	for (int i = 0; i < 3; i++)
		if (strcmp(word, words[i]) == 0) {
			g->op.on_follower = (enum on_follower)i;
			return;
		}
	g->spoken = 0;
#define DIALECT(NAME, name)                                                                                  \
	if (strcmp(word, "all") == 0 || strstr(word, name) != NULL)                                          \
		g->spoken |= DIALECT_##NAME;
#include "common/conf/dialect.def"
#undef DIALECT
	if (g->spoken == 0 && strcmp(word, "none") != 0)
		fail_msg("no such word: %s", word);
}

static void take_line(struct golden *g, const char *line)
{
	static bool in_body;

	close_part(g, strncmp(line, "< answer", 8) == 0 ? '\0' : line[0]);
	if (line[0] == '=' || line[0] == '!')
		return;
	buf_printf(&g->made, "%s\n", line);
	if (line[0] == ':')
		take_place(g, line + 2);
	if (line[0] == '>') {
		in_body = in_body && g->request.size > 0;
		put_unescaped(&g->request, line + (line[1] == ' ' ? 2 : 1));
		if (!in_body)
			buf_append_text(&g->request, "\r\n");
		in_body = in_body || line[1] == '\0';
	} else if (line[0] == '<')
		take_answer_line(g, line + 2);
}

static void read_file(const char *path, struct buf *to)
{
	FILE *f = fopen(path, "r");

	assert_non_null(f);
	while (!feof(f)) {
		uint8_t *at = buf_reserve(to, 4096);

		(void)at;
		to->size += fread(to->data + to->size, 1, 4096, f);
	}
	fclose(f);
}

static void write_file(const char *path, struct bytes what)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	assert_int_equal(fwrite(what.data, 1, what.size, f), what.size);
	fclose(f);
}

static void check_file(const char *path)
{
	struct golden g = { .spoken = DIALECTS_ALL };
	struct buf file = { 0 };
	char *rest, *line;

	read_file(path, &file);
	rest = (char *)(uintptr_t)buf_text(&file);
	rest = xstrdup(rest);
	for (char *at = rest; (line = strsep(&at, "\n")) != NULL && at != NULL;)
		take_line(&g, line);
	close_part(&g, '\0');
	forget_answer(&g);
	free(rest);
	if (getenv("UPDATE") != NULL)
		write_file(path, buf_bytes(&g.made));
	else
		assert_string_equal(buf_text(&g.made), buf_text(&file));
	buf_free(&file);
	buf_free(&g.made);
	buf_free(&g.request);
	buf_free(&g.rest);
	buf_free(&g.result);
	buf_free(&g.steps);
	buf_free(&g.records);
	buf_free(&g.members);
	operation_free(&g.op);
}

static void keys_are_put_got_and_deleted(void **state)
{
	(void)state;
	check_file("tests/http/native_keys.txt");
}

static void lists_and_batches_are_json(void **state)
{
	(void)state;
	check_file("tests/http/native_json.txt");
}

static void ranges_and_the_past_are_asked_for_in_the_query(void **state)
{
	(void)state;
	check_file("tests/http/native_ranges.txt");
	check_file("tests/http/native_folders.txt");
	check_file("tests/http/native_history.txt");
}

static void transactions_compare_and_branch(void **state)
{
	(void)state;
	check_file("tests/http/native_txn.txt");
	check_file("tests/http/native_txn_refused.txt");
}

static void watches_have_three_forms(void **state)
{
	(void)state;
	check_file("tests/http/native_watch.txt");
}

static void keys_have_flags(void **state)
{
	(void)state;
	check_file("tests/http/native_flags.txt");
}

static void leases_hold_keys_and_locks(void **state)
{
	(void)state;
	check_file("tests/http/native_leases.txt");
	check_file("tests/http/native_locks.txt");
	check_file("tests/http/fences.txt");
}

static void principals_are_managed_and_denied(void **state)
{
	(void)state;
	check_file("tests/http/native_access.txt");
	check_file("tests/http/denials.txt");
}

static void a_node_says_how_it_is(void **state)
{
	(void)state;
	check_file("tests/http/native_node.txt");
}

static void members_are_asked_for(void **state)
{
	(void)state;
	check_file("tests/http/native_members.txt");
}

static void a_backup_is_a_stream(void **state)
{
	(void)state;
	check_file("tests/http/native_backup.txt");
}

static void a_purge_tells_how_far_it_is(void **state)
{
	(void)state;
	check_file("tests/http/native_purge.txt");
}

static void a_measurement_has_a_bounded_time(void **state)
{
	(void)state;
	check_file("tests/http/native_hot.txt");
}

static void what_is_wrong_is_refused_with_a_reason(void **state)
{
	(void)state;
	check_file("tests/http/native_refused.txt");
}

static void conditions_are_lists_of_tags(void **state)
{
	(void)state;
	check_file("tests/http/conditions.txt");
}

static void what_is_harmless_is_ignored(void **state)
{
	(void)state;
	check_file("tests/http/ignored.txt");
}

static void bodies_are_read_in_any_encoding(void **state)
{
	(void)state;
	check_file("tests/http/json_bodies.txt");
}

static void text_of_clients_is_not_echoed_raw(void **state)
{
	(void)state;
	check_file("tests/http/echoes.txt");
}

static void expect_extent(const char *text, size_t values, size_t containers, size_t depth)
{
	struct json_extent x = json_extent_of(bytes_text(text));

	assert_int_equal(x.values, values);
	assert_int_equal(x.containers, containers);
	assert_int_equal(x.depth, depth);
}

static void json_is_measured_without_its_strings(void **state)
{
	(void)state;
	expect_extent(" ", 0, 0, 0);
	expect_extent("[ {}, [ ], 12, true ]", 5, 3, 2);
	expect_extent("{\"a\": {\"b\": [1]}, \"c\": 2}", 5, 3, 3);
	expect_extent("[\"[{,\\\"[,\", \"\\\\\", []]", 4, 2, 2);
	expect_extent("[\"\\\"\", [[]]]", 4, 3, 3);
	expect_extent("]]][\"\\", 1, 1, 1);
}

static void users_of_m2_find_what_they_know(void **state)
{
	(void)state;
	check_file("tests/http/m2.txt");
}

static void keys_of_hraft_and_raftdb_are_maps(void **state)
{
	(void)state;
	check_file("tests/http/hraft.txt");
	check_file("tests/http/raftdb.txt");
}

static void keys_of_raft_kv_demo_are_pairs(void **state)
{
	(void)state;
	check_file("tests/http/raft_kv_demo.txt");
}

static void raft_kv_example_is_as_its_users_know_it(void **state)
{
	(void)state;
	check_file("tests/http/raft_kv_example.txt");
}

static void a_follower_does_as_configured(void **state)
{
	(void)state;
	check_file("tests/http/on_follower.txt");
}

static void a_dialect_that_is_switched_off_is_not_found(void **state)
{
	(void)state;
	check_file("tests/http/dialects_off.txt");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(users_of_m2_find_what_they_know),
		cmocka_unit_test(keys_of_hraft_and_raftdb_are_maps),
		cmocka_unit_test(keys_of_raft_kv_demo_are_pairs),
		cmocka_unit_test(raft_kv_example_is_as_its_users_know_it),
		cmocka_unit_test(a_follower_does_as_configured),
		cmocka_unit_test(a_dialect_that_is_switched_off_is_not_found),
		cmocka_unit_test(keys_are_put_got_and_deleted),
		cmocka_unit_test(lists_and_batches_are_json),
		cmocka_unit_test(ranges_and_the_past_are_asked_for_in_the_query),
		cmocka_unit_test(transactions_compare_and_branch),
		cmocka_unit_test(watches_have_three_forms),
		cmocka_unit_test(keys_have_flags),
		cmocka_unit_test(leases_hold_keys_and_locks),
		cmocka_unit_test(principals_are_managed_and_denied),
		cmocka_unit_test(a_node_says_how_it_is),
		cmocka_unit_test(members_are_asked_for),
		cmocka_unit_test(a_backup_is_a_stream),
		cmocka_unit_test(a_purge_tells_how_far_it_is),
		cmocka_unit_test(a_measurement_has_a_bounded_time),
		cmocka_unit_test(what_is_wrong_is_refused_with_a_reason),
		cmocka_unit_test(bodies_are_read_in_any_encoding),
		cmocka_unit_test(text_of_clients_is_not_echoed_raw),
		cmocka_unit_test(json_is_measured_without_its_strings),
		cmocka_unit_test(conditions_are_lists_of_tags),
		cmocka_unit_test(what_is_harmless_is_ignored),
	};

	return cmocka_run_group_tests_name("dialect", tests, NULL, NULL);
}
