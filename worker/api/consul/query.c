#include "worker/api/consul/query.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/text/go_duration.h"
#include "common/text/text.h"
#include "common/text/url.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/path.h"
#include "worker/api/consul/reply.h"

#define NS_PER_MS 1000000
#define WAIT_MS_DEFAULT (5 * 60 * 1000)
#define WAIT_MS_MAX (10 * 60 * 1000)
/* The most parameters of a query that the text of an error repeats. */
#define SHOWN_PARAMETERS_MAX 32

static const char *const parameter_names[] = {
#define PARAMETER(NAME, name) name,
#include "worker/api/consul/parameter.def"
#undef PARAMETER
};

/* A query that is being decoded. Its names and values stay valid until the next one begins. */
struct query_pairs {
	struct bytes rest;
	bool malformed;
};

static _Thread_local struct buf decoded;

static struct query_pairs begin_pairs(struct bytes query)
{
	buf_clear(&decoded);
	/* The buffer must never move, because the pairs point into it. */
	buf_reserve_exactly(&decoded, query.size + 1);
	return (struct query_pairs){ .rest = query };
}

static struct bytes decode_part(struct query_pairs *p, const uint8_t *from, const uint8_t *to)
{
	size_t before = decoded.size;

	p->malformed |= !text_percent_decode(bytes_of(from, (size_t)(to - from)), true, &decoded);
	return buf_bytes_from(&decoded, before);
}

/* Skips the token, so that it is neither copied nor shown. */
static bool next_query_pair(struct query_pairs *p, struct header *out)
{
	while (p->rest.size > 0) {
		const uint8_t *begin = p->rest.data, *last = begin + p->rest.size, *end = begin, *equals;

		while (end < last && *end != '&' && *end != ';')
			end++;
		p->rest = end < last ? bytes_of(end + 1, (size_t)(last - end - 1)) : (struct bytes){ 0 };
		equals = memchr(begin, '=', (size_t)(end - begin));
		out->name = decode_part(p, begin, equals != NULL ? equals : end);
		if (end == begin || bytes_equal(out->name, bytes_text("token")))
			continue;
		out->value = decode_part(p, equals != NULL ? equals + 1 : end, end);
		return true;
	}
	return false;
}

enum err consul_refuse_method(struct operation *op, enum method method, unsigned methods)
{
	op->note.allowed_methods = (uint8_t)methods;
	if (method == METHOD_OTHER)
		return consul_refuse(op, 405, "method not allowed");
	return consul_refuse(op, 405, "method %s not allowed", method_name(method));
}

bool consul_is_default_tenant(struct bytes name)
{
	return name.size == 0 || text_is(name, "default");
}

static enum err refuse_tenant(struct operation *op, const char *named_by, const char *feature)
{
	return consul_refuse(
	    op, 400, "Bad request: Invalid %s - %s a Consul Enterprise feature", named_by, feature);
}

/* Holdfast has one keyspace, so tenants would overwrite and delete each other's keys. */
static enum err check_tenant(const struct request *q, struct operation *op, const struct consul_query *query)
{
	const struct bytes *namespace = request_header(q, "x-consul-namespace"),
			   *partition = request_header(q, "x-consul-partition");

	if (namespace != NULL && namespace->size > 0)
		return refuse_tenant(op, "header: \"X-Consul-Namespace\"", "Namespaces is");
	if (query->values[CONSUL_NS].size > 0)
		return refuse_tenant(op, "query parameter: \"ns\"", "Namespaces is");
	if (partition != NULL && !consul_is_default_tenant(*partition))
		return refuse_tenant(op, "header: \"X-Consul-Partition\"", "Partitions are");
	if (!consul_is_default_tenant(query->values[CONSUL_PARTITION]))
		return refuse_tenant(op, "query parameter: \"partition\"", "Partitions are");
	return ERR_OK;
}

/* Consul's early versions split a query at a semicolon, and later ones do not. Either guess could drop a `cas` or add a `recurse`. */
enum err consul_check_separators(const struct request *q, struct operation *op)
{
	if (!bytes_has(q->query, ';'))
		return ERR_OK;
	return consul_refuse(
	    op, 500, "invalid semicolon separator in query; separate parameters with &, or write %%3B");
}

enum err consul_parse_read_query(const struct request *q, struct operation *op, struct consul_query *out)
{
	struct query_pairs pairs = begin_pairs(q->query);
	enum err e;

	*out = (struct consul_query){ 0 };
	if ((e = consul_check_path(q, op)) != ERR_OK)
		return e;
	for (struct header pair; next_query_pair(&pairs, &pair);)
		for (enum consul_parameter p = 0; p < CONSUL_PARAMETERS; p++)
			if (bytes_equal(pair.name, bytes_text(parameter_names[p])) && !consul_has(out, p)) {
				out->seen |= 1U << p;
				out->values[p] = pair.value;
			}
	if (pairs.malformed)
		return consul_refuse(op, 500, "%s", "");
	op->note.pretty = consul_has(out, CONSUL_PRETTY);
	return check_tenant(q, op, out);
}

enum err consul_parse_query(const struct request *q, struct operation *op, struct consul_query *out)
{
	enum err e = consul_parse_read_query(q, op, out);

	return e != ERR_OK || q->method == METHOD_GET ? e : consul_check_separators(q, op);
}

/* Returns NULL, or else Go's words for what is wrong. */
static const char *parse_unsigned(struct bytes text, uint64_t *out)
{
	*out = 0;
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] < '0' || text.data[i] > '9')
			return "invalid syntax";
		if (ckd_mul(out, *out, 10) || ckd_add(out, *out, text.data[i] - '0'))
			return "value out of range";
	}
	return text.size == 0 ? "invalid syntax" : NULL;
}

static const char *quote_value(struct operation *op, struct bytes value)
{
	buf_clear(&op->why);
	consul_put_quoted(&op->why, value);
	return buf_text(&op->why);
}

enum err consul_parse_number(
    struct operation *op, const struct consul_query *query, enum consul_parameter p, uint64_t *out)
{
	const char *problem = consul_has(query, p) ? parse_unsigned(query->values[p], out) : NULL;

	if (problem == NULL)
		return ERR_OK;
	return consul_refuse(
	    op, 500, "strconv.ParseUint: parsing %s: %s", quote_value(op, query->values[p]), problem);
}

bool consul_parse_duration(struct bytes text, int64_t *ns)
{
	*ns = 0;
	return text.size <= CONSUL_DURATION_BYTES_MAX && go_duration_parse(text, ns) == GO_DURATION_OK;
}

/* `max_stale` only permits a stale answer, so a fresh one is always right. */
static enum err parse_consul_consistency(struct operation *op, const struct consul_query *query)
{
	struct bytes max_stale = query->values[CONSUL_MAX_STALE];
	bool stale = consul_has(query, CONSUL_STALE), consistent = consul_has(query, CONSUL_CONSISTENT);
	int64_t age_ns = 0;

	if (max_stale.size > 0 && !consul_parse_duration(max_stale, &age_ns))
		return consul_refuse(op, 400, "Invalid max_stale value %s", quote_value(op, max_stale));
	if (consistent && (stale || age_ns > 0))
		return consul_refuse(
		    op, 400, "Cannot specify ?stale with ?consistent, conflicting semantics.");
	if (consistent && consul_has(query, CONSUL_CACHED))
		return consul_refuse(
		    op, 400, "Cannot specify ?cached with ?consistent, conflicting semantics.");
	op->note.stale = stale && age_ns <= 0;
	op->level = op->note.stale ? LEVEL_STALE : LEVEL_LINEARIZABLE;
	return ERR_OK;
}

enum err consul_parse_read_options(struct operation *op, const struct consul_query *query)
{
	struct bytes wait = query->values[CONSUL_WAIT], index = query->values[CONSUL_INDEX];
	enum err e = parse_consul_consistency(op, query);
	int64_t ns = 0;

	if (e != ERR_OK)
		return e;
	if (wait.size > 0 && !consul_parse_duration(wait, &ns))
		return consul_refuse(op, 400, "Invalid wait time");
	if (index.size > 0 && parse_unsigned(index, &op->note.wait_index) != NULL)
		return consul_refuse(op, 400, "Invalid index");
	op->note.wait_ms = (uint32_t)(ns <= 0 ? WAIT_MS_DEFAULT : MIN(ns / NS_PER_MS, WAIT_MS_MAX));
	return ERR_OK;
}

enum err consul_check_datacenter(struct operation *op, const struct consul_query *query)
{
	struct bytes dc = query->values[CONSUL_DC];

	if (dc.size == 0 || bytes_equal(dc, bytes_text(op->datacenter)))
		return ERR_OK;
	return consul_refuse(op, 500, "No path to datacenter");
}

static int compare_pairs(const void *left, const void *right)
{
	const struct header *a = left, *b = right;
	int order = bytes_compare(a->name, b->name);

	/* Equal names keep the order of the query, which is the order of their addresses. */
	return order != 0 ? order : (a->name.data > b->name.data) - (a->name.data < b->name.data);
}

static void put_query_part(struct buf *to, struct bytes text)
{
	size_t at = to->size;

	percent_encode_except(to, text, " ");
	for (; at < to->size; at++)
		if (to->data[at] == ' ')
			to->data[at] = '+';
}

enum err consul_check_conflict(
    const struct request *q, struct operation *op, const struct consul_query *query, unsigned exclusive)
{
	struct header all[SHOWN_PARAMETERS_MAX];
	struct query_pairs pairs;
	size_t count = 0;

	if (__builtin_popcount(query->seen & exclusive) < 2)
		return ERR_OK;
	pairs = begin_pairs(q->query);
	while (count < SHOWN_PARAMETERS_MAX && next_query_pair(&pairs, &all[count]))
		count++;
	qsort(all, count, sizeof(all[0]), compare_pairs);
	buf_clear(&op->why);
	for (size_t i = 0; i < count; i++) {
		buf_append_text(&op->why, i > 0 ? "&" : "");
		put_query_part(&op->why, all[i].name);
		buf_append_text(&op->why, "=");
		put_query_part(&op->why, all[i].value);
	}
	return consul_refuse(op, 400, "Conflicting flags: %s", buf_text(&op->why));
}
