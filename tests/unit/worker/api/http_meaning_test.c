#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "worker/api/dialect.h"
#include "worker/http/message/head.h"

/*
 * Every row of every dialect, with everything that could change what its request means: the row declares that it
 * honours it, and then it makes a difference; or it is harmless there, and makes none; or the request is refused with a
 * sentence that names it. A new row needs a sample here.
 */
static const struct dialect *const dialects[] = { &native, &m2, &shared_key, &raft_kv_example, NULL };
static const struct limits limits = { 64, 64, 1024, 1536 << 10, 128 };

/* A request that a row takes. Without a sample the pattern is the path, with 7 for its '*'. */
static const struct sample {
	const char *method, *pattern, *query, *body;
} samples[] = {
	{ "PUT", "/v1/kv/*", "", "v" },
	{ "DELETE", "/v1/kv", "prefix=p", "" },
	{ "POST", "/v1/batch", "", "[{\"delete\":{\"key\":\"k\"}}]" },
	{ "POST", "/v1/txn", "", "{\"then\":[{\"delete\":{\"key\":\"k\"}}]}" },
	{ "POST", "/v1/leases", "", "{\"ttl\":\"1s\"}" },
	{ "POST", "/v1/locks/*", "", "{\"ttl\":\"1s\"}" },
	{ "PUT", "/v1/locks/*", "token=5", "v" },
	{ "DELETE", "/v1/locks/*", "token=5", "" },
	{ "POST", "/v1/compact", "", "{\"revision\":2}" },
	{ "PUT", "/v1/access", "", "{\"enabled\":true}" },
	{ "POST", "/v1/access/*/grant", "", "{\"admin\":true}" },
	{ "POST", "/v1/access/*/revoke", "", "{\"admin\":true}" },
	{ "POST", "/v1/roles/*/grant", "", "{\"grants\":[{\"prefix\":\"p\",\"allow\":[\"read\"]}]}" },
	{ "POST", "/v1/roles/*/revoke", "", "{\"grants\":[{\"prefix\":\"p\",\"allow\":[\"read\"]}]}" },
	{ "PUT", "/v1/settings", "", "{\"strict_rights\":true}" },
	{ "PUT", "/v1/issuers/*", "", "{\"issuer\":\"https://i\",\"audience\":\"a\",\"rules\":[]}" },
	{ "POST", "/v1/whois", "", "{\"token\":\"e.e.e\"}" },
	{ "PUT", "/v1/quotas/*", "", "{\"max_keys\":1}" },
	{ "POST", "/v1/members", "", "{\"id\":\"n\",\"peer\":\"h:1\"}" },
	{ "any", "/set", "key=k&val=v", "" },
	{ "any", "/get", "key=k", "" },
	{ "any", "/del", "key=k", "" },
	{ "any", "/raft/join", "nodeid=n&addr=h:1", "" },
	{ "any", "/raft/leave", "nodeid=n", "" },
	{ "POST", "/key", "", "{\"a\":\"b\"}" },
	{ "POST", "/key/", "", "{\"a\":\"b\"}" },
	{ "GET", "/key", "key=k", "" },
	{ "DELETE", "/key", "key=k", "" },
	{ "any", "/join", "id=n&addr=h:1", "" },
	{ "any", "/remove", "id=n", "" },
	{ "POST", "/keys/*/", "", "{\"value\":\"v\"}" },
	{ "POST", "/cluster/join/", "", "{\"address\":\"h:1\"}" },
};

/* Parameters that do not go with the sample above are tried with another one. */
static const struct {
	const char *parameters;
	struct sample sample;
} other_samples[] = {
	{ "from", { "DELETE", "/v1/kv", "from=a&to=z", "" } },
	{ "to", { "DELETE", "/v1/kv", "to=z&from=a", "" } },
	{ "level min_revision revision",
	    { "POST", "/v1/txn", "", "{\"then\":[{\"get\":{\"key\":\"k\"}}]}" } },
};

/* Each with a value that a route understands that honours it. */
static const char *const headers[][2] = {
	{ "If-Match", "\"5\"" },
	{ "If-None-Match", "*" },
	{ "If-Modified-Since", "Tue, 15 Nov 1994 12:45:26 GMT" },
	{ "If-Unmodified-Since", "Tue, 15 Nov 1994 12:45:26 GMT" },
	{ "If-Range", "\"5\"" },
	{ "Range", "bytes=0-1" },
	{ "Content-Range", "bytes 0-1/2" },
	{ "Content-Encoding", "gzip" },
	{ "Idempotency-Key", "token" },
	{ "X-HTTP-Method-Override", "DELETE" },
	{ "X-HTTP-Method", "DELETE" },
	{ "X-Method-Override", "DELETE" },
	{ "Holdfast-Fence", "lock=1" },
};
#define HEADERS countof(headers)

static const char *const parameters[][2] = {
	{ "level", "stale" },
	{ "min_revision", "7" },
	{ "timeout", "3s" },
	{ "prefix", "q" },
	{ "from", "b" },
	{ "to", "y" },
	{ "reverse", "1" },
	{ "count", "1" },
	{ "revision", "3" },
	{ "after", "5" },
	{ "limit", "3" },
	{ "keys", "1" },
	{ "verbose", "" },
	{ "wait", "voter" },
	{ "key", "k" },
	{ "range", "key:k" },
	{ "since", "5.1" },
	{ "previous", "1" },
	{ "only", "put" },
	{ "progress", "1s" },
	{ "ttl", "1s" },
	{ "lease", "8" },
	{ "lock", "l" },
	{ "token", "6" },
	{ "seconds", "3" },
	{ "depth", "3" },
	{ "levle", "stale" },
	{ "prefx", "q" },
	{ "Prefix", "q" },
	{ "", "1" },
};
#define PARAMETERS countof(parameters)

/* What a request became, as text that can be compared. */
struct outcome {
	enum err error;
	struct buf operation, answer;
	bool explained;
};

static void free_outcome(struct outcome *o)
{
	buf_free(&o->operation);
	buf_free(&o->answer);
}

static void put_operation(struct buf *to, const struct operation *op)
{
	buf_printf(to, "%d %d %llu %llu %d %d %d ", op->kind, op->level, (unsigned long long)op->time_ms,
	    (unsigned long long)op->min_revision, op->note.stale, op->note.verbose, op->note.shape.keys_only);
	buf_append(to, blob_bytes(op->note.tags));
	buf_printf(to, "%u ", op->wait_ms);
	buf_append(to, op->token);
	buf_append_text(to, " ");
	buf_append(to, buf_bytes(&op->txn));
}

static struct outcome ask(const struct route *row, const char *method, struct bytes text, struct bytes body)
{
	struct operation op = { .limits = &limits, .spoken = DIALECTS_ALL, .scheme = "http" };
	struct response response = { 0 };
	struct outcome o = { 0 };
	struct framing framing;
	struct request q;
	struct match m;
	const char *why;

	assert_int_equal(head_parse(text, &q, &framing, &why), ERR_OK);
	q.body = body;
	m = route_find(dialects, DIALECTS_ALL, q.method, q.path);
	if (m.route != row)
		fail_msg("%s %s finds another row", method, row->pattern);
	o.error = dialect_parse(&m, &q, &op);
	if (o.error == ERR_OK)
		put_operation(&o.operation, &op);
	else {
		dialect_refuse(&m, &op.note, o.error, APPLIED_NO, buf_bytes(&op.why), 1, &response);
		buf_append(&o.answer, response.body);
		assert_int_equal(response.status, err_http(o.error));
	}
	o.explained = op.note.explain;
	operation_free(&op);
	response_free(&response);
	return o;
}

/* One way to ask a row. */
struct http_client_answer {
	const struct dialect *dialect;
	const struct route *row;
	const char *method;
	struct sample sample;
	const char *more_body;
};

static struct outcome ask_with(const struct http_client_answer *a, const char *query, const char *lines)
{
	size_t star = strcspn(a->row->pattern, "*");
	struct buf text = { 0 };
	struct outcome o;
	const char *body = a->more_body != NULL ? a->more_body : a->sample.body;

	buf_printf(&text, "%s %.*s", a->method, (int)star, a->row->pattern);
	if (a->row->pattern[star] == '*')
		buf_printf(&text, "%s%s", strcmp(a->row->pattern, "/readyz/*") == 0 ? "room" : "7",
		    a->row->pattern + star + 1);
	buf_printf(&text, "?%s HTTP/1.1\r\nHost: h\r\n%s\r\n", query, lines);
	o = ask(a->row, a->method, buf_bytes(&text), bytes_text(body));
	buf_free(&text);
	return o;
}

static bool is_sample_of(const struct sample *s, const struct route *row)
{
	return strcmp(s->method, method_name(row->method)) == 0 && strcmp(s->pattern, row->pattern) == 0;
}

static struct sample sample_of(const struct route *row)
{
	for (size_t i = 0; i < countof(samples); i++)
		if (is_sample_of(&samples[i], row))
			return samples[i];
	return (struct sample){ "", "", "", "" };
}

static void for_every_row(void (*check)(const struct http_client_answer *a))
{
	for (size_t d = 0; dialects[d] != NULL; d++)
		for (const struct route *r = dialects[d]->routes; r->pattern != NULL; r++) {
			bool any = r->method == METHOD_ANY;
			struct http_client_answer a = { dialects[d], r, any ? "GET" : method_name(r->method),
				sample_of(r), NULL };

			check(&a);
			a.method = "POST";
			if (any)
				check(&a);
		}
}

static struct outcome ask_plainly(const struct http_client_answer *a)
{
	struct outcome o = ask_with(a, a->sample.query, "");

	if (o.error != ERR_OK)
		fail_msg("%s %s needs a sample: %s", a->method, a->row->pattern, buf_text(&o.answer));
	return o;
}

static void expect_refused(const struct http_client_answer *a, const char *word, struct outcome o)
{
	if (o.error == ERR_OK)
		fail_msg("%s %s ignores %s", a->method, a->row->pattern, word);
	if (o.answer.size == 0)
		fail_msg("%s %s refuses %s without a sentence", a->method, a->row->pattern, word);
	free_outcome(&o);
}

static void expect_named(const struct http_client_answer *a, const char *word, struct outcome o)
{
	if (o.error == ERR_BAD_REQUEST && strstr(buf_text(&o.answer), word) == NULL)
		fail_msg("%s %s does not name %s: %s", a->method, a->row->pattern, word, buf_text(&o.answer));
	expect_refused(a, word, o);
}

static void expect_different(const struct http_client_answer *a, const char *word, struct outcome o)
{
	struct outcome plain = ask_plainly(a);

	if (o.error != ERR_OK)
		fail_msg(
		    "%s %s says that it takes %s: %s", a->method, a->row->pattern, word, buf_text(&o.answer));
	if (bytes_equal(buf_bytes(&o.operation), buf_bytes(&plain.operation)))
		fail_msg("%s %s takes %s and ignores it", a->method, a->row->pattern, word);
	free_outcome(&plain);
	free_outcome(&o);
}

static bool honours_header(const struct route *r, const char *name)
{
	for (size_t n = 0; header_name(n) != NULL; n++)
		if (strcmp(header_name(n), name) == 0)
			return (r->headers & 1u << n) != 0;
	return false;
}

/* A renewal may be repeated anyway, and a redirect writes nothing. */
static bool needs_no_header(const struct route *r, const char *name)
{
	return (strcmp(r->pattern, "/v1/leases/*/renew") == 0 && strcmp(name, "Idempotency-Key") == 0) ||
	       strcmp(r->pattern, "/keys/*") == 0;
}

static bool is_listed(const char *word, const char *list)
{
	char blanked[64];

	snprintf(blanked, sizeof(blanked), " %s ", word);
	return strstr(list, blanked) != NULL;
}

/* The table of docs/use/HTTP.md "Requests". */
static bool is_harmless(const struct http_client_answer *a, const char *name)
{
	const struct route *r = a->row;
	bool reads = (r->flags & ROUTE_WRITE) == 0;

	if (is_listed(name, " Range If-Range If-Modified-Since "))
		return true;
	if (is_listed(name, " If-None-Match If-Unmodified-Since "))
		return reads;
	if (is_listed(name, " If-Match "))
		return reads && (a->dialect->open || is_listed(r->pattern,
							 " /v1/status /v1/members /v1/backup /livez "
							 "/livez/serializable_read /readyz /readyz/* "
							 "/leader /health /metrics /version /openapi.json "));
	if (is_listed(name, " Content-Range Content-Encoding "))
		return a->sample.body[0] == '\0';
	if (is_listed(name, " Idempotency-Key "))
		return r->method != METHOD_PUT || strcmp(r->pattern, "/v1/access/*") != 0;
	return name[0] == 'X' && (r->method == METHOD_ANY || r->method == METHOD_DELETE);
}

static void expect_same(const struct http_client_answer *a, const char *word, struct outcome o)
{
	struct outcome plain = ask_plainly(a);

	if (o.error != ERR_OK || !bytes_equal(buf_bytes(&o.operation), buf_bytes(&plain.operation)))
		fail_msg("%s %s does not ignore %s", a->method, a->row->pattern, word);
	free_outcome(&plain);
	free_outcome(&o);
}

static void check_headers(const struct http_client_answer *a)
{
	for (size_t i = 0; i < HEADERS; i++) {
		const char *name = headers[i][0];
		char once[128], twice[256], empty[128];

		snprintf(once, sizeof(once), "%s: %s\r\n", name, headers[i][1]);
		snprintf(twice, sizeof(twice), "%s%s", once, once);
		snprintf(empty, sizeof(empty), "%s:\r\n", name);
		if (!honours_header(a->row, name)) {
			(is_harmless(a, name) ? expect_same : expect_named)(
			    a, name, ask_with(a, a->sample.query, once));
			continue;
		}
		if (needs_no_header(a->row, name))
			continue;
		expect_different(a, name, ask_with(a, a->sample.query, once));
		/* Two lines of tags are one list. */
		(strcmp(name, "If-Match") == 0 ? expect_different : expect_named)(
		    a, name, ask_with(a, a->sample.query, twice));
		expect_named(a, name, ask_with(a, a->sample.query, empty));
	}
}

static void no_route_ignores_a_header_that_changes_the_request(void **state)
{
	(void)state;
	for_every_row(check_headers);
}

static bool honours_parameter(const struct route *r, const char *name)
{
	for (size_t n = 0; parameter_name(n) != NULL; n++)
		if (strcmp(parameter_name(n), name) == 0)
			return (r->parameters & UINT64_C(1) << n) != 0;
	return false;
}

static void check_parameter(struct http_client_answer a, const char *name, const char *value)
{
	char once[128], twice[256];
	const char *rest;

	for (size_t i = 0; i < countof(other_samples); i++)
		if (is_sample_of(&other_samples[i].sample, a.row) &&
		    strstr(other_samples[i].parameters, name) != NULL)
			a.sample = other_samples[i].sample;
	if (strcmp(name, "wait") == 0 && strcmp(a.row->pattern, "/v1/watch") == 0)
		value = "3s";
	if (strcmp(name, "level") == 0 && strcmp(a.row->pattern, "/v1/backup") == 0)
		value = "linearizable";
	if (strcmp(name, "ttl") == 0 && a.row->method == METHOD_GET)
		value = "1";
	/* If the sample begins with this parameter, the new value replaces it. */
	rest = a.sample.query;
	if (*name != '\0' && strncmp(rest, name, strlen(name)) == 0)
		rest += strcspn(rest, "&");
	snprintf(once, sizeof(once), "%s&%s=%s", rest, name, value);
	snprintf(twice, sizeof(twice), "%s&%s=%s", once, name, value);
	if (!honours_parameter(a.row, name)) {
		expect_named(&a, name, ask_with(&a, once, ""));
		return;
	}
	/* A write comes after every revision anyway. */
	if (strcmp(name, "min_revision") == 0 && a.row->method != METHOD_GET &&
	    strstr(a.sample.body, "get") == NULL)
		expect_same(&a, name, ask_with(&a, once, ""));
	else
		expect_different(&a, name, ask_with(&a, once, ""));
	if (strcmp(name, "range") == 0) {
		a.sample.query = once;
		expect_different(&a, name, ask_with(&a, twice, ""));
	} else
		expect_named(&a, name, ask_with(&a, twice, ""));
}

static void check_parameters(const struct http_client_answer *a)
{
	for (size_t i = 0; i < PARAMETERS && !a->dialect->open && (a->row->flags & ROUTE_ANY_QUERY) == 0; i++)
		check_parameter(*a, parameters[i][0], parameters[i][1]);
}

static void no_route_of_ours_ignores_a_parameter(void **state)
{
	(void)state;
	for_every_row(check_parameters);
}

static void check_body(const struct http_client_answer *a)
{
	struct http_client_answer more = *a;

	more.more_body = "limit=1";
	if (a->dialect->open || (a->row->flags & ROUTE_BODY) != 0)
		return;
	expect_named(a, "body", ask_with(&more, a->sample.query, ""));
	more.more_body = "{}";
	expect_same(a, "body", ask_with(&more, a->sample.query, ""));
}

static void no_route_of_ours_ignores_parameters_in_a_body(void **state)
{
	(void)state;
	for_every_row(check_body);
}

static void check_open(const struct http_client_answer *a)
{
	char query[128];
	struct outcome plain, more;

	if (!a->dialect->open || (a->row->flags & ROUTE_LOCAL) != 0)
		return;
	snprintf(query, sizeof(query), "%s&pretty=1", a->sample.query);
	plain = ask_plainly(a);
	more = ask_with(a, query, "");
	assert_int_equal(more.error, ERR_OK);
	assert_true(bytes_equal(buf_bytes(&more.operation), buf_bytes(&plain.operation)));
	free_outcome(&plain);
	free_outcome(&more);
}

static void dialects_pass_over_parameters_that_their_originals_passed_over(void **state)
{
	(void)state;
	for_every_row(check_open);
}

static void check_harmless(const struct http_client_answer *a)
{
	struct outcome plain = ask_plainly(a);
	struct outcome more = ask_with(a, a->sample.query,
	    "Accept: */*\r\nContent-Encoding: identity\r\nAuthorization: Basic eDp5\r\nCookie: a=b\r\n"
	    "Upgrade: h2c\r\nCache-Control: no-cache\r\nX-Forwarded-For: ::1\r\n");

	assert_int_equal(more.error, ERR_OK);
	assert_true(bytes_equal(buf_bytes(&more.operation), buf_bytes(&plain.operation)));
	free_outcome(&plain);
	free_outcome(&more);
}

static void headers_that_change_nothing_are_passed_over(void **state)
{
	(void)state;
	for_every_row(check_harmless);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_route_ignores_a_header_that_changes_the_request),
		cmocka_unit_test(no_route_of_ours_ignores_a_parameter),
		cmocka_unit_test(no_route_of_ours_ignores_parameters_in_a_body),
		cmocka_unit_test(dialects_pass_over_parameters_that_their_originals_passed_over),
		cmocka_unit_test(headers_that_change_nothing_are_passed_over),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
